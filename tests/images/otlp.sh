#!/bin/bash
# Builds a stand-in for Jaeger's image: otel-tui, which has the OpenTelemetry Collector's receiver. Tests read its screen through tmux.
# Like the real image, it has a volume at /tmp, and runs as a user without a name.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
PATH=$PATH:$here/../../target/conda/bin
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$here/unpack.sh" "$root" busybox-static libc-bin ncurses-base tmux
chroot "$root" /bin/busybox --install -s /bin
cp "$(command -v otel-tui)" "$root/usr/bin"
"$here/save.sh" "$root" "$1" jaegertracing/jaeger:2.23.0 '{"Env": ["PATH=/usr/bin:/bin", "LANG=C.UTF-8"], "StopSignal": "SIGKILL",
    "User": "10001", "Volumes": {"/tmp": {}}, "ExposedPorts": {"4317/tcp": {}, "4318/tcp": {}, "16686/tcp": {}},
    "Entrypoint": ["sh", "-c", "tmux new-session -d -x 200 -y 50 otel-tui && sleep 1d"]}'
