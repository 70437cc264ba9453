#!/bin/bash
# Runs the same work on Roadstead, Docker Swarm, Nomad and Kubernetes, one after the other, and prints a table with ratios.
#
#   tests/bench/peers.sh DIRECTORY [SYSTEM...]     DIRECTORY has the optimised ctl
#
# A SYSTEM is roadstead, roadstead-awsvpc, swarm, nomad or kubernetes. The default is all five. The exit code is 1 if one of them fails.
#
#   ROUNDS=3     how often starts and rollouts are repeated
#   OUT=FOLDER   where the table, the raw JSON and the logs are kept; the default is target/bench-peers
#   PROFILE=1    also prints the CPU time, context switches and memory of each of Roadstead's idle processes
#
# Each system has its own network, mount and process namespaces and its own HOME. No packet leaves, and no process outlives its system.
# The peers' daemons still share the machine's kernel, control groups and devices, so they start only in a disposable virtual machine.
set -euo pipefail

script=$(realpath "$0")
here=$(dirname "$script")

isolate_files() {
    local directory key resolver
    resolver=$(realpath --canonicalize-missing /etc/resolv.conf)
    for directory in /run /var/lib /var/log /etc/docker /opt/containerd; do
        [ ! -d $directory ] || mount -t tmpfs tmpfs $directory
    done

    # These sysctls apply to the whole machine. The kubelet insists on writing three of them, so it gets copies.
    for directory in /proc/sys/{vm,kernel,fs}; do
        mount --bind -o ro "$directory" "$directory"
    done
    for key in vm/overcommit_memory kernel/panic kernel/panic_on_oops; do
        cat /proc/sys/$key >"$HOME/${key#*/}"
        mount --bind "$HOME/${key#*/}" /proc/sys/$key
    done

    # With systemd-resolved, /etc/resolv.conf is a link into /run, which is now empty.
    [ -e "$resolver" ] || install -D /dev/null "$resolver"
    echo "nameserver $ADDRESS" >"$HOME/resolv.conf"
    printf '127.0.0.1 localhost\n%s peer\n' "$ADDRESS" >"$HOME/hosts"
    mount --bind "$HOME/resolv.conf" "$resolver"
    mount --bind "$HOME/hosts" /etc/hosts
    mount --make-rshared /
}

# The systems expect a default route. It leads to an empty namespace, and the firewall counts and drops every packet that takes it.
isolate_network() {
    local gateway=${ADDRESS%.*}.1
    hostname peer
    ip netns add nowhere
    ip link add eth0 type veth peer name eth0 netns nowhere
    printf '%s\n' "address add $gateway/24 dev eth0" "link set eth0 up" | ip -netns nowhere -batch -
    printf '%s\n' "link set lo up" "address add $ADDRESS/24 dev eth0" "link set eth0 up" "route add default via $gateway" | ip -batch -
    nft --file - <<'NFT'
table ip closed {
    counter dropped {}
    set destinations { type ipv4_addr; flags dynamic; }
    chain out {
        type filter hook postrouting priority 300
        oifname eth0 add @destinations { ip daddr } counter name dropped drop
    }
}
NFT
}

# The script runs itself in each system's namespaces. There it stays process 1, and reaps orphans.
if [ "${1-}" = --inside ] && [ $$ = 1 ]; then
    isolate_files
    isolate_network
    cd "$HOME"
    "${@:2}"
    exit
fi

usage() {
    echo "usage: [ROUNDS=N] [OUT=FOLDER] [PROFILE=1] $0 DIRECTORY [roadstead|roadstead-awsvpc|swarm|nomad|kubernetes]..." >&2
    exit 2
}

