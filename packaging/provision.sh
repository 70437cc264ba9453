#!/bin/bash
# Provisions a systemd host for Roadstead: installs the packages, the binary, the users and the units, and starts the requested roles.
# See `provision.sh --help` for the usage, and docs/reference/hosts.md for the resulting layout. The Vagrantfile runs this script too.
#
# The script changes only the parts that are missing or outdated. Run it again to finish an interrupted run, to add a role,
# or to upgrade.
set -euo pipefail

usage() {
    cat <<'TEXT'
Install Roadstead roles on this host as systemd units. Run this script as root. You can safely run it again: it changes
only what is missing or out of date.

Usage: provision.sh [OPTIONS] ROLE...
       provision.sh --remove ROLE...

ROLE is server, agent or lb. Roles start or restart one at a time, in that order. Each must be healthy before the next
one starts.

Options:
  --binary FILE        the `ctl` binary to install or upgrade to.
                       Omit this if you installed a package, and upgrade the package instead
  --address ADDRESS    the address that other hosts use to reach this one; required for a new server or agent.
                       An agent needs an IP address. For a server, HOST:PORT overrides the default port, 7443
  --first              create a new control plane with this host as its first server
  --account ID         with --first: the twelve-digit account ID in ARNs [default: 000000000000]
  --join HOST[:PORT]   join an existing control plane through this server
  --servers HOST[:PORT],...
                       all current and planned servers, saved in the settings of a new agent or lb. By default, the role
                       knows the servers that exist when it joins, and discovers others only while it runs.
                       With this option, a new server also serves the registry and the console to other machines
  --token ROLE=FILE    read the token for ROLE (from `ctl token create`) from FILE; `-` is standard input.
                       An agent or lb needs no token if this host also runs a server
  --cluster NAME       the cluster that a new agent joins [default: default]
  --timeout SECONDS    how long to wait for each role to become healthy [default: 120]
  --remove             stop the roles and delete their data on this host; this also stops an agent's containers.
                       First drain the host, and remove a server from the control plane with `ctl server delete`
  --with-volumes       with --remove agent: also delete persistent volumes, such as database volumes
  -h, --help           show this help

Exit codes:
    0  success
    1  a step failed; completed steps are kept, and the next run resumes from there
   64  the arguments are invalid, or conflict with the host's configuration
   69  a role keeps exiting, or did not become healthy before the timeout
TEXT
}

# A package installs and upgrades `ctl` and this script under one prefix. Without a package, --binary supplies `ctl`.
own_folder=$(dirname "$(readlink -f "$0")")
binary=/usr/local/bin/ctl packaged=''
if [[ $own_folder == */lib/roadstead ]]; then
    binary=$(realpath "$own_folder/../../bin")/ctl packaged=yes
fi
readonly own_folder binary packaged
# `ctl host add` leaves a copy of this script here. A package that is installed later takes precedence.
readonly uploads=/usr/local/share/roadstead
if [ "$own_folder" = $uploads ] && [ -x /usr/lib/roadstead/provision.sh ]; then
    exec /usr/lib/roadstead/provision.sh "$@"
fi
readonly settings=/etc/roadstead
readonly data=/var/lib/roadstead
readonly logs=/var/log/roadstead
readonly socket=$data/server/server.sock
# This marker exists from the creation of a control plane until its default cluster has been created.
readonly needs_cluster=$data/needs-default-cluster
readonly units=/etc/systemd/system
readonly policy=/usr/sbin/policy-rc.d
readonly own_units=$own_folder/units

changes=0
say() { printf 'provision: %s\n' "$*"; }
changed() {
    changes=$((changes + 1))
    say "$*"
}
fail() {
    printf 'provision: error: %s\n' "$*" >&2
    exit 1
}
wrong() {
    printf 'provision: error: %s\n' "$*" >&2
    echo "provision: see provision.sh --help" >&2
    exit 64
}

# ---- arguments -----------------------------------------------------------------------------------------------------

new_binary='' address='' first='' account='' server='' servers='' cluster='' timeout_seconds=120 remove='' with_volumes=''
declare -A token=() asked=()

