#!/bin/bash
# Measures the figures of docs/benchmarks.md, and continues after a part fails.
#
#   tests/bench/run.sh DIRECTORY [PART...]     DIRECTORY has the optimised ctl, bench, load and sample-service
#
# A PART is `deploy`, `variants`, `lb`, `links`, `stacks`, or a value of `bench --only`. BASELINE names the optimised ctl of an earlier
# version to compare with. `deploy` and `variants` need only ctl, and deploy/settings.py lists their variables.
set -euo pipefail

[ $# -ge 1 ] || { echo "usage: $0 DIRECTORY [PART...]" >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "$0: containers need root" >&2; exit 1; }
binaries=$(realpath "$1")
here=$(dirname "$0")
shift
[ $# -gt 0 ] || set -- deploy variants failovers losses commits placements network memory aged lb links logs volumes postgres stacks

export ROADSTEAD_CTL=$binaries/ctl VOLUME_SCALES=${VOLUME_SCALES:-33} VOLUME_ROUNDS=3 POSTGRES_ROUNDS=5

deploy() { env "$@" PYTHONPATH="$here" "$here/../tools/isolate.sh" python3 -B -m deploy; }

measure() {
    case $1 in
        deploy) deploy ;;
        variants)
            deploy ROWS="dependency line" IMAGE=node &&
                deploy ROWS="dependency line" BUILDER=docker &&
                deploy ROWS="dependency line" BUILDER=docker STORE=classic
            ;;
        lb) BASELINE="" ROUNDS=5 SECONDS_EACH=2 "$here/lb.sh" "$binaries" h1-64 h1-512 h1-100k https handshakes http2 idle ;;
        links) RATE=10gbit "$here/network.sh" "$binaries" 3 ;;
        stacks) "$here/../tools/isolate.sh" "$here/stacks.sh" "$binaries" ;;
        *)
            "$here/../tools/isolate.sh" "$binaries/bench" --only "$1" --rounds "${ROUNDS:-1}" --agents 10000 --tasks 1000000 \
                --log-megabytes "${LOG_MEGABYTES:-1000}" ${BASELINE:+--baseline "$BASELINE"}
            ;;
    esac
}

echo "$("$ROADSTEAD_CTL" --version) on $(nproc) cores ($(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -1)), $(uname -sr), $(date +%F)"
failed=()
for part in "$@"; do
    printf '\n## %s, after %d s\n' "$part" $SECONDS
    measure "$part" || failed+=("$part")
done
[ ${#failed[@]} -eq 0 ] || { echo "$0: failed: ${failed[*]}" >&2; exit 1; }
