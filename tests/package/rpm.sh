#!/bin/bash
# Installs, reinstalls and removes the rpm with dnf, in a root that has only a shell. Empty packages stand in for its dependencies.
#
#   tests/package/rpm.sh SITE DIRECTORY     SITE is served at its download address. DIRECTORY is created, and the caller deletes it.
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: $0 SITE DIRECTORY" >&2; exit 2; }
site=$(realpath "$1") work=$(realpath "$2")
root=$work/root
fail() { echo "rpm.sh: $*" >&2; cat "$work/log" >&2; exit 1; }
run_dnf() { dnf --assumeyes --installroot "$root" --releasever 1 --setopt "reposdir=$site" --setopt skip_if_unavailable=False "$@" >"$work/log" 2>&1; }

mkdir -p "$root"/{bin,dev,etc/systemd/system}
for name in sh ls; do cp "$(command -v busybox)" "$root/bin/$name"; done
cat >"$work/base.spec" <<'SPEC'
Name: base
Version: 1
Release: 1
Summary: The dependencies
License: none
BuildArch: noarch
Provides: /bin/sh, containerd, nftables, ca-certificates, bash, diffutils, gawk, shadow-utils, util-linux
%description
%files
SPEC
rpmbuild -bb --quiet --define "_topdir $work" --define "_dbpath $work/db" "$work/base.spec"

# rejects FILE MESSAGE: while one byte of the file is different.
rejects() {
    cp "$1" "$work/original"
    printf '~' | dd of="$1" bs=1 seek=100 conv=notrunc status=none
    ! run_dnf install "$work"/RPMS/noarch/*.rpm roadstead || fail "dnf accepted a changed $1"
    grep -qi "$2" "$work/log" || fail "dnf failed for another reason"
    cp "$work/original" "$1"
}
rejects "$site/repodata/repomd.xml" "Bad GPG signature"
rejects "$site"/v*/*.rpm checksum

! run_dnf install roadstead || fail "the package was installed without its dependencies"
for name in containerd nftables ca-certificates; do
    grep -q "nothing provides $name" "$work/log" || fail "the package does not require $name"
done
run_dnf install "$work"/RPMS/noarch/*.rpm roadstead || fail "dnf cannot install the package"
chroot "$root" /usr/bin/ctl --version
"$root/usr/sbin/roadstead-provision" --help >/dev/null

cp "$root/usr/lib/roadstead/units/roadstead-agent.service" "$root/etc/systemd/system/"
run_dnf reinstall roadstead || fail "an installed role prevents an upgrade"
! run_dnf remove roadstead || fail "the package was removed while the host had a role"
grep -q "this host still has roles" "$work/log" || fail "the removal failed for another reason"
rm "$root/etc/systemd/system/roadstead-agent.service"
run_dnf remove roadstead || fail "dnf cannot remove the package"
[ -z "$(find "$root/usr" -name '*roadstead*' -o -name 'ctl*')" ] || fail "the removal left files behind"
echo "rpm.sh: dnf installed and removed the package"