read_arguments() {
    local option
    while [ $# -gt 0 ]; do
        option=$1
        shift
        case $option in
            -h | --help)
                usage
                exit 0
                ;;
            --first) first=yes ;;
            --remove) remove=yes ;;
            --with-volumes) with_volumes=--with-volumes ;;
            --binary | --address | --account | --join | --servers | --cluster | --token | --timeout | --patience)
                [ $# -gt 0 ] || wrong "$option needs a value"
                take "$option" "$1"
                shift
                ;;
            server | agent | lb) asked[$option]=yes ;;
            *) wrong "unknown option or role: $option" ;;
        esac
    done
}

take() {
    case $1 in
        --binary) new_binary=$2 ;;
        --address) address=$2 ;;
        --join) server=$2 ;;
        --servers) servers=$2 ;;
        --account)
            [[ $2 =~ ^[0-9]{12}$ ]] || wrong "--account: the ID must have twelve digits"
            account=$2
            ;;
        --cluster)
            [[ $2 =~ ^[A-Za-z0-9_-]{1,255}$ ]] || wrong "--cluster: the name must be 1 to 255 letters, digits, hyphens or underscores"
            cluster=$2
            ;;
        --timeout | --patience) # `ctl host add` of 0.5.0 passes --patience
            [[ $2 =~ ^[1-9][0-9]*$ ]] || wrong "$1: expected a positive number of seconds, got $2"
            timeout_seconds=$2
            ;;
        --token)
            [[ $2 =~ ^(server|agent|lb)=(.+)$ ]] ||
                wrong "--token: expected ROLE=FILE; the token itself does not belong on a command line, where other users can read it"
            token[${BASH_REMATCH[1]}]=${BASH_REMATCH[2]}
            ;;
    esac
}

# Validate as much as possible here, before changing anything.
check_arguments() {
    local role
    [ ${#asked[@]} -gt 0 ] || wrong "specify at least one role: server, agent, lb"
    [ "$(id -u)" = 0 ] || fail "only root can install units; run it with sudo"
    [ -d /run/systemd/system ] || fail "systemd is required, but is not running on this host"
    if [ -n "$remove" ]; then
        [ -z "$new_binary$address$first$account$server$servers$cluster${token[*]-}" ] || wrong "--remove cannot be combined with installation options"
        return
    fi
    [ -z "$with_volumes" ] || wrong "--with-volumes requires --remove agent"
    [ -z "$first" ] || [ -z "$server" ] || wrong "use either --first to create a control plane or --join to join an existing one"
    [ -z "$first" ] || [ -n "${asked[server]-}" ] || wrong "--first requires the server role"
    if [ -n "$new_binary" ] && [ -n "$packaged" ]; then
        wrong "--binary: $binary belongs to a package; upgrade that, then run this without --binary"
    elif [ -n "$new_binary" ]; then
        [ -f "$new_binary" ] || wrong "--binary: file not found: $new_binary"
    elif [ ! -x "$binary" ]; then
        wrong "$binary is not installed: pass --binary with the ctl to install"
    fi
    for role in "${!token[@]}"; do
        [ -n "${asked[$role]-}" ] || wrong "--token: got a token for $role, but that role was not requested"
        [ "${token[$role]}" = - ] || [ -r "${token[$role]}" ] || wrong "--token: cannot read ${token[$role]}"
    done
    local from_stdin=0
    for role in "${!token[@]}"; do
        [ "${token[$role]}" != - ] || from_stdin=$((from_stdin + 1))
    done
    [ $from_stdin -le 1 ] || wrong "--token: only one token can be read from standard input; put the others in files"
    [ -z "${asked[agent]-}" ] || [ -n "$address" ] || [ -e $settings/agent.toml ] ||
        wrong "a new agent needs --address, where other hosts reach this one"
    for role in "${!asked[@]}"; do
        ! has_joined "$role" || continue
        [ "$role" != server ] || [ -n "$address" ] || wrong "a new server needs --address, where other hosts reach this one"
        check_way_in "$role"
    done
    [ -z "$first" ] || ! has_joined server || is_first ||
        wrong "--first: this host's server has already joined another control plane; see $data/server/joined.toml"
    check_address
    check_cluster
    check_account
}

check_account() {
    local file=$settings/controlplane.toml current
    [ -n "$account" ] || return 0
    [ -n "$first" ] || is_first 2>/dev/null || wrong "--account applies only to the first server"
    [ -e $file ] || return 0
    current=$(sed -n 's/^account *= *"\([^"]*\)".*/\1/p' $file)
    [ "${current:-000000000000}" = "$account" ] ||
        wrong "--account: this control plane has the account ${current:-000000000000}, which cannot be changed"
}

check_cluster() {
    local file=$settings/agent.toml current
    [ -n "$cluster" ] || return 0
    [ -n "${asked[agent]-}" ] || wrong "--cluster applies only to the role agent"
    [ -e $file ] || return 0
    current=$(sed -n 's/^cluster *= *"\([^"]*\)".*/\1/p' $file)
    [ "${current:-default}" = "$cluster" ] ||
        wrong "--cluster: $file selects the cluster ${current:-default}; remove the agent first, or omit --cluster"
}

# A new role needs a server's address and a token, unless it is the first server or shares a host with a server.
check_way_in() {
    case $1 in
        server)
            [ -n "$first" ] || [ -n "$server" ] || wrong "a new server needs --first, or --join with a --token server=FILE"
            [ -n "$first" ] || [ -n "${token[server]-}" ] ||
                wrong "a new server needs a token: run \`ctl token create --role server\` on an existing server"
            ;;
        *)
            [ -z "${asked[server]-}" ] || return 0
            ! has_joined server || return 0
            [ -n "$server" ] || wrong "a new $1 needs --join with the address of an existing server"
            [ -n "${token[$1]-}" ] ||
                wrong "a new $1 needs a token: run \`ctl token create --role $(certified "$1")\` on an existing server"
            ;;
    esac
}

