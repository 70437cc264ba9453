#!/bin/bash
# Tests EFS file systems on the kernel's NFS server, and volume snapshots under cgroup v2.
#
#   tests/nfs/run.sh BINARIES               the directory of an x86-64 ctl
#   tests/nfs/run.sh BINARIES full-host     instead, lets tasks exhaust a small guest
#
# The agent and the NFS server run in an emulated guest. The control plane and the clients run outside it, for speed.
set -euo pipefail

case $#:${2-} in
1:) memory_mib=2048 ;;
2:full-host) memory_mib=1024 ;;
*) echo "usage: $0 BINARIES [full-host]" >&2; exit 2 ;;
esac
binaries=$(realpath "$1")
cd "$(dirname "$0")/../.."
readonly base=$PWD/target/roots/nfs native=10.77.9.1 guest=10.77.9.2
# shellcheck source=tests/tools/assertions.sh
. tests/tools/assertions.sh
# shellcheck source=tests/vm/machine.sh
. tests/vm/machine.sh

if [ -z "${ROADSTEAD_HOST_NETWORK-}" ]; then
    [ -d "$base" ] || build_root "$base" extract nfs-kernel-server
    exec tests/tools/isolate.sh tests/nfs/run.sh "$binaries" "${@:2}"
fi

# isolate.sh removes the files and control groups with this name.
readonly name=rs$$n
readonly work=/tmp/$name
mkdir "$work"
trap '[ $? = 0 ] || tail --lines 30 "$work"/*.log' EXIT
unset ROADSTEAD_ENDPOINT ROADSTEAD_CLUSTER ROADSTEAD_CONFIG
export PATH=$binaries:$PATH ROADSTEAD_CONTEXT=$work/context.toml GUEST_SSH_CONFIG=$work/ssh_config
scenario() { target/python/bin/python -Bu "tests/nfs/$1.py"; }
has_hosts() { [ "$(ctl instance list | grep -Ec ' ACTIVE +yes ')" = "$1" ]; }

say "The guest boots and joins"
boot "$binaries/ctl" tests/nfs/init.sh
ctl server init --address $native --data-dir "$work/server" >/dev/null
ctl server run --data-dir "$work/server" --agent-timeout 60s --aws-bind 127.0.0.1:7480 &>"$work/server.log" &
ctl --endpoint "unix:$work/server/server.sock" context set
await 60 "the server" ctl cluster create default
readonly server=https://$native:7443
ctl token create --role agent | on_guest ctl agent join --server $server
# The loop restarts the agent when a scenario kills it.
on_guest "for run in 1 2; do ctl agent run --address $guest & echo \$! >/run/agent.pid; wait; done" &>"$work/guest-agent.log" &
await 300 "the guest's agent" has_hosts 1
install -D /bin/busybox "$work/image/bin/sh"
tests/images/save.sh "$work/image" "$work/image.tar" shell:v1 '{}'
on_guest ctl image import - <"$work/image.tar"

if [ $# -eq 2 ]; then
    scenario full_host
    say "Passed"
    exit
fi

say "File systems"
scenario file_systems

say "Snapshots, which a second host stores"
ctl token create --role agent | ctl agent join --server $server --data-dir "$work/agent"
ctl agent run --data-dir "$work/agent" --name "$name" --address $native &>"$work/agent.log" &
await 60 "the second agent" has_hosts 2
scenario snapshots
say "Passed"
