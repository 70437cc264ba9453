#!/bin/bash
# Builds the image node:26 from conda-forge's Node.js, with socket.io, gRPC and statsd in /node_modules.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

# A test has no route out of its own network: see isolate.sh.
online() { ${ROADSTEAD_HOST_NETWORK:+nsenter "--net=$ROADSTEAD_HOST_NETWORK"} "$@"; }

"$here/unpack.sh" "$root" busybox-static libc6
chroot "$root" /bin/busybox --install -s /bin
online micromamba create --quiet --yes --prefix "$root/opt/node" --channel conda-forge nodejs=26.10.0
rm -rf "${root:?}"/opt/node/{conda-meta,include,share,lib/node_modules,lib/*.a}
online npm install --loglevel error --no-audit --no-fund --no-save --ignore-scripts --omit optional --prefix "$root" \
    socket.io@4.8.4 @grpc/grpc-js@1.14.7 @grpc/proto-loader@0.8.1 statsd@0.9.0
# statsd's last release logs with a function that Node.js has removed.
sed -i '1a require("node:util").log = console.log;' "$root/node_modules/statsd/stats.js"

"$here/save.sh" "$root" "$1" node:26 '{"Env": ["PATH=/opt/node/bin:/usr/bin:/bin"]}'
