#!/bin/bash
# Builds the `ctl` of a release for the upgrade tests, and prints its path. The commit must be in this clone's history.
#
#   tests/tools/released.sh 67f2570     release 0.5.0
#   tests/tools/released.sh 2e0c941     release 0.4.0
#
# With --optimised after the commit, it builds a static, optimised binary as in a package, which can install itself on other hosts.
set -euo pipefail
if [[ ! $* =~ ^[0-9a-f]{7,40}( --optimised)?$ ]]; then
    echo "usage: $0 COMMIT [--optimised]" >&2
    exit 2
fi
commit=$1
cd "$(dirname "$0")/../.."
place=$PWD/target/released/$commit
source=$place/source
ctl=$place/debug/ctl
settings=(CARGO_TARGET_DIR="$place")
profile=dev
if [ $# = 2 ]; then
    machine=$(uname -m)-unknown-linux-gnu
    profile=dist
    ctl=$place/$machine/dist/ctl
    settings+=(CARGO_BUILD_TARGET="$machine" RUSTFLAGS="-C target-feature=+crt-static")
fi

if [ ! -x "$ctl" ]; then
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "$0: commit $commit is not in this clone; if the clone is shallow, run 'git fetch --unshallow'" >&2
        exit 1
    fi
    echo "building commit $commit, which takes several minutes on two cores" >&2
    rm -rf "$source"
    mkdir -p "$source"
    git archive "$commit" | tar -x -C "$source"
    (cd "$source" && env -u CARGO_BUILD_TARGET -u RUSTFLAGS "${settings[@]}" cargo build --locked --profile $profile -p roadstead-cli --bin ctl >&2)
fi
echo "$ctl"
