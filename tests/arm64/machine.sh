# An emulated arm64 host for tests/arm64/run.sh. Its packages are only unpacked, so creating it runs no arm64 code.
# shellcheck shell=bash disable=SC2154 # run.sh sets the variables

# build_root DIRECTORY
build_root() {
    mkdir -p "$(dirname "$1")"
    rm -rf --one-file-system "$1.new"
    mmdebstrap --quiet --variant=extract --architectures=arm64 \
        --include=base-files,busybox-static,containerd,dropbear-bin,kmod,linux-image-cloud-arm64,nftables,runc trixie "$1.new"
    depmod --basedir "$1.new" "$(basename "$1.new"/usr/lib/modules/*)"
    mv "$1.new" "$1"
}

# boot PACKAGE: starts the machine with a .deb unpacked in it.
boot() {
    local root=$work/initramfs/root
    mkdir -p "$root"
    cp --archive "$base/." "$root"
    dpkg-deb --extract "$1" "$root"
    ssh-keygen -q -t ed25519 -N '' -f "$work/key"
    install -D --mode 0600 "$work/key.pub" "$root/root/.ssh/authorized_keys"
    echo 'root::0:0::/root:/bin/sh' >"$root/etc/passwd"
    echo '127.0.0.1 localhost arm' >"$root/etc/hosts"
    cp "$root/usr/bin/busybox" "$work/initramfs/"
    # runc cannot pivot away from the initramfs itself.
    install /dev/stdin "$work/initramfs/init" <<'SHELL'
#!/busybox sh
/busybox mkdir /new
/busybox mount -t tmpfs -o size=20g,mode=755 root /new
/busybox mv /root/* /new/
exec /busybox switch_root /new /init
SHELL
    install /dev/stdin "$root/init" <<SHELL
#!/usr/bin/busybox sh
export PATH=/usr/sbin:/usr/bin
/usr/bin/busybox mount -t proc proc /proc
/usr/bin/busybox --install -s /usr/bin
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t devtmpfs dev /dev
mkdir -p /dev/pts /etc/dropbear
mount -t devpts devpts /dev/pts
# Under emulation, loading the firewall modules on demand takes longer than the agent waits for nft.
/usr/sbin/modprobe --all virtio_pci virtio_net overlay bridge veth vxlan nft_chain_nat nft_ct nft_fib_inet nft_masq nft_nat nft_reject_ipv4 tcp_diag udp_diag
hostname arm
ip link set lo up
ip address add $guest/24 dev eth0
ip link set eth0 up
dropbear -R -F -E -s &
wait
SHELL
    (cd "$work/initramfs" && find . | busybox cpio -o -H newc) >"$work/initrd"

    ip tuntap add guest mode tap
    ip address add "$native/24" dev guest
    ip link set guest up
    qemu-system-aarch64 -machine virt -cpu neoverse-n1 -smp 2 -m 4096 -nodefaults -display none -serial "file:$work/console.log" \
        -kernel "$base"/boot/vmlinuz-* -initrd "$work/initrd" -append 'quiet mitigations=off' \
        -netdev tap,id=net,ifname=guest,script=no,downscript=no -device virtio-net-pci,netdev=net,romfile= &
    await 600 "the boot of the arm64 machine" on_arm true
}

on_arm() {
    ssh -F /dev/null -i "$work/key" -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR \
        "root@$guest" "PATH=/usr/sbin:/usr/bin ${*@Q}"
}
