#!/bin/bash
# Builds the image patroni from the packages in the Patroni guide's Dockerfile, for `ctl image import`.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$(dirname "$0")/unpack.sh" "$root" busybox-static dash curl etcd-client etcd-server gosu patroni postgresql-15 python3-etcd

rm -rf "$root"/usr/lib/postgresql/15/lib/{bitcode,pgxs,llvmjit*} "$root"/usr/lib/python3/dist-packages/kubernetes
chmod 755 "$root"
chroot "$root" /bin/busybox --install -s /bin
chroot "$root" /usr/bin/python3 -m compileall -qq -f --invalidation-mode unchecked-hash /usr/lib/python3.11 /usr/lib/python3/dist-packages
install -d -m 1777 "$root/run/postgresql"
printf '%s\n' root:x:0:0::/root:/bin/sh postgres:x:999:999::/var/lib/postgresql:/bin/sh >"$root/etc/passwd"
printf '%s\n' root:x:0: postgres:x:999: >"$root/etc/group"
"$(dirname "$0")/save.sh" "$root" "$1" patroni:latest '{"Env": ["PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"]}'
