#!/bin/bash
# Builds the image celery:5 from Debian's Python, with Celery and the clients of Redis and statsd.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

"$here/unpack.sh" "$root" busybox-static python3
chroot "$root" /bin/busybox --install -s /bin
echo 'root:x:0:0::/root:/bin/sh' >"$root/etc/passwd"
echo 'root:x:0:' >"$root/etc/group"
${ROADSTEAD_HOST_NETWORK:+nsenter "--net=$ROADSTEAD_HOST_NETWORK"} "$here/../../target/python/bin/python" -m pip install --quiet \
    --no-compile --python-version 3.11 --only-binary :all: --target "$root/usr/lib/python3/dist-packages" \
    async-timeout==5.0.1 celery==5.5.3 kombu==5.5.4 python-dateutil==2.9.0.post0 redis==5.2.1 statsd==4.0.1

# save.sh resets the modification times, which would invalidate the bytecode.
chroot "$root" /usr/bin/python3 -m compileall -qq -f --invalidation-mode unchecked-hash /usr/lib/python3.11 /usr/lib/python3/dist-packages
"$here/save.sh" "$root" "$1" celery:5 '{"Env": ["PATH=/usr/bin:/bin"]}'
