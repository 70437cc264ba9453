# shellcheck shell=bash
# The steps that `ctl cluster bootstrap` and `ctl host add` run on a host, as root. provision.sh does the installation.
#
# `ctl` sends this file to `bash -s`, followed by a call of one function, followed by that function's standard input. The shell's
# arguments are the words of SSH_CONNECTION.
set -euo pipefail
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
unset "${!ROADSTEAD_@}"
umask 022
cd /

readonly ssh_address=${3-}
readonly data=/var/lib/roadstead
readonly uploads=/usr/local/share/roadstead
ctl=/usr/local/bin/ctl installer=$uploads/provision.sh packaged=''
for prefix in /usr/local /usr; do
    if [ -x $prefix/lib/roadstead/provision.sh ]; then
        ctl=$prefix/bin/ctl installer=$prefix/lib/roadstead/provision.sh packaged=yes
    fi
done

# The prefix separates results from the output of the user's shell profile.
report() { printf '\nroadstead: %s %s\n' "$1" "${2-}"; }
report_lines() { while read -r line; do report "$1" "$line"; done; }
has() { command -v "$1" >/dev/null; }
setting() { [ ! -e "$1" ] || sed -n "s/^$2 *= *\"\\([^\"]*\\)\".*/\\1/p" "$1"; }
free_kib() { df --output=avail --block-size=1K "$1" | tail -n 1 | tr -d ' '; }
operator() { timeout 60 "$ctl" --endpoint "unix:$data/server/server.sock" "$@"; }

# listeners PROTOCOL STATE
listeners() {
    local file address state
    for file in "/proc/net/$1" "/proc/net/${1}6"; do
        [ -e "$file" ] || continue
        { grep " $2 " "$file" || true; } | while read -r _ address _ state _; do
            [ "$state" != "$2" ] || report port "$((16#${address##*:}))/$1"
        done
    done
}

# Changes nothing.
inspect() {
    local command role
    report time "$(date +%s)"
    report architecture "$(uname -m)"
    report kernel "$(uname -r)"
    report ssh-address "$ssh_address"
    [ ! -d /run/systemd/system ] || report systemd
    for command in awk cmp flock ip setpriv sha256sum useradd; do
        has $command || report missing $command
    done
    for command in containerd runc nft; do
        has $command || has apt-get || has dnf || report missing-for-agent $command
    done
    ! has ip || ip -4 -oneline address show scope global | sed 's/.* inet \([0-9.]*\).*/\1/' | report_lines address
    report data-free "$(if [ -d $data ]; then free_kib $data; else free_kib /var/lib; fi)"
    report binary-free "$(free_kib /usr/local)"
    listeners tcp 0A
    listeners udp 07
    [ -z "$packaged" ] || report packaged
    [ ! -x "$installer" ] || report installer
    if [ -e "$ctl" ]; then
        # Another product's `ctl` is neither run nor replaced.
        if grep -qF ROADSTEAD_ENDPOINT "$ctl"; then
            report version "$("$ctl" --version | cut -d ' ' -f 2)"
        else
            report foreign-binary "$ctl"
        fi
    fi
    for role in server agent lb; do
        [ -e $data/$role/joined.toml ] || continue
        report joined "$role $(tr -d '\n' 2>/dev/null <$data/$role/tls/authority.pem || true)"
    done
    setting /etc/roadstead/agent.toml address | report_lines agent-address
    setting $data/server/joined.toml endpoint | report_lines server-endpoint
    if [ -e $data/server/joined.toml ]; then
        { operator status --output json 2>/dev/null | grep '"endpoint":' || cat $data/server/joined.toml; } |
            grep -o 'https://[^"]*' | report_lines member
    fi
}

# probe HOST PORT [HOST PORT]...: reports `open`, `closed` or `blocked` for each. Changes nothing.
probe() {
    local error
    while [ $# -gt 0 ]; do
        # shellcheck disable=SC2016 # the inner shell expands them
        if error=$(timeout 5 bash -c ': <>"/dev/tcp/$1/$2"' bash "$1" "$2" 2>&1); then
            report probe open
        elif [[ $error == *"Connection refused"* ]]; then
            report probe closed
        else
            report probe blocked
        fi
        shift 2
    done
}

# receive NAME SIZE SHA256 [NAME SIZE SHA256]...: stores the files that follow each other on standard input.
receive() {
    mkdir -p $uploads/units /usr/local/sbin
    trap 'rm -f $uploads/partial' EXIT
    while [ $# -gt 0 ]; do
        head --bytes "$2" >$uploads/partial
        if [ "$(sha256sum <$uploads/partial)" != "$3  -" ]; then
            echo "the upload of $1 is incomplete" >&2
            return 1
        fi
        [ "$1" != provision.sh ] || chmod 0755 $uploads/partial
        mv -f $uploads/partial "$uploads/$1"
        shift 3
    done
    ln -sf $uploads/provision.sh /usr/local/sbin/roadstead-provision
}

# The newline ends any output of the shell profile, which would hide the first line of progress.
provision() { echo && "$installer" "$@"; }

provision_with_upload() {
    trap 'rm -f $uploads/ctl' EXIT
    provision --binary $uploads/ctl "$@"
}

# create_token ROLE DURATION
create_token() {
    local token
    token=$(operator token create --role "$1" --valid "$2")
    report token "$token"
}

delete_token() { operator token delete -- "$1"; }
