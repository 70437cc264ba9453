#!/bin/bash
# Builds the image java:17 from Debian's OpenJDK.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

"$here/unpack.sh" "$root" busybox-static openjdk-17-jre-headless
chroot "$root" /bin/busybox --install -s /bin
ln -s "/usr/lib/jvm/java-17-openjdk-$(dpkg --print-architecture)/bin/java" "$root/usr/bin/java"

"$here/save.sh" "$root" "$1" java:17 '{"Env": ["PATH=/usr/bin:/bin"]}'
