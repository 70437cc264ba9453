#!/bin/bash
# Makes the image boto3:1 from Debian's Python and its AWS SDK, for `ctl image import`.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
output=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$here/unpack.sh" "$root" busybox-static python3-boto3

cd "$root"
chroot . /bin/busybox --install -s /bin
echo 'root:x:0:0:root:/root:/bin/sh' > etc/passwd
"$here/save.sh" . "$output" boto3:1 '{"Env": ["PATH=/usr/bin:/bin"]}'
