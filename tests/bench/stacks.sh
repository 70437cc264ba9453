#!/bin/bash
# Compares the creation of CDK's load-balanced Fargate stack with that of its service alone.
#
#   tests/tools/isolate.sh tests/bench/stacks.sh DIRECTORY     DIRECTORY has ctl and sample-service
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 DIRECTORY" >&2; exit 2; }
root=$(realpath "$(dirname "$0")/../..")
PATH=$(realpath "$1"):$PATH
HOME=$(mktemp -d)
export ROADSTEAD_ENDPOINT=unix:$HOME/dev/server.sock PYTHONDONTWRITEBYTECODE=1
cd "$HOME"

ctl dev --data-dir "$HOME/dev" --name "stacks$$" &>dev.log &
server=$!
trap 'kill $server; wait $server; ctl dev down --data-dir "$HOME/dev" >/dev/null; rm -rf --one-file-system "${HOME:?}"' EXIT
timeout 60 sh -c 'until ctl instance list -o json 2>/dev/null | grep -q container-instance/; do sleep 0.2; done'

unshare --mount "$root/target/python/bin/python" -u "$root/tests/e2e/stacks/benchmark.py"
