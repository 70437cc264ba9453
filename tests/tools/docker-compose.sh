#!/bin/bash
# Runs a recent Docker Compose: from the path, as Docker's plugin, or as tests/setup.sh installed it.
set -euo pipefail

# Some builds report their version as "dev", so check for a recent key instead.
is_recent() {
    "$@" --project-name probe --env-file /dev/null --file - config --quiet >/dev/null 2>&1 <<<'services: {a: {image: a, pre_start: []}}'
}

for binary in "$(dirname "$(realpath "$0")")/../../target/conda/bin/docker-compose" docker-compose; do
    if is_recent "$binary"; then
        exec "$binary" "$@"
    fi
done
if is_recent docker compose; then
    exec docker compose "$@"
fi
echo "install Docker Compose 5.5 or later; with micromamba on the path, tests/setup.sh extended installs it" >&2
exit 127
