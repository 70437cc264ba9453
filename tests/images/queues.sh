#!/bin/bash
# Builds the image queues:1 from Debian's Python, with RQ and the RabbitMQ client Pika.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

"$here/unpack.sh" "$root" busybox-static python3-pika python3-rq
chroot "$root" /bin/busybox --install -s /bin

# save.sh resets the modification times, which would invalidate the bytecode.
chroot "$root" /usr/bin/python3 -m compileall -qq -f --invalidation-mode unchecked-hash /usr/lib/python3.11 /usr/lib/python3/dist-packages
"$here/save.sh" "$root" "$1" queues:1 '{"Env": ["PATH=/usr/bin:/bin"]}'
