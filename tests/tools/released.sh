#!/bin/bash
# Builds the `ctl` of a release for the upgrade tests, and prints its path. The commit must be in this clone's history.
#
#   tests/tools/released.sh d64d75d     release 0.1.0
#   tests/tools/released.sh 4255e49     release 0.2.0
#   tests/tools/released.sh 4f0f6ea     release 0.3.0
#   tests/tools/released.sh 2e0c941     release 0.4.0
set -euo pipefail
if [[ $# -ne 1 || ! $1 =~ ^[0-9a-f]{7,40}$ ]]; then
    echo "usage: $0 COMMIT" >&2
    exit 2
fi
commit=$1
cd "$(dirname "$0")/../.."
place=$PWD/target/released/$commit
source=$place/source
ctl=$place/debug/ctl

if [ ! -x "$ctl" ]; then
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "$0: commit $commit is not in this clone; if the clone is shallow, run 'git fetch --unshallow'" >&2
        exit 1
    fi
    echo "building commit $commit, which takes several minutes on two cores" >&2
    rm -rf "$source"
    mkdir -p "$source"
    git archive "$commit" | tar -x -C "$source"
    (cd "$source" && env -u CARGO_BUILD_TARGET -u RUSTFLAGS CARGO_TARGET_DIR="$place" cargo build --locked -p roadstead-cli --bin ctl >&2)
fi
echo "$ctl"