# The agent's settings and the server's membership store the address. Reject a different --address, which would have no effect.
check_address() {
    local file=$settings/agent.toml
    if [ -n "$address" ] && [ -n "${asked[agent]-}" ] && ! [[ $(agent_address) =~ ^[0-9.]+$|: ]]; then
        wrong "--address: an agent needs an IP address, got $(agent_address)"
    fi
    if [ -n "$address" ] && [ -n "${asked[agent]-}" ] && [ -e $file ] &&
        ! grep -qxF "address = \"$(agent_address)\"" $file; then
        wrong "--address: $file sets an address other than $(agent_address); edit the file, or omit --address"
    fi
}

# ---- names ---------------------------------------------------------------------------------------------------------

# The role's subcommand of `ctl`.
part_of() { if [ "$1" = server ]; then echo controlplane; else echo "$1"; fi; }
unit_of() { echo "roadstead-$(part_of "$1")"; }
# The role's name in a certificate.
certified() { if [ "$1" = lb ]; then echo load-balancer; else echo "$1"; fi; }
# The agent runs as root, because it creates namespaces and mounts.
user_of() { if [ "$1" = agent ]; then echo root; else echo "roadstead-$1"; fi; }

has_joined() { [ -e "$data/$1/joined.toml" ]; }
is_first() { grep -qx 'first = true' $data/server/joined.toml; }
main_pid() { systemctl show --property MainPID --value "$(unit_of "$1")"; }
is_running() { systemctl is-active --quiet "$(unit_of "$1")"; }
# Checks whether a role runs the installed binary. A process keeps the inode of a replaced file, so this compares inodes.
# A binary from `ctl upgrade` also counts as current, until a different binary is installed.
is_current() {
    [ "/proc/$(main_pid "$1")/exe" -ef "$binary" ] ||
        { [[ $(readlink "/proc/$(main_pid "$1")/exe") == "$data/$1"/program/* ]] &&
            [ "$(stat --format '%s %Y' "$binary")" = "$(<"$data/$1/program/installed")" ]; }
}
# Checks whether the process handles SIGUSR2, which starts a handover. The signal would kill a process that does not.
hands_over() {
    local caught
    caught=$(sed -n 's/^SigCgt:[[:space:]]*//p' "/proc/$(main_pid "$1")/status" 2>/dev/null)
    [ -n "$caught" ] && (((0x$caught >> 11) & 1))
}
# Runs a command as a role's user, in a working directory that the user can access.
as_user() {
    local user=$1
    shift
    (cd / && exec setpriv --reuid "$user" --regid "$user" --clear-groups --inh-caps=-all -- "$@")
}
# Runs `ctl` against this host's server with full access, ignoring root's context and environment.
operator() {
    env --unset ROADSTEAD_CLUSTER --unset ROADSTEAD_CONTEXT ROADSTEAD_ENDPOINT="unix:$socket" timeout 20 "$binary" "$@"
}

# ---- packages ------------------------------------------------------------------------------------------------------

has_trust_store() { [ -s /etc/ssl/certs/ca-certificates.crt ] || [ -s /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem ]; }

# Fedora and Amazon Linux have containerd. RHEL and its rebuilds need containerd.io from Docker's repository, which provides both
# containerd and runc.
install_with_dnf() {
    dnf --quiet --assumeyes --setopt=install_weak_deps=False install "$@" >/dev/null ||
        fail "dnf cannot install $*: enable a repository that has them (on RHEL, Docker's has containerd), then run this again"
}

# No package may start a service: the agent starts its own containerd.
install_with_apt() (
    local apt=(apt-get -qq -o DPkg::Lock::Timeout=120)
    export DEBIAN_FRONTEND=noninteractive
    if [ ! -e $policy ]; then
        trap 'rm -f $policy' EXIT
        printf '#!/bin/sh\nexit 101\n' >$policy
        chmod 0755 $policy
    fi
    { "${apt[@]}" update && "${apt[@]}" install --yes --no-install-recommends "$@" >/dev/null; } ||
        fail "apt cannot install $*: check this host's package sources, then run this again"
)

# install_optional PACKAGE CONSEQUENCE: a host may have no access to package sources, so a failure is only a warning.
install_optional() {
    local installer=install_with_apt
    command -v apt-get dnf >/dev/null || return 0
    command -v apt-get >/dev/null || installer=install_with_dnf
    say "installing $1"
    if ($installer "$1") 2>/dev/null; then
        changed "installed $1"
    else
        say "warning: cannot install $1; $2"
    fi
}

install_optional_packages() {
    has_trust_store || install_optional ca-certificates "this host needs that package to use public registries and other HTTPS services"
    [ -n "${asked[agent]-}" ] && [ -e /sys/fs/cgroup/cgroup.controllers ] && ! command -v crun >/dev/null || return 0
    # The agent does not use the older crun of Debian 12 and Ubuntu 24.04.
    if command -v apt-get >/dev/null; then
        dpkg --compare-versions "$(LC_ALL=C apt-cache policy crun | sed -n 's/^ *Candidate: \([0-9]\)/\1/p')" ge 1.21 || return 0
    fi
    install_optional crun "containers will start more slowly, with runc"
}

install_packages() {
    local missing=() command
    local -A package=([containerd]=containerd [runc]=runc [nft]=nftables)
    for command in containerd runc nft; do
        [ -z "${asked[agent]-}" ] || command -v $command >/dev/null || missing+=("${package[$command]}")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    say "installing ${missing[*]}"
    if command -v apt-get >/dev/null; then
        install_with_apt "${missing[@]}"
    elif command -v dnf >/dev/null; then
        install_with_dnf "${missing[@]}"
    else
        fail "neither apt-get nor dnf was found: install ${missing[*]}, then run this again"
    fi
    for command in containerd nft; do
        [[ " ${missing[*]} " != *" ${package[$command]} "* ]] ||
            systemctl --quiet disable --now "${package[$command]}.service" 2>/dev/null || true
    done
    for command in containerd runc nft; do
        [ -z "${asked[agent]-}" ] || command -v $command >/dev/null ||
            fail "${package[$command]} is installed and $command is still missing: install $command, then run this again"
    done
    changed "installed ${missing[*]}"
    command -v unpigz >/dev/null || install_optional pigz "containerd will unpack images more slowly"
}

# ---- files ---------------------------------------------------------------------------------------------------------

# put FILE MODE: atomically replaces FILE with standard input. Returns 1 if the content was already the same.
put() {
    local file=$1 mode=$2 new
    new=$(mktemp "$file.XXXXXX")
    cat >"$new"
    chmod "$mode" "$new"
    if [ -e "$file" ] && cmp -s "$new" "$file"; then
        rm "$new"
        return 1
    fi
    mv -f "$new" "$file"
    ! command -v restorecon >/dev/null || restorecon "$file" 9>&-
}

install_binary() {
    [ -n "$new_binary" ] || return 0
    if [ -e "$binary" ] && cmp -s "$new_binary" "$binary"; then
        return 0
    fi
    local new=$binary.new
    install -D --mode 0755 "$new_binary" "$new"
    local version
    version=$($new --version) || {
        rm -f "$new"
        fail "$new_binary does not run on this host; was it built for another architecture?"
    }
    sync "$new"
    # Rename, so that a process that starts meanwhile, such as a container's log writer, gets a complete binary.
    mv -f "$new" "$binary"
    ! command -v restorecon >/dev/null || restorecon "$binary" 9>&-
    changed "installed $version as $binary"
}

make_user() {
    local user
    user=$(user_of "$1")
    ! getent passwd "$user" >/dev/null || return 0
    useradd --system --user-group --no-create-home --home-dir "$data/$1" --shell /usr/sbin/nologin \
        --comment "Roadstead $1" "$user"
    changed "created user $user"
}

make_directories() {
    local role=$1 user
    user=$(user_of "$role")
    install -d --mode 0755 $settings $data
    [ -d "$data/$role" ] || {
        install -d --mode 0700 --owner "$user" --group "$user" "$data/$role"
        changed "created $data/$role, accessible only to $user"
    }

    # `ctl restore` creates the directory as root.
    if [ "$user" != root ] && [ "$(stat --dereference --format %u "$data/$role")" = 0 ]; then
        chown --recursive "$user:$user" "$data/$role/"
        changed "gave $data/$role to $user"
    fi
}

# Prints the digest of the binary that `ctl upgrade` has given a role, if any.
kept_digest() {
    local file=$data/$1/program/choice.toml
    [ ! -e "$file" ] || sed -n 's/^kept = "\([0-9a-f]*\)"$/\1/p' "$file"
}

# `ctl upgrade` does not replace the installed binary, so a new role copies the agent's upgraded one, which only root can write.
inherit_upgrade() {
    local role=$1 digest from=$data/agent/program to=$data/$1/program
    [ ! -e "$to" ] && [ -e "$from/installed" ] && ! systemctl is-active --quiet "$(unit_of "$role")" || return 0
    digest=$(kept_digest agent)
    # A binary that was installed after the upgrade takes over again.
    [ -n "$digest" ] && [ "$(stat --dereference --format '%s %Y' "$binary")" = "$(cat "$from/installed")" ] || return 0

    # shellcheck disable=SC2016 # The inner shell expands them.
    tar --directory "$from" --create installed "$digest" | as_user "$(user_of "$role")" sh -ec '
        mkdir -p "$1.new"
        tar --directory "$1.new" --extract
        echo "kept = \"$2\"" >"$1.new/choice.toml"
        sync --file-system "$1.new"
        mv "$1.new" "$1"' sh "$to" "$digest"
    changed "$role runs the agent's upgraded binary"
}

# Each settings file is written once. Later runs keep the operator's changes.
write_settings() {
    local role=$1 part file reach
    part=$(part_of "$role")
    file=$settings/$part.toml
    [ ! -e "$file" ] || return 0
    {
        echo "# Settings of \`ctl $part\`: the keys are its flags, with _ for -; \`ctl $part --help\` lists them."
        if [ "$role" = lb ]; then
            echo "# Take effect, without a request lost, with: systemctl reload $(unit_of "$role")"
        else
            echo "# Take effect with: systemctl restart $(unit_of "$role")"
        fi
        [ "$role" != agent ] || printf '\n# Where others reach the ports of tasks.\naddress = "%s"\n' "$(agent_address)"
        [ "$role" != agent ] || [ -z "$cluster" ] || printf '\ncluster = "%s"\n' "$cluster"
        [ "$role" != lb ] || printf '\n# Listeners accept IPv4 and IPv6 clients. For IPv4 only, use "0.0.0.0".\nbind = "::"\n'
        # Users of a cluster with several hosts push images from their own machines.
        [ -n "$servers" ] && reach=0.0.0.0 || reach=127.0.0.1
        [ "$role" != server ] || printf '\n# The registry, the console and the AWS API. Other machines need HTTPS and credentials.\naws_bind = "%s:7480"\n' "$reach"
        [ "$role" != server ] || [ -z "$account" ] || printf '\naccount = "%s"\n' "$account"
        [ "$role" = server ] || [ -z "$servers" ] || printf '\nendpoints = [%s]\n' "$(endpoints)"
    } | put "$file" 0644
    # A host driver's URL can contain a password.
    if [ "$role" = server ]; then
        chgrp "$(user_of server)" "$file"
        chmod 0640 "$file"
    fi
    changed "wrote $file"
}

# Debian's SELinux policy moves a containerd that a service starts into Docker's domain, which cannot access the agent's files.
policy_confines_containerd() { [[ $(stat --dereference --format %C "$(command -v containerd)" 2>/dev/null) == *:dockerd_exec_t:* ]]; }

unit_settings() { [ ! -e "$1" ] || sed '/^#/d' "$1"; }

reload=''
install_unit() {
    local role=$1 unit old_settings edits=(-e "s|/usr/local/bin/ctl|$binary|") note=''
    unit=$(unit_of "$role").service
    [ -r "$own_units/$unit" ] || fail "$own_units/$unit is missing: the units/ directory must be next to provision.sh"
    if [ "$role" = agent ] && policy_confines_containerd; then
        edits+=(-e '/^ExecStart=/a SELinuxContext=system_u:system_r:unconfined_t:s0')
        note=", which runs the agent, its containerd and containers in the SELinux domain unconfined_t"
    fi
    old_settings=$(unit_settings "$units/$unit")
    if sed "${edits[@]}" "$own_units/$unit" | put "$units/$unit" 0644; then
        reload=yes
        # New comments need no restart, which would close the load balancer's long-lived connections.
        [ "$(unit_settings "$units/$unit")" = "$old_settings" ] || renewed[$role]=yes
        changed "wrote $units/$unit$note"
    fi
}

# On a host with a server, point root's context at that server, so that `ctl` needs no flags.
write_context() {
    local file=/root/.config/roadstead/context.toml
    [ ! -e $file ] || return 0
    ROADSTEAD_CONTEXT=$file $binary --endpoint "unix:$socket" context set >/dev/null
    changed "wrote $file: root's ctl now connects to this host's server"
}

# ---- joining -------------------------------------------------------------------------------------------------------

join_control_plane() {
    local role=$1 command kept
    has_joined "$role" && return
    # An interrupted join can leave a certificate for a server that has never run.
    [ "$role" != server ] || [ -e $data/server/log.redb ] || rm -rf $data/server/tls
    if [ "$role" = server ] && [ -n "$first" ]; then
        touch $needs_cluster
        as_user "$(user_of server)" "$binary" server init --address "$address" --data-dir $data/server
        changed "initialized a new control plane on this host"
        return
    fi
    command=("$binary" "${role/lb/load-balancer}" join --data-dir "$data/$role")
    # The control plane rejects a server that is older than itself.
    kept=$(kept_digest "$role")
    [ -z "$kept" ] || command[0]=$data/$role/program/$kept/ctl
    [ "$role" != server ] || command+=(--address "$address")
    if [ -n "${token[$role]-}" ]; then
        command+=(--server "https://$(with_port "$server")")
        say "$role: joining through $server"
        # Root opens the file, because the role's user may not be able to read it.
        if [ "${token[$role]}" = - ]; then
            as_user "$(user_of "$role")" "${command[@]}"
        else
            as_user "$(user_of "$role")" "${command[@]}" <"${token[$role]}"
        fi
    else
        command+=(--server "$(own_endpoint)")
        say "$role: joining through this host's server"
        local scope=()
        [ "$role" != agent ] || [ -z "$cluster" ] || scope=(--cluster "$cluster")
        operator token create --role "$(certified "$role")" --valid 5m "${scope[@]}" |
            as_user "$(user_of "$role")" "${command[@]}"
    fi
    changed "$role has joined"
}

# The address without its port. Only a server's address has a port.
agent_address() { if [[ $address =~ ^([^:]+):[0-9]+$ ]]; then echo "${BASH_REMATCH[1]}"; else echo "$address"; fi; }
endpoints() {
    local one list='' all
    IFS=, read -r -a all <<<"$servers"
    for one in "${all[@]}"; do
        list+="${list:+, }\"https://$(with_port "$one")\""
    done
    echo "$list"
}
with_port() { if [[ $1 =~ :[0-9]+$ ]]; then echo "$1"; else echo "$1:7443"; fi; }
own_endpoint() { sed -n 's/^endpoint = "\(.*\)"$/\1/p' $data/server/joined.toml; }

# ---- health --------------------------------------------------------------------------------------------------------

# Checks that a role runs the current binary, and has become ready since its process started.
is_well() {
    is_running "$1" && is_current "$1" || return 1
    case $1 in
        # A successful read shows that the server has a quorum and has applied the log. It is then safe to restart the next server.
        server)
            operator status --output json 2>/dev/null | is_voter "$(own_endpoint)" &&
                operator cluster list >/dev/null 2>&1
            ;;
        agent) has_said agent 'first set of tasks' ;;
        # The load balancer can serve a stored routing table immediately, or on its predecessor's listeners. The "received"
        # line shows that it also reaches the control plane.
        lb)
            has_said lb 'routing table received' &&
                { has_said lb 'routing table in force' || has_said lb 'serving the last known good routing table'; }
            ;;
    esac
}

