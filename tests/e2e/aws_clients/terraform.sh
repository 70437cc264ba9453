#!/bin/bash
# What Terraform makes of a file stays as it is, changes where the file changes, and goes. In the directory of the control plane.
#
#   terraform.sh FILE ADDED CHANGED      how many resources it has, and how many of them another cpu changes in place
set -euo pipefail
own=$(dirname "$(realpath "$0")")
added=$2 changed=$3
mkdir project
cd project
cp "$own/$1" main.tf
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop.example -days 30 \
    -addext subjectAltName=DNS:shop.example -keyout key.pem -out certificate.pem 2>/dev/null
# shellcheck source=tests/e2e/aws_clients/terraform_setup.sh
source "$own/terraform_setup.sh"

larger=(-var cpu=512 -var memory=1024)
terraform init >/dev/null
says "$added added, 0 changed, 0 destroyed" terraform apply -auto-approve
says "No changes." terraform plan -detailed-exitcode
says "1 added, $changed changed, 1 destroyed" terraform apply -auto-approve "${larger[@]}"
says ":2" ctl task-definition list
says "No changes." terraform plan -detailed-exitcode "${larger[@]}"
says "$added destroyed" terraform destroy -auto-approve "${larger[@]}"
left=$(ctl log-group list; ctl cluster list; ctl load-balancer list; ctl target-group list; ctl secret list)
if grep -qE 'poc|shop' <<<"$left"; then
    printf 'terraform.sh: this is still there:\n%s\n' "$left" >&2
    exit 1
fi
