#!/bin/bash
# Runs a command for which AWS is a server of Roadstead: in a network that leads nowhere else, whatever the command forgets.
#
#   run.sh CTL DIRECTORY COMMAND...     DIRECTORY is empty, and the command's own
#
# `ISSUER` has the certificate and the key of an issuer of identities that the server trusts.
set -euo pipefail
own=$(realpath "$0")
ctl=$1
cd "$2"
shift 2
if [ -z "${ALONE-}" ]; then
    export ALONE=yes
    exec unshare --net --pid --fork --kill-child --mount-proc "$BASH" "$own" "$ctl" "$PWD" "$@"
fi
ip link set lo up
export HOME=$PWD ROADSTEAD_ENDPOINT=unix:$PWD/server.sock AWS_EC2_METADATA_DISABLED=true ISSUER=$PWD/issuer
mkdir "$ISSUER"
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=DNS:localhost \
    -addext basicConstraints=critical,CA:FALSE -keyout "$ISSUER/key.pem" -out "$ISSUER/certificate.pem" 2>openssl.log
"$ctl" server init --address localhost --data-dir server >init.log
SSL_CERT_FILE=$ISSUER/certificate.pem "$ctl" controlplane --data-dir server --listen "unix:$PWD/server.sock" \
    --aws-bind 0.0.0.0:7480 2>server.log &
for _ in {1..200}; do
    if variables=$("$ctl" aws env 2>aws.log); then break; fi
    sleep 0.1
done
[ -n "${variables-}" ] || { cat server.log aws.log >&2; exit 1; }
eval "$variables"
export PATH="${ctl%/*}:$PATH"
"$@"