# has_said ROLE TEXT: searches the journal of the role's current process, which for a load balancer may be a successor. It also
# succeeds if the journal no longer goes back to the unit's start, because the role has then been running for a long time.
has_said() {
    local unit invocation journal
    unit=$(unit_of "$1")
    invocation=$(systemctl show --property InvocationID --value "$unit")
    journal=(journalctl --quiet --boot --output cat)
    "${journal[@]}" "_SYSTEMD_INVOCATION_ID=$invocation" "_PID=$(main_pid "$1")" 2>/dev/null | grep -F -- "$2" >/dev/null ||
        [ -z "$("${journal[@]}" "INVOCATION_ID=$invocation" "UNIT=$unit.service" --lines 1 2>/dev/null)" ]
}

# is_voter ENDPOINT: reads the JSON of `ctl status` from standard input, with one key on each line.
is_voter() {
    awk -v mine="\"endpoint\": \"$1\"" '
        /{/ { here = voter = 0 }
        index($0, mine) { here = 1 }
        /"voter": true/ { voter = 1 }
        /}/ { member = member || here && voter }
        END { exit !member }'
}

restarts_of() { systemctl show --property NRestarts --value "$1"; }

# systemd restarts a role indefinitely, so a unit that cannot start (with a damaged data directory, for example) is never marked
# as failed. Count its restarts too.
await_well() {
    local role=$1 started=$SECONDS reported=$SECONDS unit restarts problem=''
    unit=$(unit_of "$role")
    restarts=$(restarts_of "$unit")
    until is_well "$role"; do
        if systemctl is-failed --quiet "$unit" || (($(restarts_of "$unit") + 0 >= restarts + 3)); then
            problem="$role keeps exiting"
        elif ((SECONDS - started >= timeout_seconds)); then
            problem="$role is not healthy after $timeout_seconds s"
        elif ((SECONDS - reported >= 15)); then
            reported=$SECONDS
            say "$role: still waiting after $((SECONDS - started)) s: $(journalctl --quiet --unit "$unit" --boot --lines 1 --output cat 2>/dev/null | cut -c -200)"
        fi
        if [ -n "$problem" ]; then
            echo "provision: error: $problem; the end of its journal:" >&2
            journalctl --quiet --unit "$unit" --boot --lines 15 --no-pager >&2 || true
            echo "provision: see journalctl --unit $unit, then run this again" >&2
            exit 69
        fi
        sleep 0.2
    done
}

