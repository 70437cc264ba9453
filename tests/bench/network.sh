#!/bin/bash
# Throughput between two containers on two hosts, by iperf3: each kind of link against the plain link. The hosts are
# network namespaces that end with this script. Every round measures all links, one after the other.
#
#   tests/bench/network.sh DIRECTORY [ROUNDS]     DIRECTORY has ctl and sample-service
#
# RATE=1gbit limits the link between the hosts. Without it the link is as fast as the CPU, and the figures compare CPU per byte.
# SYSTEMS=swarm adds Docker Swarm's overlay, which starts only in a disposable virtual machine.
set -euo pipefail

[ $# -ge 1 ] || { echo "usage: $0 DIRECTORY [ROUNDS]" >&2; exit 2; }
has_swarm() { [[ " ${SYSTEMS-} " == *" swarm "* ]]; }
if has_swarm; then
    "$(dirname "$0")/require-disposable-vm.sh"
fi
if [ -z "${ALONE-}" ]; then
    ALONE=yes exec unshare --net --mount --pid --fork --kill-child --mount-proc "$BASH" "$0" "$@"
fi
PATH=$(realpath "$1"):$PATH
rounds=${2:-7}
mount -t tmpfs tmpfs /run
work=$(mktemp -d)
cd "$work"
export HOME=$work ROADSTEAD_ENDPOINT=unix:$work/server/server.sock

on() { nsenter "--net=/run/netns/$1" "${@:2}"; }
swarm() { docker --host "unix://$work/docker$1.sock" "${@:2}"; }
clean_up() {
    set +e
    has_swarm && for n in 1 2; do swarm $n rm --force "iperf$n"; done
    kill "${pids[@]}"
    wait "${pids[@]}"
    for n in 1 2; do on "ours$n" ctl agent delete --data-dir "$work/agent$n"; done
    rm -rf "$work"
} &>/dev/null
pids=()
trap clean_up EXIT
# start HOST COMMAND...
start() {
    nsenter "--net=/run/netns/$1" "${@:2}" &>>"$1.log" &
    pids+=($!)
}
await() {
    for _ in {1..300}; do
        "$@" &>/dev/null && return
        sleep 0.2
    done
    tail -n 20 ./*.log >&2
    echo "network.sh: gave up on $*" >&2
    exit 1
}

for pair in plain ours swarm; do
    ip netns add ${pair}1
    ip netns add ${pair}2
    ip link add eth0 netns ${pair}1 type veth peer eth0 netns ${pair}2
    for n in 1 2; do
        printf '%s\n' "link set lo up" "address add 192.0.2.$n/24 dev eth0" "link set eth0 up" | on $pair$n ip -batch -
        [ -z "${RATE-}" ] || on $pair$n tc qdisc add dev eth0 root tbf rate "$RATE" burst 2mb latency 20ms
    done
done

echo "starting Roadstead" >&2
sample-service image --version v1 --output sample.tar
ctl server init --address 192.0.2.1 --data-dir server >/dev/null
start ours1 ctl controlplane --data-dir server
await ctl cluster create default
for n in 1 2; do
    ctl token create --role agent 2>/dev/null | on ours$n ctl agent join --server https://192.0.2.1:7443 --data-dir agent$n >/dev/null
    start ours$n env -u ROADSTEAD_ENDPOINT ctl agent --data-dir agent$n --name iperf$n --address 192.0.2.$n
    await test -S /run/iperf$n-agent/containerd.sock
    ctl image import sample.tar --data-dir agent$n >/dev/null
done
ctl task-definition register - >/dev/null <<<'{"family": "iperf", "networkMode": "awsvpc", "containerDefinitions": [
    {"name": "iperf", "image": "sample:v1", "memory": 64, "healthCheck": {"command": ["HTTP", ":8080/health"]}}]}'
ctl service create iperf --task-definition iperf --desired-count 2 --wait &>>ctl.log
ours=(/run/iperf[12]-agent/netns/*)

theirs=()
if has_swarm; then
    echo "starting Docker Swarm" >&2
    for n in 1 2; do
        start swarm$n dockerd --host "unix://$work/docker$n.sock" --data-root "$work/docker$n" --exec-root /run/docker$n --pidfile /run/docker$n.pid
        await swarm $n info
        tar -C /bin -c busybox | swarm $n import - box >/dev/null
    done
    swarm 1 swarm init --advertise-addr 192.0.2.1 >/dev/null
    swarm 2 swarm join --token "$(swarm 1 swarm join-token --quiet worker)" 192.0.2.1:2377 >/dev/null
    swarm 1 network create --driver overlay --attachable iperf >/dev/null
    for n in 1 2; do
        swarm $n run --detach --pull never --name iperf$n --network iperf box /busybox sleep 86400 >/dev/null
        theirs+=("/proc/$(swarm $n inspect --format '{{.State.Pid}}' iperf$n)/ns/net")
    done
fi

for server in /run/netns/plain2 "${ours[1]}" "${theirs[@]:1}"; do
    nsenter "--net=$server" iperf3 --server --daemon
done
# measure NAME CLIENT SERVER: the last two are network namespaces.
measure() {
    local address client
    address=$(nsenter "--net=$3" ip -4 -brief address show eth0 | awk -F '[ /]+' '{print $3}')
    client=(nsenter "--net=$2" iperf3 --client "$address" --connect-timeout 500)
    await "${client[@]}" --bytes 1M
    "${client[@]}" --time 3 --format m | awk -v name="$1" '/receiver/ {print name "\t" $7}' | tee -a results >&2
}
has_route() { [[ $(on ours1 ip route show proto 82 | grep /22) == *$1* ]]; }
# by NAME INTERFACE SETTING...
by() {
    ctl network update "${@:3}" >/dev/null
    await has_route "$2"
    measure "$1" "${ours[@]}"
}
for _ in $(seq "$rounds"); do
    measure "plain link" /run/netns/plain[12]
    by routes eth0 --mode auto
    by VXLAN vxlan --mode vxlan --checksum-offload false
    by "VXLAN with offload" vxlan --checksum-offload true
    ! has_swarm || measure Swarm "${theirs[@]}"
    by WireGuard wg --mode wireguard
done

python3 - <<'PYTHON'
from statistics import median

rates = {}
for line in open("results"):
    name, rate = line.split("\t")
    rates.setdefault(name, []).append(float(rate))
peers = [peer for peer in ["plain link", "Swarm"] if peer in rates]
print("| link | Mbit/s |" + "".join(f" ratio to {peer} |" for peer in peers) + "\n|---|---|" + "---|" * len(peers))
for name, own in rates.items():
    ratios = ([one / other for one, other in zip(own, rates[peer])] for peer in peers)
    cells = (f"{median(all):.2f} ({min(all):.2f} to {max(all):.2f})" for all in ratios)
    print(f"| {name} | {median(own):,.0f} | {' | '.join(cells)} |")
PYTHON
