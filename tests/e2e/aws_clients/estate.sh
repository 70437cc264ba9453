#!/bin/bash
# Applies estate.tf, sends requests through each load balancer, and destroys it. The load balancer serves DNS on 127.0.0.1:5353.
set -euo pipefail
own=$(dirname "$(realpath "$0")")
cp "$own/estate.tf" .
# shellcheck source=tests/e2e/aws_clients/terraform_setup.sh
source "$own/terraform_setup.sh"
eval "$(ctl aws env)"
export AWS_EC2_METADATA_DISABLED=true
ip address add 192.0.2.80/32 dev lo
ctl setting set load-balancer-domain lb.estate.test
lookup() { dig +short @127.0.0.1 -p 5353 "$@"; }

terraform init >/dev/null
says "Apply complete" terraform apply -auto-approve -parallelism=30
says "No changes." terraform plan -detailed-exitcode
terraform output -raw authority >authority.pem
for service in shop blog; do
    host=$service.estate.test
    for listener in http:80 https:443 http:8080 https:8443; do
        port=${listener#*:}
        says "$service " curl --fail --silent --show-error --retry 5 --retry-all-errors --cacert authority.pem \
            --resolve "$host:$port:$(lookup "$host")" "${listener%:*}://$host:$port/"
    done
done
says "10 mail.estate.test." lookup a.mail.estate.test MX
says '"v=spf1 <&> -all"' lookup a.mail.estate.test TXT
says '0 issue "ca.test"' lookup a.mail.estate.test CAA
says "own authority issued it" ctl status
says "note: elastic IPs: stored without effect" bash -c 'ctl doctor || true'

says "Destroy complete" terraform destroy -auto-approve -parallelism=30
left=$(ctl doctor || true; ctl dns list; ctl certificate list; ctl load-balancer list)
if grep -E 'note:|estate' <<<"$left" >&2; then exit 1; fi