declare -A renewed=()
bring_up() {
    local role=$1 unit why='' order=restart
    unit=$(unit_of "$role")
    systemctl is-enabled --quiet "$unit" 2>/dev/null || {
        systemctl --quiet enable "$unit"
        changed "enabled $unit at boot"
    }
    if ! is_running "$role"; then
        why="starting"
    elif [ -n "${renewed[$role]-}" ]; then
        why="restarting because its unit changed"
    elif ! is_current "$role" && [ "$role" = lb ] && hands_over lb; then
        why="handing over because the binary changed"
        order=reload
    elif ! is_current "$role"; then
        why="restarting because the binary changed"
    fi
    if [ -n "$why" ]; then
        say "$role: $why"
        systemctl reset-failed "$unit" 2>/dev/null || true
        systemctl $order "$unit" || true # The health check below reports a failure.
    fi
    await_well "$role"
    [ -z "$why" ] || changed "$role is healthy"
}

# Creates the cluster that agents join by default. Only the run that creates the control plane does so, because an operator may
# have deleted the cluster since.
make_default_cluster() {
    operator cluster create default >/dev/null
    rm $needs_cluster
    changed "created cluster default"
}

# ---- removal -------------------------------------------------------------------------------------------------------

remove_role() {
    local role=$1 unit user
    unit=$(unit_of "$role")
    user=$(user_of "$role")
    if systemctl cat "$unit" >/dev/null 2>&1; then
        say "$role: stopping"
        systemctl --quiet disable --now "$unit"
        changed "$unit is stopped"
    fi
    if [ "$role" = agent ] && [ -e $data/agent/agent.toml ]; then
        say "agent: stopping its containers and its containerd"
        # If the agent has volumes, this fails and deletes nothing, unless the operator has allowed deleting them.
        $binary agent delete --data-dir $data/agent $with_volumes
    fi
    if [ -e "$data/$role" ]; then
        rm -rf "${data:?}/$role"
        changed "deleted $data/$role"
    fi
    [ "$role" != server ] || rm -f $needs_cluster
    # Only the load balancer's unit creates this directory.
    if [ "$role" = lb ] && [ -e $logs ]; then
        rm -rf $logs
        changed "deleted $logs"
    fi
    rm -f "$units/$unit.service" "$settings/$(part_of "$role").toml"
    systemctl daemon-reload
    if [ "$user" != root ] && getent passwd "$user" >/dev/null; then
        userdel "$user"
        changed "deleted user $user"
    fi
}

