#!/bin/bash
# Builds the image valkey:9 from the Valkey server that tests/setup.sh installs.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

PATH=$PATH:$here/../../target/conda/bin
"$here/unpack.sh" "$root" libssl3
strip -o "$root/usr/local/bin/valkey-server" "$(command -v valkey-server)"
mkdir "$root/data"

"$here/save.sh" "$root" "$1" valkey:9 '{"Cmd": ["valkey-server", "--protected-mode", "no"], "WorkingDir": "/data",
    "ExposedPorts": {"6379/tcp": {}}, "Env": ["PATH=/usr/local/bin"]}'
