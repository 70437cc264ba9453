#!/bin/bash
# Succeeds if the tests have a crun that the agent uses: version 1.21 or later, as tests/setup.sh installed it or on the path.
set -euo pipefail

PATH=$(dirname "$(realpath "$0")")/../../target/conda/bin:$PATH
version=$(crun --version 2>/dev/null | sed -n 's/^crun version //p')
printf '1.21\n%s\n' "$version" | sort --version-sort --check=quiet