# A `ctl` that was installed before the package would come first in PATH, and would never be upgraded.
remove_old_binary() {
    local old=/usr/local/bin/ctl
    if [ -n "$packaged" ] && [ "$binary" != $old ] && [ -e $old ] && ! grep -qs $old $units/roadstead-*.service; then
        rm -f $old
        changed "deleted $old: the package provides $binary"
    fi
}

remove_rest() {
    local role
    remove_old_binary
    for role in server agent lb; do
        [ ! -e "$units/$(unit_of $role).service" ] || return 0
    done
    [ ! -d $uploads ] || rm -rf $uploads /usr/local/sbin/roadstead-provision
    rmdir --ignore-fail-on-non-empty $settings $data 2>/dev/null || true
    [ ! -e "$binary" ] || [ -n "$packaged" ] || {
        rm -f "$binary"
        changed "deleted $binary: no role needs it"
    }
}

# ---- main ----------------------------------------------------------------------------------------------------------

provision() {
    local role
    # Standard input may hold a token, which a package manager would consume.
    install_packages </dev/null
    install_optional_packages </dev/null
    install_binary
    for role in server agent lb; do
        [ -n "${asked[$role]-}" ] || continue
        make_user "$role"
        make_directories "$role"
        inherit_upgrade "$role"
        write_settings "$role"
        install_unit "$role"
    done
    [ -z "$reload" ] || systemctl daemon-reload
    for role in server agent lb; do
        [ -n "${asked[$role]-}" ] || continue
        join_control_plane "$role"
        bring_up "$role"
        if [ "$role" = server ]; then
            write_context
            [ ! -e $needs_cluster ] || make_default_cluster
        fi
    done
    remove_old_binary
    if [ $changes = 0 ]; then
        say "nothing to do: ${!asked[*]} healthy, running $($binary --version)"
    else
        say "done: ${!asked[*]} healthy, running $($binary --version)"
    fi
}

read_arguments "$@"
check_arguments
# A run whose SSH connection broke may still be working.
exec 9>/run/provision-roadstead.lock
flock --wait 600 9 || fail "another run of this script has not finished; wait for it, then run this again"
if [ -n "$remove" ]; then
    for role in lb agent server; do
        [ -z "${asked[$role]-}" ] || remove_role $role
    done
    remove_rest
    [ $changes -gt 0 ] || say "nothing to do: ${!asked[*]} not installed"
else
    provision
fi
