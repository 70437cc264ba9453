#!/bin/bash
# Creates the service of express.tf, sets its optional arguments, imports it, removes the arguments again, and destroys it.
set -euo pipefail
own=$(dirname "$(realpath "$0")")
cp "$own/express.tf" .
export TERRAFORM_PROVIDERS=$own/../../../target/conda/plugins
# shellcheck source=tests/e2e/aws_clients/terraform_setup.sh
source "$own/terraform_setup.sh"
variables=$(ctl aws env)
eval "$variables"
export AWS_REGION=eu-west-1 AWS_EC2_METADATA_DISABLED=true
ctl setting set load-balancer-domain localhost

# Much faster than `terraform output`, which verifies the provider's checksum first.
output() {
    python3 -c 'import json, sys; print(json.load(sys.stdin)["outputs"][sys.argv[1]]["value"])' "$1" <terraform.tfstate
}

# apply SUMMARY ANSWER
apply() {
    says "$1" terraform apply -auto-approve
    says "$2" curl --silent --insecure "$(output url)"
    says "No changes." terraform plan -detailed-exitcode
}

terraform init >/dev/null
apply "3 added" "v1 "
TF_VAR_full=true apply "0 added, 1 changed, 0 destroyed" "full "

arn=$(output arn)
terraform state rm aws_ecs_express_gateway_service.web
says "Import successful" terraform import aws_ecs_express_gateway_service.web "$arn"
apply "0 added, 1 changed, 0 destroyed" "v1 "
says "3 destroyed" terraform destroy -auto-approve
