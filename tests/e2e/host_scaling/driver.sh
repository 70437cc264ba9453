#!/bin/bash
# A capacity provider driver whose hosts are network namespaces on the test's bridge.
#
# The test copies it into a directory with image.tar and `settings`, which sets CTL, BRIDGE, PREFIX and TEST_NETWORK.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck disable=SC1091 # the test writes it
. ./settings
echo "$*" >>calls

ip() { nsenter --net="$TEST_NETWORK" ip "$@"; }
ctl() { nsenter --net="/run/netns/$name" "$CTL" "$@" --data-dir "$PWD/$number"; }

add() {
    local id=$1 request=$2 server servers
    servers=$(grep -o 'https://[^"]*' <<<"$request")
    # The test holds this lock to keep a purchase in flight while it kills the leader.
    flock --shared gate true
    for number in {101..120}; do mkdir "$number" && break; done
    name=${BRIDGE}h$((number - 90))
    echo "number=$number name=$name" >"hosts/$id"
    ip netns add "$name"
    ip link add "$name" type veth peer name eth0 netns "$name"
    ip link set "$name" master "$BRIDGE" up
    ip -netns "$name" -batch - <<IP
link set lo up
address add $PREFIX.$number/24 dev eth0
link set eth0 up
route add default via $PREFIX.1
IP
    for server in $servers; do
        grep -oP '"token":"\K[^"]+' <<<"$request" | ctl agent join --server "$server" && break
    done
    setsid nsenter --net="/run/netns/$name" "$CTL" agent run --data-dir "$PWD/$number" --name "$name" \
        --address "$PREFIX.$number" --memory 80MiB --attribute "host-id=$id" &
    echo "agent=$!" >>"hosts/$id"
    # The import fails until the agent has started.
    until ctl image import image.tar; do kill -0 $!; done
}

remove() {
    local agent
    # shellcheck disable=SC1090 # add writes it
    . "hosts/$1"
    kill "$agent" || true
    tail --pid="$agent" -f /dev/null
    ctl agent delete
    ip link delete "$name"
    ip netns delete "$name"
    rm "hosts/$1"
}

case $1 in
list) printf '{"hosts": [%s]}\n' "$(find hosts -type f -printf '"%f"\n' | paste -sd,)" ;;
add) add "$2" "$(cat)" >>log 2>&1 ;;
remove)
    exec 9>removal
    flock 9
    [ ! -e "hosts/$2" ] || remove "$2" >>log 2>&1 9>&-
    ;;
esac
