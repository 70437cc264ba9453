#!/bin/bash
# The job of `make bench`: the figures of docs/benchmarks.md, as Markdown, but those of `make bench-lb`.
#
#   tests/bench/run.sh DIRECTORY     where `make build` has put ctl, bench and sample-service
#
# BASELINE names the optimised ctl of an earlier version to compare with.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 DIRECTORY" >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "$0: containers need root" >&2; exit 1; }
binaries=$(realpath "$1")

echo "Machine: $(nproc) cores ($(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -1)), $(uname -sr), $(date +%F)"
ROADSTEAD_CTL=$binaries/ctl "$(dirname "$0")/../tools/isolate.sh" "$binaries/bench" --agents 10000 --tasks 1000000 \
    ${BASELINE:+--baseline "$BASELINE"}
BASELINE="" "$(dirname "$0")/lb.sh" "$binaries" h1-64 h1-100k http2
