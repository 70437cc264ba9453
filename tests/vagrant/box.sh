#!/bin/bash
# Makes the box of the test: a Debian with systemd and cgroup v2, and what an agent needs, so that nothing is downloaded later.
#
#   tests/vagrant/box.sh DIRECTORY SUITE apparmor|selinux
#
# DIRECTORY gets metadata.json, Vagrantfile, box.img, the kernel, the SSH key and the release's containerd.deb. SELinux starts in
# permissive mode.
set -euo pipefail

[ $# -eq 3 ] || { echo "usage: $0 DIRECTORY SUITE apparmor|selinux" >&2; exit 2; }
suite=$2 security=$3
own=$(realpath "$(dirname "$0")")
mkdir -p "$1"
cd "$1"
root=$(mktemp -d "$PWD/root.XXXXXX")
trap 'rm -rf --one-file-system "$root"' EXIT

packages=systemd,systemd-sysv,dbus,udev,libpam-systemd,linux-image-cloud-amd64,initramfs-tools,openssh-server,sudo
packages+=,containerd,runc,nftables,iproute2,procps,curl,e2fsprogs,wireguard-tools
# provision.sh would download it. The crun of Debian 12 is too old, so that box uses runc.
[ "$suite" = bookworm ] || packages+=,crun
if [ "$security" = selinux ]; then packages+=,selinux-policy-default,policycoreutils; else packages+=,apparmor; fi
# shellcheck disable=SC2016 # mmdebstrap expands it
mmdebstrap --quiet --variant=minbase --include="$packages" \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
    --aptopt='APT::Install-Recommends "false"' \
    --skip=essential/unlink --customize-hook='cp "$1"/var/cache/apt/archives/containerd_*.deb containerd.deb' \
    "$suite" "$root"
echo "$security" >security

rm -f key key.pub
ssh-keygen -q -t ed25519 -N '' -C vagrant -f key
chroot "$root" useradd --create-home --shell /bin/bash vagrant
install -d --mode 0700 "$root/home/vagrant/.ssh"
install --mode 0600 key.pub "$root/home/vagrant/.ssh/authorized_keys"
chroot "$root" chown --recursive vagrant:vagrant /home/vagrant
echo 'vagrant ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/vagrant"
# No name server answers in the test.
echo 'UseDNS no' >"$root/etc/ssh/sshd_config.d/vagrant.conf"

# An empty file: each machine gets an id of its own at its first boot.
: >"$root/etc/machine-id"
echo '/dev/vda / ext4 defaults 0 1' >"$root/etc/fstab"
# Each sudo looks for the machine's own name, and waits long where nobody answers.
echo roadstead >"$root/etc/hostname"
printf '127.0.0.1 localhost\n127.0.1.1 roadstead\n' >"$root/etc/hosts"
echo 'nameserver 192.168.121.1' >"$root/etc/resolv.conf" # libvirt's, on Vagrant's own network
mkdir -p "$root/var/log/journal"
# The first card is Vagrant's own; it writes the settings of the others itself.
cat >"$root/etc/systemd/network/10-vagrant.network" <<'TEXT'
[Match]
Name=eth0
[Network]
DHCP=ipv4
IPv6AcceptRA=no
LinkLocalAddressing=no
TEXT
chroot "$root" systemctl --quiet enable systemd-networkd ssh
# As provision.sh leaves them where it installs them.
chroot "$root" systemctl --quiet disable containerd nftables
[ "$security" != selinux ] || chroot "$root" setfiles -m -F /etc/selinux/default/contexts/files/file_contexts /

cp "$root"/boot/vmlinuz-* vmlinuz
cp "$root"/boot/initrd.img-* initrd.img
rm -f disk.img box.img
truncate --size 8G disk.img
mkfs.ext4 -q -F -L root -d "$root" disk.img
qemu-img convert -f raw -O qcow2 disk.img box.img
rm disk.img
echo '{"provider": "libvirt", "format": "qcow2", "virtual_size": 8}' >metadata.json
cp "$own/Vagrantfile" Vagrantfile
