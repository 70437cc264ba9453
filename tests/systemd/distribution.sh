# The checks that tests/systemd/run.sh adds on another distribution: host firewalls, capabilities and a containerd upgrade.
# shellcheck shell=bash disable=SC2154,SC2317 # run.sh sets the variables, and its await calls the nested functions

# build_root SUITE DIRECTORY
build_root() {
    local packages=systemd,systemd-sysv,dbus,containerd,runc,iproute2,nftables,iptables,procps,curl,ca-certificates,passwd,mount
    mkdir -p "$(dirname "$2")"
    rm -rf --one-file-system "$2.new"
    mmdebstrap --variant=apt --include="$packages,firewalld,ufw,openssh-server,sudo" "$1" "$2.new" http://deb.debian.org/debian
    mv "$2.new" "$2"
}

# Opens the ports that docs/reference/hosts.md tells an operator to open, and the test's listener ports.
enable_firewall() {
    local ports=(7443/tcp 8472/udp 51678/tcp 80/tcp 81/tcp) port
    if [ "$firewall" = firewalld ]; then
        on "$1" firewall-offline-cmd "${ports[@]/#/--add-port=}"
    else
        for port in "${ports[@]}"; do on "$1" ufw allow "$port"; done
        on "$1" ufw --force enable
    fi >/dev/null
    on "$1" systemctl --quiet enable --now "$firewall"
    if [ "$firewall $1" = "firewalld s2" ]; then
        await 30 "a runtime-only port on s2" on s2 firewall-cmd --add-port 82/tcp
    fi
}

check_unsaved_settings() {
    say "The agent does not discard firewalld's runtime settings, and the status names the fix"
    names_the_fix() { grep 'Host s2 .*firewall-cmd --runtime-to-permanent' <(on s1 ctl status); }
    await 60 "a status that names firewalld" names_the_fix
    names_the_fix
    on s2 firewall-cmd --runtime-to-permanent
    on s2 firewall-cmd --reload
    says yes on s2 firewall-cmd --query-port 82/tcp
}

check_firewall_is_clean() {
    local left
    left=$(on "$1" sh -c 'nft list ruleset; iptables-save; ls /etc/firewalld/policies; cat /etc/firewalld/zones/*.xml; true' 2>&1)
    ! grep -E 'roadstead-|roadstead0("|\.xml)|addr 10\.' <<<"$left" || fail "firewall rules are left on $1"
}

# container HOST FAMILY: the process id of one container of that task definition.
container() {
    local process
    for process in $(on "$1" pgrep --exact sample-service); do
        if on "$1" grep -qz "^FAMILY=$2\$" "/proc/$process/environ"; then
            echo "$process"
            return
        fi
    done
    return 1
}

# inside HOST FAMILY COMMAND...: runs a command of the host in a container's network namespace.
inside() { on "$1" nsenter --target "$(container "$1" "$2")" --net "${@:3}"; }
connects() { inside "$1" "$2" curl --silent --max-time 2 --output /dev/null "http://$3/"; }
task_address() { inside "$1" "$2" hostname -I | cut -d' ' -f1; }
resolves() {
    inside "$1" "$2" unshare --mount sh -c "cat /proc/$(container "$1" "$2")/root/etc/resolv.conf >/tmp/resolv.conf &&
        touch /etc/resolv.conf && mount --bind /tmp/resolv.conf /etc/resolv.conf && timeout 3 getent ahostsv4 $3"
}