[[ $# -ge 1 && ${ROUNDS:=3} =~ ^[1-9][0-9]*$ ]] || usage
[ -x "$1/ctl" ] || { echo "$0: $1 has no ctl" >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "$0: containers need root" >&2; exit 1; }
binaries=$(realpath "$1")
shift
[ $# -gt 0 ] || set -- roadstead roadstead-awsvpc swarm nomad kubernetes

system_path=/usr/sbin:/usr/bin:/sbin:/bin
PATH=$binaries:$PATH:$system_path:$here/../../target/conda/bin
programs=(containerd runc nft ip gcc python3)
for system in "$@"; do
    case $system in
        roadstead | roadstead-awsvpc) programs+=(ctl) ;;
        swarm) programs+=(dockerd traefik) ;;
        nomad) programs+=(dockerd traefik nomad) ;;
        kubernetes) programs+=(ctr etcd kube-{apiserver,controller-manager,scheduler} kubelet openssl traefik /usr/lib/cni/bridge) ;;
        *) usage ;;
    esac
    [[ $system == roadstead* ]] || "$here/require-disposable-vm.sh"
done
for program in "${programs[@]}"; do
    command -v "$program" >/dev/null || { echo "$0: $program is missing; run tests/setup.sh build run test extended bench peers" >&2; exit 1; }
done

# Every system names its control groups after the tag, except Nomad. Nomad's groups stay if they were there before.
tag=peers$$
groups=(-name "*$tag" -o -name "$tag-*")
compgen -G '/sys/fs/cgroup/*/nomad' >/dev/null || [ -e /sys/fs/cgroup/nomad.slice ] || groups+=(-o -name nomad -o -name nomad.slice)

# Only empty groups can be removed, and the processes of a killed namespace take a moment to exit.
remove_system() {
    local group
    find /sys/fs/cgroup -maxdepth 3 -type d \( "${groups[@]}" \) -prune 2>/dev/null | while read -r group; do
        for _ in {1..50}; do
            find "${group:?}" -depth -type d -exec rmdir {} + 2>/dev/null && break
            sleep 0.2
        done
    done || true
    rm -rf --one-file-system "${work:?}/home"
}

# shellcheck disable=SC2317 # the trap calls it
clean_up() {
    if [ -n "$namespace" ]; then
        kill -KILL "$namespace" || true
        wait "$namespace" || true
    fi 2>/dev/null
    remove_system
    rm -rf --one-file-system "${work:?}"
}

# The path is short, because the systems create sockets below it.
work=$(mktemp -d /tmp/peers.XXXXXX)
namespace=
trap clean_up EXIT
trap 'exit 1' INT TERM

out=$(realpath --canonicalize-missing "${OUT:-$here/../../target/bench-peers}")
mkdir -p "$out" "$work/bin"
gcc -O2 -Wall -static -s -o "$work/bin/peerapp" "$here/peers/app.c"
# A version manager's shim would not work with another HOME.
python=$(python3 -c 'import sys; print(sys.executable)')
for program in "${programs[@]}"; do
    ln -sf "$(realpath "$(command -v "$program")")" "$work/bin/${program##*/}"
done
# All systems use runc. Roadstead would prefer a working crun.
ln -s /bin/false "$work/bin/crun"

# A program that was just built or copied is cached in large folios, and Linux 6.18 maps a whole folio when one byte of it is used.
# Its PSS would then depend on how it was installed, so every program is read from the disk again, as after a boot.
evict_programs() {
    local program
    for program in "$work"/bin/*; do
        sync "$program"
        dd if="$program" iflag=nocache count=0 status=none
    done
}

status=0
for system in "$@"; do
    evict_programs
    rm -f "${out:?}/${system:?}".{json,*.log}
    mkdir "$work/home"
    env --ignore-environment PATH="$work/bin:$system_path" HOME="$work/home" ADDRESS=10.77.80.2 TAG=$tag ROUNDS="$ROUNDS" \
        PROFILE="${PROFILE-}" PYTHONPATH="$here" CHECKPOINT_DISABLE=1 AWS_EC2_METADATA_DISABLED=true \
        unshare --net --mount --uts --ipc --pid --fork --kill-child --mount-proc \
        "$BASH" "$script" --inside "$python" -B -m peers measure "$out" "$system" </dev/null &
    namespace=$!
    wait $namespace || status=1
    namespace=
    remove_system
done

{
    PYTHONPATH=$here "$python" -B -m peers table "$out" "$@"
    echo
    echo "$SECONDS s on $(nproc) cores, with containerd $(containerd --version | cut -d' ' -f3) and runc."
} | tee "$out/results.md"
[ $status = 0 ] || echo "$0: a system failed; its logs are in $out" >&2
exit $status
