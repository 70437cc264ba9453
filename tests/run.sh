#!/bin/bash
# Builds and runs the tests of `make test` or `make test-extended`, which set the environment.
#
#   tests/run.sh test|test-extended
set -euo pipefail
cd "$(dirname "$0")/.."
target=${1:?usage: $0 test|test-extended}
selected=$(tests/tools/tests-of.sh "$target")

work=$(mktemp -d)
build=
clean_up() {
    [ -z "$build" ] || kill -- "-$build" 2>/dev/null || true
    rm -rf "${work:?}"
}
trap clean_up EXIT

stage() { echo "== $((SECONDS / 60)) min $((SECONDS % 60)) s: $*"; }

stage "building the tests, and installing their tools"
# The build has a process group of its own, so that a failed installation stops the compilers at once.
set -m
cargo build --locked --workspace --all-targets </dev/null >"$work/build.log" 2>&1 &
build=$!
set +m

skipped=
if [ "$target" = test ]; then
    tests/setup.sh run test
else
    tests/setup.sh run test extended
    selected="($(tests/tools/skipped.sh 2>"$work/skipped")) & $selected"
    skipped=$(cat "$work/skipped")
fi
tail --lines +1 --follow --pid "$build" "$work/build.log"
wait "$build"
build=

stage "running the tests"
cargo nextest run --locked --workspace --profile suite --test-threads $((6 * $(nproc) + 1)) \
    --run-ignored all --partition "hash:${PART:-1/1}" -E "$selected"
[ -z "$skipped" ] || echo "$skipped"
stage "all tests passed"
