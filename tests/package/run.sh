#!/bin/bash
# A release as a new user gets it, from a local web server and with temporary keys. new-user.sh runs in a Debian without Rust and
# without this checkout, and rpm.sh checks the dnf repository.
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
    export DOWNLOAD_URL=http://127.0.0.1:8099 SIGNING_KEY=$work/key.pem GPG_KEY=test GNUPGHOME=$work
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$SIGNING_KEY"
    gpg --quiet --batch --passphrase '' --quick-generate-key $GPG_KEY rsa3072 sign
    RELEASE=yes ROADSTEAD_DOWNLOAD_URL=$DOWNLOAD_URL ROADSTEAD_RELEASE_KEY=$(openssl pkey -in "$SIGNING_KEY" -pubout) \
        TAR_COMPRESSOR_LEVEL=1 DPKG_DEB_COMPRESSOR_LEVEL=1 RPM_COMPRESSOR_LEVEL=1 packaging/package.sh "$binaries" "$work/packages"
    # The test has no network, so apt downloads the package's dependencies now.
    # shellcheck disable=SC2016 # mmdebstrap expands it
    mmdebstrap --quiet --variant=apt --include=mount,curl --skip=cleanup/apt --customize-hook="copy-in $(echo "$work"/packages/*.deb) /tmp" \
        --customize-hook='chroot "$1" sh -c "apt-get -qq install --download-only --install-recommends /tmp/*.deb"' bookworm "$work/root"
    packaging/release/site.sh "$work/packages" "$work/root/site"
    gpgconf --kill all
    cp tests/package/new-user.sh tests/tools/assertions.sh "$work/root"
    ROADSTEAD_PACKAGE_ROOT=$work/root unshare --mount --propagation private --pid --fork --kill-child --net "$BASH" "$0" "$binaries"
    exit
fi

root=$ROADSTEAD_PACKAGE_ROOT
ip link set lo up
unshare --mount busybox httpd -p 127.0.0.1:8099 -h "$root/site"
tests/package/rpm.sh "$root/site" "$root/../rpm"

# A root of its own, not a chroot: containers change theirs once more.
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /sys "$root/sys"
mount --rbind /dev "$root/dev"
mount -t tmpfs tmpfs "$root/run"
cd "$root"
mkdir old
pivot_root . old
# Nothing of this machine goes in with it: neither its files nor its environment.
exec /usr/bin/env --ignore-environment PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root DOWNLOAD_URL="$DOWNLOAD_URL" /new-user.sh
