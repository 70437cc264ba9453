#!/bin/bash
# Builds stand-ins for the images of the Valkey and bucket recipes, from the same versions of the servers.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
PATH=$PATH:$here/../../target/conda/bin
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$here/unpack.sh" "$root" busybox-static libssl3
chroot "$root" /bin/busybox --install -s /bin
for program in valkey-server valkey-cli weed; do
    strip -o "$root/usr/local/bin/$program" "$(command -v $program)"
done
printf '#!/bin/sh\nexec "$@"\n' | install /dev/stdin "$root/usr/local/bin/docker-entrypoint.sh"
config='{"Env": ["PATH=/usr/local/bin:/bin"]}'
"$here/save.sh" "$root" "$1" valkey/valkey:9.1.0 "$config" chrislusf/seaweedfs:4.18 "$config"
