#!/bin/bash
# The package as a newcomer gets it: installed by apt in a Debian without Rust and without this checkout, where `ctl demo`
# shows its rollout and leaves nothing behind. tests/package/rpm.sh checks the rpm.
#
#   tests/package/run.sh DIRECTORY     DIRECTORY has ctl, load and sample-service
#
# The Debian is a directory that mmdebstrap fills in half a minute. The demo runs there with processes, mounts and a network
# of its own, which end with this script.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 DIRECTORY" >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "$0: containers need root" >&2; exit 1; }
binaries=$(realpath "$1")
cd "$(dirname "$0")/../.."

if [ -z "${ROADSTEAD_PACKAGE_ROOT-}" ]; then
    work=$(mktemp -d /var/tmp/roadstead-package.XXXXXX)
    trap 'rm -rf --one-file-system "$work"' EXIT
    TAR_COMPRESSOR_LEVEL=1 DPKG_DEB_COMPRESSOR_LEVEL=1 RPM_COMPRESSOR_LEVEL=1 packaging/package.sh "$binaries" "$work/packages"
    tests/package/rpm.sh "$work"/packages/*.rpm "$work/rpm"
    package=$(echo "$work"/packages/*.deb)
    # apt itself finds what the package depends on.
    mmdebstrap --quiet --variant=apt --include=mount --customize-hook="copy-in $package /tmp" \
        --customize-hook="chroot \"\$1\" apt-get -qq install --yes --no-install-recommends /tmp/$(basename "$package")" \
        "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$work/root"
    ROADSTEAD_PACKAGE_ROOT=$work/root unshare --mount --propagation private --pid --fork --kill-child --net "$BASH" "$0" "$binaries"
    exit
fi

# A root of its own, not a chroot: containers change theirs once more.
root=$ROADSTEAD_PACKAGE_ROOT
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /sys "$root/sys"
mount --rbind /dev "$root/dev"
mount -t tmpfs tmpfs "$root/run"
ip link set lo up
cd "$root"
mkdir old
pivot_root . old
# Nothing of this machine goes in with it: neither its files nor its environment.
exec /usr/bin/env --ignore-environment PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root /bin/bash -euc '
    cd /
    umount --lazy /old
    if command -v cargo rustc make; then
        echo "package/run.sh: that Debian has a toolchain, so it proves nothing" >&2
        exit 1
    fi
    test -s /etc/ssl/certs/ca-certificates.crt
    ctl demo
    ctl demo down
    roadstead-provision --help >/dev/null
    echo "package/run.sh: the demo ran from the package"'