# register FAMILY NETWORK_MODE [CAPABILITY]
register() {
    on s1 ctl task-definition register --file - >/dev/null <<JSON
{"family": "$1", "networkMode": "$2", "containerDefinitions": [{
    "name": "main", "image": "sample:v1", "memory": 32, "stopTimeout": 2, "environment": [{"name": "FAMILY", "value": "$1"}],
    "linuxParameters": {"capabilities": {"add": [${3:+\"$3\"}]}}
}]}
JSON
}

# Runs one task of a family on each host.
start_daemon() { on s1 ctl service create "$1" --task-definition "$1" --daemon >/dev/null; }
await_daemon() {
    local host
    for host in "${hosts[@]}"; do await 60 "a task of $1 on $host" container "$host" "$1"; done
}
delete_daemon() {
    local host
    on s1 ctl service delete "$1" --force >/dev/null
    is_gone() { ! container "$@"; }
    for host in "${hosts[@]}"; do await 60 "the end of $1 on $host" is_gone "$host" "$1"; done
}

# Describes the stopped tasks of a family.
stopped_tasks() {
    local task
    for task in $(on s1 ctl task list --family "$1" --desired-status STOPPED --output json | grep -o 'task/default/[0-9a-f]*'); do
        on s1 ctl task describe "${task##*/}" --output json
    done
}

check_connections() {
    local family
    for family in bridged routed; do
        # The hosts have no route out: only the agent can answer at this address.
        await 30 "$family reaches the task endpoint" connects s1 $family 169.254.170.2
        await 30 "$family resolves a service" resolves s1 $family routed
        await 30 "$family reaches another host" connects s1 $family "$(address s3)"
        await 30 "$family reaches an open port of its host" connects s1 $family "$(address s1)"
        await 30 "$family reaches a task on another host" connects s1 $family "$(task_address s2 routed):8080"
    done
}

check_firewall() {
    local host family
    say "$firewall: closed ports stay closed, and a reload or restart changes nothing"
    on s1 curl --silent --fail --output /dev/null "http://$(address s1):8080/"
    for family in bridged routed; do
        ! connects s1 $family "$(address s1):8080" || fail "$family reaches a closed port of its host"
    done
    ip route add "$(task_address s1 bridged)" via "$(address s1)"
    ! curl --silent --max-time 2 "http://$(task_address s1 bridged):8080/" || fail "an unpublished port is reachable"
    for host in s1 s2; do
        if [ "$firewall" = firewalld ]; then on $host firewall-cmd --reload; else on $host ufw reload; fi
    done
    check_connections
    on s1 systemctl stop "$firewall"
    on s1 nft flush ruleset
    on s1 systemctl start "$firewall"
    [ "$firewall" != firewalld ] || await 30 "the start of firewalld" on s1 firewall-cmd --state
    check_connections
}

check_network() {
    local family
    say "Containers reach the task endpoint, DNS, other hosts and each other"
    register bridged bridge
    register routed awsvpc
    register unconfined host
    for family in bridged routed unconfined; do start_daemon $family; done
    for family in bridged routed unconfined; do await_daemon $family; done
    check_connections
    [ -z "$firewall" ] || check_firewall
    has_no_network_problem() { ! grep -E 'UDP|task network:' <(on s1 ctl status); }
    await 60 "a status without network problems" has_no_network_problem
    for family in bridged routed unconfined; do delete_daemon $family; done
}

# The container only holds the capability, and never uses it.
check_capabilities() {
    local host
    say "A capability that the unit withholds is reported, and the suggested fix works"
    register clock bridge SYS_TIME
    start_daemon clock
    is_explained() { grep CapabilityBoundingSet=CAP_SYS_TIME <(stopped_tasks clock); }
    await 30 "a stopped reason that names the fix" is_explained
    for host in "${hosts[@]}"; do
        printf '[Service]\nCapabilityBoundingSet=CAP_SYS_TIME\n' |
            on "$host" install -D --mode 0644 /dev/fd/0 /run/systemd/system/roadstead-agent.service.d/clock.conf
        on "$host" systemctl daemon-reload
        on "$host" systemctl restart roadstead-agent
    done
    await_daemon clock
    delete_daemon clock
}

check_containerd_upgrade() {
    local host file
    say "A containerd upgrade under load disturbs no task"
    register upgraded bridge
    start_load s1 s3
    for host in "${hosts[@]}"; do
        on "$host" pgrep --exact sample-service >"$work/before-$host"
        on "$host" containerd --version
        # As dpkg does it: unpack, then rename.
        for file in containerd containerd-shim-runc-v2; do
            cp "${next_containerd:-$base/usr/bin}/$file" "$work/$host/usr/bin/$file.new"
        done
    done
    for host in "${hosts[@]}"; do
        for file in containerd containerd-shim-runc-v2; do mv "$work/$host/usr/bin/$file"{.new,}; done
    done
    start_daemon upgraded
    await_daemon upgraded
    [ -z "$(stopped_tasks upgraded)" ] || fail "a task failed to start: $(stopped_tasks upgraded)"
    delete_daemon upgraded
    end_load s1 s3
    for host in "${hosts[@]}"; do
        on "$host" containerd --version
        file=$(on "$host" readlink "/proc/$(on "$host" pgrep --exact containerd)/exe")
        [ "$file" = /usr/bin/containerd ] || fail "$host runs $file"
        diff "$work/before-$host" <(on "$host" pgrep --exact sample-service) || fail "the upgrade replaced containers on $host"
    done
}

check_distribution() {
    [ "$firewall" != firewalld ] || check_unsaved_settings
    check_network
    check_capabilities
    check_containerd_upgrade
}
