#!/bin/busybox sh
# Prints what a container can observe about itself. The output must not depend on the container's ID.
# shellcheck shell=sh disable=SC2010 # the listed names are plain
PATH=$PATH:/bin
echo "id $(id -u) $(id -g) groups $(id -G | tr ' ' '\n' | sort -nu | xargs)"
echo "directory $(pwd) $(stat -c '%a %u:%g' .) umask $(umask) arguments $*"
tr '\0' '\n' </proc/$$/environ | grep -Ev '^(HOSTNAME|ECS_|AWS_)' | sort | sed 's/^/env /'
grep -E '^(Cap(Inh|Prm|Eff|Bnd|Amb)|NoNewPrivs|Seccomp):' /proc/$$/status
for name in net/ipv4/ip_unprivileged_port_start net/ipv4/ping_group_range net/core/somaxconn; do
    echo "$name $(cat /proc/sys/$name)"
done
# Each mount point with the options that restrict it. Only recent versions of Docker mask /proc/interrupts, as Roadstead does.
# crun also makes the /dev/null on a masked file read-only.
awk '$4 == "/null" { $6 = "masked" }
    $5 !~ "^/sys/fs/cgroup|^/proc/interrupts" { gsub(/,(rel|strict|no)atime/, "", $6); print "mount", $5, $6 }' /proc/$$/mountinfo | sort -u
echo "devices $(ls /dev | grep -Ex 'null|zero|full|u?random|tty|ptmx|fd|std.*|shm|mqueue|kmsg|mem|fuse' | xargs)"
echo "shm $(df -k /dev/shm | awk 'NR == 2 { print $2 }')"
for path in /data /data/seed /declared /declared/seed /scratch; do
    [ ! -e $path ] || stat -c 'file %n %a %u:%g' $path
done
for path in / /data /declared /scratch; do
    touch $path/new 2>/dev/null && echo "writable $path"
done
unshare -U true 2>/dev/null && echo "can create a user namespace"
echo end
