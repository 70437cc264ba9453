#!/bin/bash
# Installed as roadstead-ec2. See docs/guides/ec2-module.md.
# systemd retries `boot` until it succeeds, so every step must be safe to repeat.
set -euo pipefail
shopt -s inherit_errexit

readonly settings=/etc/roadstead data=/var/lib/roadstead token_seconds=900

log() { echo "roadstead-ec2: $*" >&2; }
fail() { log "$@"; exit 1; }
usage() {
    cat >&2 <<'TEXT'
Usage: roadstead-ec2 invite [ADDRESS]

Run this as root on a healthy server. It publishes the authority digest and invites any missing server.
With ADDRESS, it first deletes the lost server at that address from the control plane.
TEXT
    exit 64
}

operator() { ctl --endpoint "unix:$data/server/server.sock" "$@"; }
members() { operator status --output json | jq --raw-output ".members | $1"; }
has_all_voters() { [ "$(members "map(select(.voter)) | length >= ${#addresses[@]}")" = true ]; }
has_joined() { [ -e "$data/$1/joined.toml" ]; }
provision() { roadstead-provision --address "$address" --servers "$SERVERS" "$@"; }

metadata() {
    local request=(curl --fail --silent --show-error --max-time 10 --noproxy '*') token
    token=$("${request[@]}" -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' "http://$METADATA/latest/api/token") || return
    "${request[@]}" -H @- "http://$METADATA/latest/$1" <<<"X-aws-ec2-metadata-token: $token"
}

# ssm get|put|delete <REQUEST: calls Parameter Store with the instance's role. No secret appears on a command line.
ssm() {
    cat >"$scratch/request"
    if command -v aws >/dev/null; then
        aws ${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"} --region "$REGION" --output json \
            ssm "$1-parameter" --cli-input-json "file://$scratch/request"
    else
        ssm_with_curl "${1^}Parameter"
    fi
}

# Ubuntu 24.04 does not package the AWS CLI. Older systems do, and their curl cannot sign a request.
ssm_with_curl() {
    local path=meta-data/iam/security-credentials name credentials
    name=$(metadata $path/) || return
    credentials=$(metadata "$path/$name") || return
    jq --raw-output '"user = \("\(.AccessKeyId):\(.SecretAccessKey)" | @json)", "header = \("X-Amz-Security-Token: \(.Token)" | @json)"' \
        <<<"$credentials" >"$scratch/credentials"

    : >"$scratch/response"
    curl --fail-with-body --silent --show-error --max-time 30 --retry 2 --config "$scratch/credentials" --aws-sigv4 "aws:amz:$REGION:ssm" \
        -H "X-Amz-Target: AmazonSSM.$1" -H 'Content-Type: application/x-amz-json-1.1' --data-binary "@$scratch/request" \
        --output "$scratch/response" "${AWS_ENDPOINT_URL:-$SSM_URL}/" || { log "$1 failed: $(<"$scratch/response")"; return 1; }
    cat "$scratch/response"
}

parameter() {
    ssm get <<<"{\"Name\": \"$PARAMETERS/$1\", \"WithDecryption\": true}" | jq --exit-status --raw-output .Parameter.Value
}

# put_parameter NAME FIELDS <VALUE
put_parameter() {
    jq --raw-input --slurp "{Name: \"$PARAMETERS/$1\", Value: ., Overwrite: true} + $2" | ssm put >/dev/null
}

# Prints the other servers that accept connections.
running_servers() {
    local server
    for server in "${addresses[@]}"; do
        if [ "$server" != "$address" ] && timeout 3 bash -c ": </dev/tcp/$server/7443" 2>/dev/null; then echo "$server"; fi
    done
}

install_package() {
    local file=$STATE_DIRECTORY/roadstead.${PACKAGE_URL##*.} installer=apt-get tool
    [ ! -e "$STATE_DIRECTORY/installed" ] || return 0
    [[ $file == *.deb ]] || installer=dnf
    for tool in curl $installer; do
        command -v "$tool" >/dev/null || fail "$tool is missing; use an AMI that has it and matches package_url"
    done
    curl --fail --silent --show-error --location --connect-timeout 10 --max-time 600 --output "$file" "$PACKAGE_URL"
    sha256sum --check --status <<<"$PACKAGE_SHA256  $file" ||
        fail "$PACKAGE_URL does not match package_sha256; correct the variable and replace this instance"
    if [ $installer = dnf ]; then
        dnf --quiet --assumeyes install "$file" jq
    else
        export DEBIAN_FRONTEND=noninteractive
        dpkg --configure --pending
        apt-get -qq update
        apt-get -qq -o DPkg::Lock::Timeout=120 install --no-install-recommends "$file" jq
    fi
    rm "$file"
    touch "$STATE_DIRECTORY/installed"
}

boot_agent() {
    local digest server
    install -d --mode 0700 $data/agent
    grep -q '^address' $settings/agent.toml || echo "address = \"$address\"" >>$settings/agent.toml
    if ! has_joined agent; then
        digest=$(parameter authority)
        [ "$digest" != pending ] || fail "waiting for the first server, ${addresses[0]}"
        for server in $(running_servers); do
            ctl agent join --data-dir $data/agent --server "https://$server:7443" --ec2-metadata "$METADATA" --authority "$digest" && break
        done
        has_joined agent || fail "cannot join through $SERVERS; check \`ctl status\` on a server"
    fi
    provision agent
}

# No admin reads this output, and the journal must not keep the key. Without its public half, `ctl status` asks for a new key.
discard_recovery_key() {
    local line
    while IFS= read -r line; do
        case $line in
            *AGE-SECRET-KEY-1*) rm -f "$data/server/recovery-key.pub" ;;
            provision:*) echo "$line" ;;
        esac
    done
}

create_or_join() {
    local digest running server
    digest=$(parameter authority)
    running=$(running_servers)
    # No host can join before the digest is published. The second check covers a parameter that Terraform has recreated.
    if [ "$digest" = pending ] && [ -z "$running" ]; then
        [ "$address" = "${addresses[0]}" ] || fail "waiting for the first server, ${addresses[0]}"
        touch "$STATE_DIRECTORY/first"
        provision --first server | discard_recovery_key
        return
    fi
    parameter server-token >"$scratch/token" ||
        fail "waiting for an invitation; if this server replaces another, run \`roadstead-ec2 invite $address\` on a healthy server"
    for server in $running; do
        provision --join "$server" --token "server=$scratch/token" server && return
    done
    fail "cannot join through $SERVERS; check \`ctl status\` on another server"
}

boot_server() {
    has_joined server || create_or_join
    provision server lb
    [ -e "$STATE_DIRECTORY/first" ] || return 0
    operator setting set aws-accounts "$ACCOUNTS"
    operator setting set aws-region "$REGION"
    operator setting set aws-secrets "$AWS_SECRETS"
    operator setting set ec2-certificates "$(<$settings/ec2.pem)"
    operator setting set ec2-join-groups "$JOIN_GROUP"
    invite
    [ -z "$BACKUP_BUCKET" ] || operator backup schedule --to hosts --every 1h --recipient "$BACKUP_RECIPIENT"
    # Last, so that an unusable bucket does not block the other hosts.
    [ -z "$BACKUP_BUCKET" ] || operator backup schedule --to "${AWS_ENDPOINT_URL:-$S3_URL}/$BACKUP_BUCKET" \
        --bucket-region "$REGION" --recipient "$BACKUP_RECIPIENT"
}

delete_lost_server() {
    local member=".[] | select(.endpoint == \"https://$1:7443\")" id deadline=$((SECONDS + 30))
    [[ ,$SERVERS, == *",$1,"* && $1 != *,* ]] || fail "$1 is not a server address; use one of $SERVERS"
    id=$(members "$member | .id")
    [ -n "$id" ] || return 0
    [ "$(members "$member | .trouble != null")" = true ] || fail "the server at $1 still responds; replace its instance first"
    operator server delete "$id"
    # A follower learns of the deletion after the leader.
    until [ "$(members "all(.id != $id)")" = true ]; do
        [ $SECONDS -lt $deadline ] || fail "server $id is still a member; check \`ctl status\` and try again"
        sleep 1
    done
}

invite() {
    local digest deadline=$((SECONDS + token_seconds))
    digest=$(operator authority describe --output json | jq --exit-status --raw-output .digest)
    printf %s "$digest" | put_parameter authority '{Type: "String"}'
    log "published the authority digest"
    ! has_all_voters || return 0
    operator token create --role server --valid ${token_seconds}s >"$scratch/invitation"
    put_parameter server-token "{Type: \"SecureString\", KeyId: \"$TOKEN_KEY\"}" <"$scratch/invitation"
    log "waiting for servers to join"
    until has_all_voters; do
        [ $SECONDS -lt $deadline ] || fail "the invitation expired; read \`journalctl -u roadstead-ec2\` on the missing server"
        sleep 2
    done
    log "all servers have joined"
}

clean_up() {
    if [ -s "$scratch/invitation" ]; then
        operator token delete "$(cut -d. -f2 "$scratch/invitation")" || log "cannot revoke the token; it is valid for at most $token_seconds s"
        ssm delete <<<"{\"Name\": \"$PARAMETERS/server-token\"}" ||
            log "cannot delete $PARAMETERS/server-token; delete it yourself"
    fi >/dev/null
    rm -rf "$scratch"
}

case ${1-}:$#:$EUID in
    boot:1:0) [ -n "${STATE_DIRECTORY-}" ] || fail "run \`systemctl start roadstead-ec2\` instead" ;;
    invite:[12]:0) has_joined server || fail "this host is not in the control plane; run this on a healthy server" ;;
    *) usage ;;
esac
# shellcheck source=/dev/null
. $settings/ec2.env
IFS=, read -r -a addresses <<<"${SERVERS:?}"
export AWS_EC2_METADATA_SERVICE_ENDPOINT=http://${METADATA:?}/ AWS_METADATA_SERVICE_NUM_ATTEMPTS=3 AWS_PAGER=''
scratch=$(mktemp -d /run/roadstead-ec2.XXXXXX)
trap clean_up EXIT

if [ "$1" = invite ]; then
    [ $# = 1 ] || delete_lost_server "$2"
    invite
else
    install_package
    address=$(metadata dynamic/instance-identity/document | jq --exit-status --raw-output .privateIp)
    if [ "$ROLE" = server ]; then boot_server; else boot_agent; fi
    touch "$STATE_DIRECTORY/done"
    log "this $ROLE is ready"
fi
