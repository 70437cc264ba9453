#!/bin/bash
# Removes the demo, and checks that no process, mount or file remains.
#
#   demo-down.sh DIRECTORY     DIRECTORY contains ctl, unless ROADSTEAD_CTL is set
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 DIRECTORY" >&2; exit 2; }
ctl=${ROADSTEAD_CTL:-$1/ctl}
data=/var/lib/roadstead-dev
name=dev

[ "$(id -u)" = 0 ] || { echo "$0: containers need root: use sudo" >&2; exit 1; }
export PATH="$PATH:/usr/sbin:/sbin"
if [ -e $data/agent/agent.toml ]; then
    "$ctl" dev down
elif [ -e $data/demo ]; then
    rm -r $data # The demo was interrupted before `ctl dev` started.
fi

# The brackets stop grep from matching its own command line.
processes="${data/r/[r]}/|/run/[${name:0:1}]${name:1}-agent"
left=$(
    grep --files-with-matches --extended-regexp "$processes" /proc/[0-9]*/cmdline 2>/dev/null || true
    grep -E "$data|/run/$name-agent" /proc/self/mounts || true
    find $data /run/$name-agent /sys/class/net/${name}0 -maxdepth 0 2>/dev/null || true
    find /sys/fs/cgroup -maxdepth 2 -type d -name $name 2>/dev/null || true
    nft list tables | grep -E " $name-agent\$" || true
)
if [ -n "$left" ]; then
    printf 'left behind:\n%s\n' "$left" >&2
    exit 1
fi
echo "the demo was removed completely"
