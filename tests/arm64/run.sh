#!/bin/bash
# Runs the arm64 package in an emulated machine: first `ctl dev`, then a cluster together with this x86-64 machine.
#
#   tests/arm64/run.sh NATIVE ARM64     both directories have ctl, load and sample-service
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: $0 NATIVE ARM64" >&2; exit 2; }
binaries=$(realpath "$1") arm_binaries=$(realpath "$2")
cd "$(dirname "$0")/../.."
readonly base=$PWD/target/roots/arm64 native=10.77.8.1 guest=10.77.8.2 poll_interval=3
# shellcheck source=tests/tools/assertions.sh
. tests/tools/assertions.sh
# shellcheck source=tests/arm64/machine.sh
. tests/arm64/machine.sh

if [ -z "${ROADSTEAD_HOST_NETWORK-}" ]; then
    [ -d "$base" ] || build_root "$base"
    exec tests/tools/isolate.sh tests/arm64/run.sh "$binaries" "$arm_binaries"
fi

# isolate.sh removes the files and control groups with this name.
readonly name=rs$$a
readonly work=/tmp/$name
mkdir "$work"
trap '[ $? = 0 ] || tail --lines 30 "$work"/*.log' EXIT
unset ROADSTEAD_ENDPOINT ROADSTEAD_CLUSTER ROADSTEAD_CONFIG
export ROADSTEAD_CONTEXT=$work/context.toml
ctl() { "$binaries/ctl" "$@"; }

# image ARCHITECTURE BUSYBOX: builds the image `localhost/ARCHITECTURE`, and adds it to the index `both`.
image() {
    local container
    container=$(build from --arch "$1" scratch)
    build copy --quiet "$container" "$2" /bin/busybox
    build config --arch "$1" --entrypoint '["/bin/busybox"]' "$container"
    build commit --quiet --manifest both "$container" "localhost/$1"
} >/dev/null
build() { buildah --root "$work/images" --runroot "$work/images" --storage-driver vfs "$@"; }

say "The arm64 packages"
HOST_CTL=$binaries/ctl DPKG_DEB_COMPRESSOR_LEVEL=1 RPM_COMPRESSOR_LEVEL=1 packaging/package.sh "$arm_binaries" "$work/packages"
says arm64 dpkg-deb --field "$work"/packages/*.deb Architecture
says aarch64 rpm --dbpath "$work/rpm" --query --queryformat '%{ARCH}' --package "$work"/packages/*.rpm
boot "$work"/packages/*.deb

image amd64 /bin/busybox
image arm64 "$base/usr/bin/busybox"
readonly registry=$native:5000
echo "{version: 0.1, http: {addr: '$registry'}, storage: {inmemory: {}}}" >"$work/registry.yml"
docker-registry serve "$work/registry.yml" &>/dev/null &
await 30 "the registry" curl --fail "http://$registry/v2/"
for image in amd64 arm64; do build push --quiet --tls-verify=false "localhost/$image" "$registry/$image"; done
build manifest push --quiet --tls-verify=false --all both "docker://$registry/both"

say "ctl dev runs a task under the seccomp filter"
on_arm ctl dev --insecure-registry $registry &>"$work/dev.log" &
await 300 "ctl dev" grep "first set of tasks" "$work/dev.log"
says aarch64 on_arm ctl task run --image $registry/both --wait -- uname -m
refuses 1 "Operation not permitted" on_arm ctl task run --image $registry/both --wait -- unshare --user busybox true
refuses 1 "it supports [linux/amd64]" on_arm ctl task run --image $registry/amd64 --wait -- true
on_arm ctl dev down

say "An arm64 agent and load balancer join an x86-64 server"
ctl server init --address $native --data-dir "$work/server"
ctl server run --data-dir "$work/server" --agent-timeout 60s &>"$work/server.log" &
ctl --endpoint "unix:$work/server/server.sock" context set
await 60 "the server" ctl cluster create default
readonly server=https://$native:7443
ctl token create --role agent | ctl agent join --server $server --data-dir "$work/agent"
ctl token create --role agent | on_arm ctl agent join --server $server
ctl token create --role load-balancer | on_arm ctl load-balancer join --server $server
ctl agent run --data-dir "$work/agent" --name "$name" --address $native --insecure-registry $registry &>"$work/agent.log" &
on_arm ctl agent run --address $guest --insecure-registry $registry &>"$work/arm-agent.log" &
on_arm ctl load-balancer run &>"$work/arm-lb.log" &
has_both_hosts() { [ "$(ctl instance list | grep -Ec ' ACTIVE +yes ')" = 2 ]; }
await 300 "both agents" has_both_hosts

# The scheduler's first choice is wrong for one of the two images.
say "Standalone tasks find the host that their image supports"
says aarch64 ctl task run --image $registry/arm64 --wait -- uname -m
says x86_64 ctl task run --image $registry/amd64 --wait -- uname -m

# serve IMAGE PORT MACHINES: the two tasks of a service must answer with these machine types.
serve() {
    ctl task-definition register - >/dev/null <<JSON
{"family": "$1", "networkMode": "awsvpc", "containerDefinitions": [{
    "name": "web", "image": "$registry/$1", "memory": 64, "portMappings": [{"containerPort": 80}],
    "command": ["sh", "-c", "busybox uname -m >/index.html && exec busybox httpd -f -h /"]
}]}
JSON
    ctl target-group create "$1" --health-check-path / >/dev/null
    ctl listener create --load-balancer web --port "$2" --target-group "$1" >/dev/null
    ctl service create "$1" --task-definition "$1" --desired-count 2 --load-balancer "$1:web:80" --wait
    says '"failedTasks": 0' ctl service describe "$1" --output json
    await 60 "answers from $3" answers "$2" "$3"
}
answers() { [ "$(curl --silent "http://$guest:$1/?[1-10]" | sort --unique | xargs)" = "$2" ]; }

say "Services do too, and a multi-platform image runs on both hosts"
ctl load-balancer create web >/dev/null
serve both 8001 "aarch64 x86_64"
serve arm64 8002 aarch64
serve amd64 8003 x86_64

say "An upgrade gives each role the binary for its architecture"
strip -o "$work/ctl-x86_64" "$binaries/ctl"
aarch64-linux-gnu-strip -o "$work/ctl-aarch64" "$arm_binaries/ctl"
refuses 1 "runs on aarch64" ctl upgrade --binary "$work/ctl-x86_64" --timeout 5m
says "upgraded now: 4" ctl upgrade --binary "$work/ctl-x86_64" --binary "$work/ctl-aarch64" --timeout 5m
await 60 "answers after the upgrade" answers 8001 "aarch64 x86_64"
say "Passed"
