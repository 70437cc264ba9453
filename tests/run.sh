#!/bin/bash
# Builds and runs the tests of `make test`, which sets the environment. The stages overlap, so that no core is idle:
#
#   1. Build the binaries and the end-to-end tests, and meanwhile install the tests' tools.
#   2. Run the timing-sensitive tests one at a time, and meanwhile build the other tests at idle priority.
#   3. Run all other tests in parallel. .config/nextest.toml gives each a weight.
set -euo pipefail
cd "$(dirname "$0")/.."

# These measure time, or count requests under load while hosts fail.
timed='binary(=e2e) & test(/^(attacks|connection_floods|rollout_strategies|five_hosts::(losses|load_balancers|rollouts)'
timed+='|five_hosts::servers::a_(follower_with_a_slow_disk|leader_that_stalls)|maintenance::upgrades|task_network::names)/)'

work=$(mktemp -d)
background=
clean_up() {
    [ -z "$background" ] || kill -- "-$background" 2>/dev/null || true
    rm -rf "$work"
}
trap clean_up EXIT

stage() { echo "== $((SECONDS / 60)) min $((SECONDS % 60)) s: $*"; }

# Starts a build in a process group of its own, so that a failed installation or test stops the compilers at once.
start_background() {
    set -m
    "$@" </dev/null >"$work/background.log" 2>&1 &
    background=$!
    set +m
}

# Waits for the command in the background, and shows its output.
finish_background() {
    local process=$background
    background=
    tail --lines +1 --follow --pid "$process" "$work/background.log"
    wait "$process"
}

stage "building the binaries and the end-to-end tests"
start_background cargo build --locked --profile test --workspace --bins --test e2e
tests/setup.sh run test
available=$(tests/tools/skipped.sh 2>"$work/skipped")
cat "$work/skipped"
long=$(tests/tools/long-tests.sh)
finish_background

stage "running the timing-sensitive tests"
# With these two files nextest does not run cargo, which would wait for the build in the background.
cargo metadata --locked --format-version 1 --filter-platform "$CARGO_BUILD_TARGET" >"$work/cargo.json"
cargo nextest list --locked --workspace --test e2e --list-type binaries-only --message-format json >"$work/binaries.json"
start_background chrt --idle 0 cargo build --locked --profile test --workspace --all-targets
cargo nextest run --cargo-metadata "$work/cargo.json" --binaries-metadata "$work/binaries.json" --profile timed \
    --run-ignored all --partition "hash:${PART:-1/1}" -E "(($available) - $long) & $timed"

stage "building the other tests"
finish_background

stage "running the other tests"
cargo nextest run --locked --workspace --profile untimed --test-threads $((6 * $(nproc) + 1)) \
    --run-ignored all --partition "hash:${PART:-1/1}" -E "($available) - $long - ($timed)"
cat "$work/skipped"
stage "all tests passed"
