#!/usr/bin/busybox sh
# Process 1 of the guest. The kernel's command line sets ADDRESS.
# shellcheck shell=dash
set -e
export PATH=/usr/sbin:/usr/bin
/usr/bin/busybox mount -t proc proc /proc
/usr/bin/busybox --install -s /usr/bin
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tracefs tracefs /sys/kernel/tracing
mount -t tmpfs run /run
mount -t devtmpfs dev /dev
ln -s /proc/self/fd/0 /dev/stdin
mkdir -p /dev/pts /etc/dropbear /run/rpcbind /srv/export /srv/squashed
mount -t devpts devpts /dev/pts
# Mounts propagate, as under systemd.
mount --make-rshared /
ln -s /proc/mounts /etc/mtab
printf '%s\n' root::0:0::/root:/bin/sh _rpc:x:100:100::/:/bin/false >/etc/passwd
printf '127.0.0.1 localhost guest\n%s nas\n' "$ADDRESS" >/etc/hosts
# Under emulation, loading the firewall modules on demand takes longer than the agent waits for nft.
/usr/sbin/modprobe --all virtio_net nfsd nfsv4 overlay bridge veth vxlan nft_chain_nat nft_ct nft_fib_inet nft_masq nft_nat nft_reject_ipv4 tcp_diag udp_diag
hostname guest
ip link set lo up
ip address add "$ADDRESS/24" dev eth0
ip link set eth0 up

cat >/etc/nfs.conf <<'CONFIG'
[nfsd]
vers3 = n
grace-time = 10
lease-time = 10
CONFIG
cat >/etc/exports <<'EXPORTS'
/srv/export nas(rw,no_subtree_check,no_root_squash)
/srv/squashed nas(rw,no_subtree_check)
EXPORTS
mount -t nfsd nfsd /proc/fs/nfsd
touch /var/lib/nfs/etab
exportfs -r
# mount.nfs needs these two when it falls back to version 3.
rpcbind
rpc.statd --no-notify
rpc.mountd
rpc.nfsd 4

dropbear -R -F -E -s &
wait
