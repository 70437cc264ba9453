#!/bin/bash
# Builds the image fastapi:0 from Debian's FastAPI and Uvicorn.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

"$here/unpack.sh" "$root" python3-fastapi python3-uvicorn

# save.sh resets the modification times, which would invalidate the bytecode.
chroot "$root" /usr/bin/python3 -m compileall -qq -f --invalidation-mode unchecked-hash /usr/lib/python3.11 /usr/lib/python3/dist-packages
"$here/save.sh" "$root" "$1" fastapi:0 '{"Env": ["PATH=/usr/bin:/bin"]}'
