#!/bin/bash
# Runs `make demo` and `ctl demo`: updates a service of four tasks from v1 to v2 under load, and checks that no request fails.
#
#   demo.sh DIRECTORY     DIRECTORY contains load and sample-service, and also ctl unless ROADSTEAD_CTL is set
#
# The demo uses the default data directory of `ctl dev`, so later `ctl` commands need no flags. You can run it again, and
# demo-down.sh removes it.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 DIRECTORY" >&2; exit 2; }
binaries=$1
ctl=${ROADSTEAD_CTL:-$binaries/ctl}
down="make demo-down"
[ -z "${ROADSTEAD_CTL:-}" ] || down="ctl demo down"
data=/var/lib/roadstead-dev
logs=$data/demo
# The demo keeps running, so it uses a name and a port that a user's own service is unlikely to need.
name=roadstead-demo
port=8780
rate=300

say() { printf '\n\033[1m== %s\033[0m\n' "$*"; }
fail() { printf '\ndemo: %s\n' "$*" >&2; exit 1; }
show() { printf '$ ctl %s\n' "$*"; "$ctl" "$@"; }

# await SECONDS DESCRIPTION COMMAND...: retries COMMAND until it succeeds.
await() {
    local until=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $until ] || fail "timed out waiting for $what; see $logs"
        sleep 0.1
    done
}
describe_has() {
    "$ctl" service describe $name --output json | grep -q "$1"
}
is_taken() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
# Prints the last line of a port's HTTP response, without needing an HTTP client.
answer() {
    exec 3<>"/dev/tcp/127.0.0.1/$1"
    printf 'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n' >&3
    tail -n 1 <&3
    exec 3<&-
}

[ "$(id -u)" = 0 ] || fail "containers need root: use sudo"
unset ROADSTEAD_ENDPOINT ROADSTEAD_CLUSTER ROADSTEAD_CONTEXT
if [ -e $data ]; then
    [ -e $logs ] || fail "$data belongs to an existing \`ctl dev\` cluster; remove it with \`ctl dev down\`"
    say "Removing the previous demo"
    "$(dirname "$0")/demo-down.sh" "$binaries"
fi
mkdir -p $logs

say "Starting ctl dev: one server, one agent with its own containerd, one load balancer"
setsid --fork "$ctl" dev >$logs/dev.log 2>&1 </dev/null
# Use the demo's control plane, even if the user has configured another context.
export ROADSTEAD_CONTEXT=$data/context.toml
await 30 "the control plane" "$ctl" status
await 30 "the container instance" sh -c "'$ctl' instance list --output json | grep -q container-instance/"

say "Building the sample service's image locally (no registry or network needed)"
for version in v1 v2; do
    "$binaries/sample-service" image --version $version --output $logs/sample.tar
    show image import $logs/sample.tar
done
rm $logs/sample.tar

say "Creating a cluster, load balancer, target group and listener"
while is_taken $port; do
    echo "port $port is taken; trying the next"
    port=$((port + 1))
done
show cluster create default
show load-balancer create $name
show target-group create $name --health-check-path /health --health-check-interval 5 --deregistration-delay 30
show listener create --load-balancer $name --port $port --target-group $name

say "Creating task definition $name:1 and a service with 4 tasks"
show task-definition register --file - <<JSON
{
    "family": "$name",
    "networkMode": "bridge",
    "containerDefinitions": [
        {"name": "sample", "image": "sample:v1", "memory": 32, "portMappings": [{"containerPort": 8080}], "stopTimeout": 5}
    ]
}
JSON
show service create $name --task-definition $name --desired-count 4 --load-balancer $name:sample:8080
await 60 "the service" describe_has '"rolloutState": "COMPLETED"'
url=http://127.0.0.1:$port/
echo "$url answers: $(answer $port)"

say "Rolling out v2 under $rate requests per second"
coproc load { exec "$binaries/load" --url $url --rate $rate --until-stdin-closes --output json >$logs/load.json; }
load_pid=$!
load_stdin=${load[1]}
sleep 2 # Let v1 serve the load before the update.
update=("$ctl" service update "$name" --image sample:v2)
echo "\$ ctl service update $name --image sample:v2"
if [ -t 1 ]; then
    # script(1) records the terminal output for the check below.
    script --quiet --return --flush --command "${update[*]@Q}" $logs/rollout.log || fail "the rollout failed"
else
    "${update[@]}" | tee $logs/rollout.log || fail "the rollout failed"
fi
sleep 2 # Let v2 serve the load after the update.
exec {load_stdin}>&-
lost=0
wait $load_pid || lost=$?

say "Load test results"
grep -E '"(requests|ok|failed|v1|v2|p50|p99|max)":' $logs/load.json
[ $lost = 0 ] || { cat $logs/load.json; fail "the client counted lost requests"; }
receipt=$(grep -aoE 'served [0-9]+ +retried [0-9]+ +failed [0-9]+ +cut at the deadline [0-9]+' $logs/rollout.log | tail -1) ||
    fail "the rollout printed no request counts"
[[ $receipt == *" failed 0 "* ]] || fail "the rollout reported failed requests: $receipt"

say "The service is up: $url"
cat <<TEXT
Try next:

  export PATH="$(dirname "$(realpath "$ctl")"):\$PATH" ROADSTEAD_CONTEXT=$data/context.toml
  curl $url
  ctl console                              prints a link for your browser
  ctl service list
  ctl service describe $name
  ctl service rollback $name      back to v1
  ctl service update $name --desired-count 8
  ctl task list
  ctl target-group health $name
  $(printf '%-40s' "$down") removes the demo
TEXT
