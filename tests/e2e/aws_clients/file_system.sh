#!/bin/bash
# Applies file_system.tf, runs its task before and after an update, and checks that the files outlive `terraform destroy`.
set -euo pipefail
own=$(dirname "$(realpath "$0")")
cp "$own/file_system.tf" .
# shellcheck source=tests/e2e/aws_clients/terraform_setup.sh
source "$own/terraform_setup.sh"
# shellcheck source=tests/tools/assertions.sh
source "$own/../../tools/assertions.sh"
variables=$(ctl aws env)
eval "$variables"
# The policy's ARNs then have another region than the control plane's default.
export AWS_REGION=eu-west-1 AWS_EC2_METADATA_DISABLED=true ROADSTEAD_CLUSTER=shop
ctl setting set efs-assume encrypted-storage,backed-up

terraform init >/dev/null
says "12 added" terraform apply -auto-approve
says "No changes." terraform plan -detailed-exitcode
file_system=$(terraform output -raw file_system)
terraform output -json run_task >run.json
refuses 3 "serves on port" ctl task run shop --file run.json --wait
refuses 1 "allow TCP port 2049" ctl task run shop --wait

export TF_VAR_throughput_mode=elastic
says "0 added, 1 changed, 0 destroyed" terraform apply -auto-approve
says "No changes." terraform plan -detailed-exitcode
refuses 3 "serves on port" ctl task run shop --file run.json --wait

says "12 destroyed" terraform destroy -auto-approve
says "$file_system" ctl volume copies
ctl volume backup "$file_system" files.tar
says "drwxr-x--- 1000/2000" tar --list --verbose --numeric-owner --file files.tar
[ "$(tar --extract --to-stdout --file files.tar)" = $'written\nwritten' ] || fail "the file does not have one line from each task"
ctl volume delete "$file_system"
