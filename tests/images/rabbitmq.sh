#!/bin/bash
# Builds the image rabbitmq:3 from Debian's RabbitMQ. Like the official image, it stores its data under the host name in a volume.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

"$here/unpack.sh" "$root" busybox-static dash rabbitmq-server
chroot "$root" /bin/busybox --install -s /bin
echo 'root:x:0:0::/root:/bin/sh' >"$root/etc/passwd"
echo 'root:x:0:' >"$root/etc/group"
mkdir -p "$root"/{etc,var/lib,var/log}/rabbitmq

"$here/save.sh" "$root" "$1" rabbitmq:3 '{"Cmd": ["rabbitmq-server"], "ExposedPorts": {"5672/tcp": {}}, "Volumes": {"/var/lib/rabbitmq": {}},
    "Env": ["PATH=/usr/lib/rabbitmq/bin:/usr/bin:/bin", "HOME=/var/lib/rabbitmq", "LANG=C.UTF-8", "RABBITMQ_LOGS=-"]}'
