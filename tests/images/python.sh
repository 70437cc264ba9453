#!/bin/bash
# Builds the image python:3 from Debian's Python, with MessagePack, for `ctl image import`.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$(dirname "$0")/unpack.sh" "$root" python3-msgpack
"$(dirname "$0")/save.sh" "$root" "$1" python:3 '{"Env": ["PATH=/usr/bin:/bin"]}'
