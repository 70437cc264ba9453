#!/bin/bash
# Prints a nextest filter that leaves out the tests for which this machine lacks a tool, and names them on standard error. nextest
# then counts them as skipped. Without the filter they fail.
#
# In CI, Terraform's tests are skipped only when Terraform itself is missing, and the others only without micromamba, which
# installs their tools.
set -euo pipefail

filter="all()"
tools=$(dirname "$0")

# skip NAME REASON
skip() {
    echo "skipping tests named *$1*: $2" >&2
    filter+=" - test($1)"
}

if ! command -v terraform >/dev/null; then
    skip terraform "Terraform is not installed"
elif [ ! -d "${TERRAFORM_PROVIDERS-}" ] && [ -z "${CI-}" ]; then
    skip terraform "set TERRAFORM_PROVIDERS to a folder that \`terraform providers mirror\` has filled with the AWS provider"
fi

if [ -z "${CI-}" ] || ! command -v micromamba >/dev/null; then
    "$tools/docker-compose.sh" version >/dev/null 2>&1 || skip as_in_docker_compose "install Docker Compose 5.5 or later, or micromamba"
    if ! "$tools/has-crun.sh"; then
        for name in oci_runtimes:: start_cost::; do
            skip $name "install crun 1.21 or later, or micromamba"
        done
    fi
fi

echo "$filter"
