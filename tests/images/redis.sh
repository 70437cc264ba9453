#!/bin/bash
# Makes the image redis:7 of Debian's Redis, for `ctl image import`. It has the user, volume and entry point of the official image.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
output=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$here/unpack.sh" "$root" busybox-static redis-server util-linux

cd "$root"
chroot . /bin/busybox --install -s /bin
install -d -o 999 -g 999 data
install "$here/redis/entrypoint.sh" usr/local/bin/docker-entrypoint.sh
printf 'root:x:0:0:root:/root:/bin/sh\nredis:x:999:999::/home/redis:/bin/sh\n' >etc/passwd
printf 'root:x:0:\nredis:x:999:\n' >etc/group
"$here/save.sh" . "$output" redis:7 '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["redis-server"], "WorkingDir": "/data",
    "Volumes": {"/data": {}}, "ExposedPorts": {"6379/tcp": {}}, "Env": ["PATH=/usr/local/bin:/usr/bin:/bin"]}'
