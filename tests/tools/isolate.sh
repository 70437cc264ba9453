#!/bin/bash
# Runs a command in its own network, mount and process namespaces. Tests can then use the same ports, subnets and firewall in parallel,
# and no process outlives its test.
#
#   tests/tools/isolate.sh [--in-memory] COMMAND...
#
# nextest starts every end-to-end test through this script. The network has loopback and one interface with a default route, as a
# real host has, but the route leads nowhere. ROADSTEAD_HOST_NETWORK names the original network, where test images download packages.
#
# With --in-memory, the test's hosts keep their data on a tmpfs, so that a stall of this machine's disk cannot fail the test.
set -euo pipefail

[ $# -gt 0 ] || { echo "usage: $0 [--in-memory] COMMAND..." >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "$0: end-to-end tests need root" >&2; exit 1; }

# A test that was killed leaves directories and control groups, which the harness names after the test's process id.
# shellcheck disable=SC2317 # the trap calls it
clean_up() {
    local name
    for name in "rs$$[a-z]" "rh$(printf %07d $$)"; do
        compgen -G "/tmp/$name" >/dev/null || [ -e "$scratch/hosts" ] || continue
        find /sys/fs/cgroup -depth -type d -path "*/$name*" -exec rmdir {} + || true
        # shellcheck disable=SC2086 # the name is a pattern
        rm -rf --one-file-system /tmp/$name /run/$name* /run/netns/$name*
    done
    rm -rf --one-file-system "$scratch"
}

if [ -z "${ROADSTEAD_HOST_NETWORK-}" ]; then
    scratch=$(mktemp -d)
    trap clean_up EXIT
    ROADSTEAD_HOST_NETWORK=$scratch/network unshare --net --mount --propagation private --pid --fork --kill-child "$BASH" "$0" $$ "$@"
    exit
fi
outer_pid=$1
shift
scratch=${ROADSTEAD_HOST_NETWORK%/*}

if [ "$1" = --in-memory ]; then
    shift
    export ROADSTEAD_TEST_DIRECTORY=$scratch/hosts
    mkdir "$ROADSTEAD_TEST_DIRECTORY"
    mount -t tmpfs tmpfs "$ROADSTEAD_TEST_DIRECTORY"
    # Containers may run as any user.
    chmod 0755 "$scratch"
fi

touch "$ROADSTEAD_HOST_NETWORK"
mount --bind "/proc/$outer_pid/ns/net" "$ROADSTEAD_HOST_NETWORK"
mount -t proc proc /proc
# sysfs shows the interfaces of the namespace that mounted it. The host's control groups stay visible.
mkdir "$scratch/sys"
mount -t sysfs sysfs "$scratch/sys"
if [ -d /sys/fs/cgroup/unified ]; then
    # crun rejects a host that mounts both versions, so only version 1 is shown.
    mount -t tmpfs tmpfs "$scratch/sys/fs/cgroup"
    for hierarchy in /sys/fs/cgroup/*; do
        if [ -L "$hierarchy" ]; then
            cp --no-dereference "$hierarchy" "$scratch$hierarchy"
        elif [ "${hierarchy##*/}" != unified ]; then
            mount --bind -o X-mount.mkdir "$hierarchy" "$scratch$hierarchy"
        fi
    done
else
    mount --rbind /sys/fs/cgroup "$scratch/sys/fs/cgroup"
fi
umount --lazy /sys
mount --rbind "$scratch/sys" /sys
umount --lazy "$scratch/sys"

# `ctl registry login` and delegated projects write here, and different tests use the same registry addresses and project names.
for shared in /etc/docker/certs.d /run/containers /var/lib/roadstead-projects; do
    mkdir -p "$shared"
    mount -t tmpfs tmpfs "$shared"
done

# Tests use the boto3 and the AWS CLI that tests/setup.sh pins, because Debian 12's are too old.
repository=$(realpath "$(dirname "$(realpath "$0")")/../..")
target=$repository/target
PATH=$target/python/bin:$PATH

# The Python tests import `testkit` from here.
export PYTHONPATH=$repository/tests/python${PYTHONPATH:+:$PYTHONPATH}

# tests/setup.sh installs it here if the distribution's is too old.
crun=$target/conda/bin/crun
if [ -x "$crun" ]; then
    mkdir "$scratch/bin"
    ln -s "$crun" "$scratch/bin"
    PATH=$scratch/bin:$PATH
fi

ip link add uplink type veth peer name nowhere
# Duplicate address detection would add the link-local addresses a second or two into the test, and Chromium cancels its requests
# when an address appears.
if [ -d /proc/sys/net/ipv6 ]; then
    echo 0 | tee /proc/sys/net/ipv6/conf/{uplink,nowhere}/accept_dad >/dev/null
fi
ip -batch - <<'IP'
link set lo up
address add 192.0.2.2/24 dev uplink
link set uplink up
link set nowhere up
route add default via 192.0.2.1
IP

# The test gets the id that this script has outside, so that its names are unique on the machine. This shell stays process 1, and
# reaps orphans.
echo $((outer_pid - 1)) >/proc/sys/kernel/ns_last_pid
"$@"
exit
