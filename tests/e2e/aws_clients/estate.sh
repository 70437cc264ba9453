#!/bin/bash
# Applies estate.tf, sends requests through each load balancer, and destroys it. The load balancer serves DNS on 127.0.0.1:5353.
set -euo pipefail
own=$(dirname "$(realpath "$0")")
cp "$own"/{estate,protected}.tf .
# shellcheck source=tests/e2e/aws_clients/terraform_setup.sh
source "$own/terraform_setup.sh"
# Two providers, as docs/guides/terraform.md describes them. moto stands in for AWS.
"$own/../../../target/python/bin/python" -m moto.server -p 5000 >moto.log 2>&1 &
moto=$!
trap 'kill $moto' EXIT
profile() { printf '[profile %s]\nendpoint_url = %s\naws_access_key_id = %s\naws_secret_access_key = %s\n' "$@"; }
(
    eval "$(ctl aws env)"
    profile roadstead "$AWS_ENDPOINT_URL" "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
    profile production http://127.0.0.1:5000 test test
) >aws.config
export AWS_CONFIG_FILE=$PWD/aws.config AWS_EC2_METADATA_DISABLED=true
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
says "&prompt=login" curl --silent --include --cacert authority.pem --resolve shop.estate.test:443:127.0.0.1 https://shop.estate.test/admin
says "429 Too Many Requests" curl --silent --header "Host: blog.estate.test" "http://127.0.0.1/login/[1-11]"
says "Roadstead load balancers" openssl x509 -in authority.pem -noout -subject
says "10 mail.estate.test." lookup a.mail.estate.test MX
says '"v=spf1 <&> -all"' lookup a.mail.estate.test TXT
says '0 issue "ca.test"' lookup a.mail.estate.test CAA
says "own authority issued it" ctl status
says "note: elastic IPs: stored without effect" bash -c 'ctl doctor || true'

says "Destroy complete" terraform destroy -auto-approve -parallelism=30
left=$(ctl doctor || true; ctl dns list; ctl certificate list; ctl load-balancer list)
if grep -E 'note:|estate' <<<"$left" >&2; then exit 1; fi
