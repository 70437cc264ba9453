#!/bin/bash
# Prints a nextest filter that leaves out the tests for which this machine lacks a tool, and names them on standard error. nextest
# then counts them as skipped. Without the filter they fail.
#
# In CI, Terraform's tests are skipped only when Terraform itself is missing.
set -euo pipefail

filter="all()"
skip() {
    echo "skipping tests named *$1*: $2" >&2
    filter+=" - test($1)"
}

if ! command -v terraform >/dev/null; then
    skip terraform "Terraform is not installed"
elif [ ! -d "${TERRAFORM_PROVIDERS-}" ] && [ -z "${CI-}" ]; then
    skip terraform "set TERRAFORM_PROVIDERS to a folder that \`terraform providers mirror\` has filled with the AWS provider"
fi

if [ -z "${CI-}" ] && ! "$(dirname "$0")/docker-compose.sh" version >/dev/null 2>&1; then
    skip docker_compose "a recent Docker Compose is not installed; run tests/setup.sh test"
fi

echo "$filter"
