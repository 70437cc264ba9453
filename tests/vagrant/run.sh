#!/bin/bash
# Roadstead on three virtual machines, as most users have them: `vagrant up` with vagrant/Vagrantfile, systemd, cgroup v2.
# s1 runs Debian 12 with AppArmor and runc. s2 and s3 run Debian 13 with crun, and s3 enforces SELinux.
#
#   tests/vagrant/run.sh DIRECTORY            DIRECTORY has ctl, load and sample-service: all steps, on new machines
#   tests/vagrant/run.sh DIRECTORY keep       makes the machines and keeps them until it is interrupted
#   tests/vagrant/run.sh DIRECTORY STEP...    these files of tests/vagrant/steps, on the machines that another shell keeps
#
# If UPGRADE_FROM names the static ctl of an earlier release, that release is installed first and upgraded under load.
# KEEP=1 keeps the machines after a failure, so that you can inspect them and repeat a step.
#
# libvirt, the machines and their networks live in namespaces of processes, mounts and networks that end with this script,
# however it ends. Its files are in target/vagrant-test; the boxes and their copies in libvirt's pool stay there for the next run.
# The machines use KVM where a kernel boots by it. Elsewhere they are programs, and all deadlines are made for those.
set -euo pipefail

[ $# -ge 1 ] || { echo "usage: $0 DIRECTORY [keep | STEP...]" >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "$0: libvirt's networks need root" >&2; exit 1; }
binaries=$(realpath "$1")
shift
repository=$(realpath "$(dirname "$0")/../..")
readonly binaries repository
readonly own=$repository/tests/vagrant
readonly work=$repository/target/vagrant-test
readonly run=$work/run
declare -rA security_module=([bookworm]=apparmor [trixie]=selinux)

if [ -z "${ROADSTEAD_IN_NAMESPACES-}" ]; then
    export ROADSTEAD_IN_NAMESPACES=yes
    mkdir -p "$work"
    exec 9>>"$work/lock"
    if [ $# -gt 0 ] && [ "$1" != keep ]; then
        ! flock --nonblock 9 || { echo "$0: no machines are kept; \`$0 $binaries keep\` makes them" >&2; exit 1; }
        # The first process of the namespaces is the child of the one that made them.
        holder=$(<"$work/lock")
        first=$(cut -d ' ' -f 1 "/proc/$holder/task/$holder/children")
        exec nsenter --target "$first" --mount --pid --net -- "$BASH" "$repository/tests/vagrant/run.sh" "$binaries" "$@" 9>&-
    fi
    flock --nonblock 9 || { echo "$0: another run has the machines" >&2; exit 1; }
    echo $$ >"$work/lock"
    rm -rf --one-file-system "$run" "$work"/pool/vagrant_* # of a run that was killed
    for suite in "${!security_module[@]}"; do
        if [ ! "$work/$suite/metadata.json" -nt "$own/box.sh" ] || [ ! "$work/$suite/metadata.json" -nt "$own/Vagrantfile" ]; then
            rm -rf --one-file-system "${work:?}"/{"$suite",home,pool}
            "$own/box.sh" "$work/$suite" "$suite" "${security_module[$suite]}"
        fi
    done
    exec unshare --mount --propagation private --pid --fork --kill-child --mount-proc --net "$BASH" "$0" "$binaries" "$@"
fi
unset ROADSTEAD_IN_NAMESPACES ROADSTEAD_ENDPOINT ROADSTEAD_CLUSTER ROADSTEAD_CONTEXT ROADSTEAD_CONFIG

readonly hosts=(s1 s2 s3)
declare -rA address=([s1]=192.168.56.11 [s2]=192.168.56.12 [s3]=192.168.56.13 [haproxy]=127.0.0.1)

# shellcheck source=tests/tools/assertions.sh
. "$repository/tests/tools/assertions.sh"

# on HOST COMMAND...: as root of that machine. One connection serves all commands: a handshake takes seconds there.
on() {
    local host=$1
    shift
    ssh -F "$run/ssh" "$host" "sudo -H env PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin ${*@Q}"
}
# ctl COMMAND...: on a machine that is not about to go.
operator=s1
ctl() { on $operator ctl "$@"; }
# local_ctl COMMAND...: on this machine, with the binary in `client` if that is set.
local_ctl() { HOME=$run ROADSTEAD_CONTEXT=$run/bootstrap.toml "${client:-$run/ctl}" "$@"; }
machines() { (cd "$repository/vagrant" && vagrant "$@"); }

export VAGRANT_HOME=$work/home VAGRANT_DOTFILE_PATH=$run/machines VAGRANT_CHECKPOINT_DISABLE=1 VAGRANT_DEFAULT_PROVIDER=libvirt
export ROADSTEAD_BOX=trixie ROADSTEAD_BOX_S1=bookworm ROADSTEAD_CTL=$run/ctl LIBVIRT_DEFAULT_URI=qemu:///system

has_voters() { [ "$(ctl status --output json | grep -c '"voter": true')" = "$1" ]; }
answers() { [[ $(curl --silent --max-time 20 "http://${address[$1]}/") == "$2 "* ]]; }
has_instances() { [ "$(ctl instance list | grep -Ec ' ACTIVE +yes ')" = "$1" ]; }
has_links() { [ "$(ctl network describe | grep -c " 2 by $1 ")" = 3 ]; }
# The service web asks db by name. Each of its three tasks asks each, and is seen with its own address.
each_task_reaches_each() {
    local ask=(curl --silent --fail --max-time 20) via=http://${address[s1]}/via tasks from to
    tasks=$(for _ in {1..20}; do "${ask[@]}" "$via/db:8080/via/db:8080/peer" && echo; done | sort -u)
    [ "$(wc -l <<<"$tasks")" = 3 ] || return 1
    for from in $tasks; do
        for to in $tasks; do
            [ "$("${ask[@]}" "$via/$from:8080/via/$to:8080/peer")" = "$from" ] || return 1
        done
    done
}
boot_id() { on "$1" cat /proc/sys/kernel/random/boot_id; }
main_pid() { on "$1" systemctl show --property MainPID --value "roadstead-$2"; }
# is_steady SERVICE: its rollout is complete and all its tasks run.
is_steady() {
    local service
    service=$(ctl service describe "$1" --output json)
    grep -q '"rolloutState": "COMPLETED"' <<<"$service" && ! grep -q '"rolloutState": "IN_PROGRESS"' <<<"$service" &&
        [ "$(grep -m 1 -o '"runningCount": [0-9]*' <<<"$service" | tr -dc 0-9)" = \
            "$(grep -m 1 -o '"desiredCount": [0-9]*' <<<"$service" | tr -dc 0-9)" ]
}

has_status() { ctl task describe "$1" | grep -q "^Last status: *$2"; }
# run_task FAMILY: prints the id of the new task.
run_task() { ctl task run "$1" --output json | grep -m 1 -o 'task/default/[0-9a-f]*' | cut -d/ -f3; }
# host_of TASK: prints which machine has it.
host_of() {
    local host instance
    instance=$(ctl task describe "$1" --output json | grep -m 1 -o 'container-instance/default/[0-9a-f-]*' | cut -d/ -f3)
    for host in "${hosts[@]}"; do
        if [ "$(on "$host" cat /var/lib/roadstead/agent/container-instance-id)" = "$instance" ]; then
            echo "$host"
            return
        fi
    done
}

# What runs for tasks on a machine, and must outlive the agent: containers, shims, log writers, containerd.
of_tasks() {
    on "$1" ps -e -o pid=,args= | grep -E '/sample-service|containerd-shim|container-logger|^ *[0-9]+ containerd ' | sort
}

# Ten requests a second through the load balancers of these machines, until end_load.
# With more connections, each would be idle for over 5 s, and a handover could close one just as a request is sent on it.
load_pids=()
start_load() {
    local host
    rm -f "$run/until"
    mkfifo "$run/until"
    exec 7<>"$run/until"
    load_pids=()
    for host in "$@"; do
        "$binaries/load" --url "http://${address[$host]}/" --rate $((10 / $#)) --connections 8 --timeout 60 --until-stdin-closes \
            --output json <"$run/until" 7>&- >"$run/load-$host.json" &
        load_pids+=($!)
    done
}
# end_load [COUNT]: that many may be lost.
end_load() {
    local allowed=${1:-0} process lost
    exec 7>&-
    for process in "${load_pids[@]}"; do wait "$process" || true; done
    for host in "$run"/load-*.json; do
        grep -E '"(requests|failed|v1|v2|p50|p99)":' "$host" | tr -d ' \n'
        echo
    done
    lost=$(awk '/"failed":/ { clients++; failed += $2 } END { print (clients == '${#load_pids[@]}') ? failed : "all" }' "$run"/load-*.json)
    if [ "$lost" = all ] || [ "$lost" -gt "$allowed" ]; then
        cat "$run"/load-*.json
        fail "lost requests: $lost"
    fi
    rm "$run"/load-*.json
}

steps() {
    local step
    for step in "$@"; do
        # shellcheck source=/dev/null
        . "$own/steps/$step"
    done
}
if [ $# -gt 0 ] && [ "$1" != keep ]; then
    steps "$@"
    exit
fi

# ---- the machines ---------------------------------------------------------------------------------------------------

keep_machines() {
    say "The machines stay until this is interrupted; \`tests/vagrant/run.sh $binaries STEP\` runs a step"
    sleep infinity &
    wait
}

clean_up() {
    local host
    if [ $failed = yes ]; then
        for host in "${hosts[@]}"; do
            printf '\n-- the end of the journal of %s\n' "$host"
            timeout 30 ssh -F "$run/ssh" "$host" sudo journalctl --quiet --no-pager --lines 60 --output short-precise || true
        done
        [ -z "${KEEP-}" ] || keep_machines
    fi >&8 2>&1
    # The rest ends with the namespaces.
    rm -rf --one-file-system "$run" "$work"/pool/vagrant_*
}

start_libvirt() {
    local directory
    # libvirt writes to places of the whole machine: here they are this script's own.
    mount -t tmpfs tmpfs /run
    for directory in etc var; do
        mkdir -p "/run/over/$directory" "/run/over/$directory.work"
        mount -t overlay -o "lowerdir=/$directory,upperdir=/run/over/$directory,workdir=/run/over/$directory.work" overlay "/$directory"
    done
    mkdir -p /etc/libvirt /var/log/libvirt "$work/pool"
    printf '%s\n' 'user = "root"' 'group = "root"' 'security_driver = "none"' 'cgroup_controllers = []' 'namespaces = []' \
        >/etc/libvirt/qemu.conf
    printf '%s\n' 'auth_unix_rw = "none"' >/etc/libvirt/libvirtd.conf
    # It asks for this user also where its settings name another.
    getent passwd libvirt-qemu >/dev/null || useradd --system --user-group --no-create-home libvirt-qemu
    ip link set lo up
    virtlogd --daemon
    libvirtd --daemon
    await 30 "libvirt" virsh version
    virsh --quiet pool-create-as default dir --target "$work/pool"
}

# Whether a kernel boots by KVM: it says so before it finds no disk.
boots_by_kvm() {
    [ -w /dev/kvm ] && timeout 10 qemu-system-x86_64 -accel kvm -m 256 -nodefaults -display none -serial stdio -no-reboot \
        -kernel "$work/bookworm/vmlinuz" -append "console=ttyS0 panic=-1" </dev/null 2>/dev/null | grep "Kernel panic" >/dev/null
}

add_box() {
    if ! machines box list | grep -q "^$1 "; then
        tar --create --directory "$work/$1" --file "$run/box" .
        machines box add --no-tty --name "$1" "$run/box"
        rm "$run/box"
    fi
}

write_ssh_settings() {
    local host
    for host in "${hosts[@]}"; do
        printf 'Host %s\n    HostName %s\n' "$host" "${address[$host]}"
    done
    cat <<TEXT
Host *
    User vagrant
    IdentityFile $work/bookworm/key
    IdentityFile $work/trixie/key
    StrictHostKeyChecking no
    UserKnownHostsFile /dev/null
    LogLevel ERROR
    ConnectTimeout 60
    ServerAliveInterval 15
    ControlMaster auto
    ControlPath /run/ssh-%n
    ControlPersist yes
TEXT
}

failed=yes
exec 8>&2 # for the end, which can come where standard error is not to be seen
trap clean_up EXIT
mkdir -p "$run"
write_ssh_settings >"$run/ssh"
strip -o "$run/ctl" "$binaries/ctl"
start_libvirt
for suite in "${!security_module[@]}"; do add_box "$suite"; done
if boots_by_kvm; then export ROADSTEAD_KVM=yes; fi

say "vagrant up: three machines${ROADSTEAD_KVM:+ by KVM}"
machines up --no-tty --provision-with shell

if [ "${1-}" = keep ]; then
    failed=no
    keep_machines
fi
cd "$own/steps"
steps ./*
failed=no
say "Passed"
