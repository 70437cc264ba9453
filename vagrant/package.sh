#!/bin/bash
# Makes the packages by which hosts get Roadstead without a checkout: a .deb, and the same files as a static tarball.
#
#   vagrant/package.sh DIRECTORY OUTPUT     DIRECTORY: has ctl, load and sample-service; OUTPUT: gets the packages
#
# Both have bin/ctl with its manual pages and completions, and in lib/roadstead the provisioning script with its units, and
# what `ctl demo` needs. Nothing starts by itself: provision.sh makes a host run roles.
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: $0 DIRECTORY OUTPUT" >&2; exit 2; }
binaries=$(realpath "$1")
mkdir -p "$2"
output=$(realpath "$2")
cd "$(dirname "$0")/.."
umask 022

version=$("$binaries/ctl" --version | cut -d' ' -f2)
# A package replaces another one only if its version is newer: between releases the commit's time makes it so.
built=$(git log -1 --format=%cd --date=format:%Y%m%d%H%M 2>/dev/null || true)
version=$version${built:++$built}
machine=$(uname -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/roadstead-$version
share=$root/share

rm -f "$output"/roadstead[_-]*
mkdir -p "$root"/{bin,lib/roadstead/units} "$share"/{man/man1,doc/roadstead,bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
install "$binaries/ctl" "$root/bin/ctl"
install "$binaries"/{load,sample-service} tests/demo.sh tests/demo-down.sh vagrant/provision.sh "$root/lib/roadstead/"
strip --strip-debug "$root/bin/ctl" "$root"/lib/roadstead/{load,sample-service}
install --mode 0644 vagrant/units/*.service "$root/lib/roadstead/units/"
install --mode 0644 README.md CHANGELOG.md ARCHITECTURE.md CONTRIBUTING.md "$share/doc/roadstead/"
cp --recursive --no-preserve=mode docs "$share/doc/roadstead/"
install -D --mode 0644 --target-directory "$share/doc/roadstead/console" controlplane/console/web/vendor/LICENSES.txt
"$binaries/ctl" man-pages "$share/man/man1"
"$binaries/ctl" completions bash >"$share/bash-completion/completions/ctl"
"$binaries/ctl" completions zsh >"$share/zsh/vendor-completions/_ctl"
"$binaries/ctl" completions fish >"$share/fish/vendor_completions.d/ctl.fish"

install --mode 0644 LICENSE "$share/doc/roadstead/LICENSE"
tar --create --gzip --directory "$work" --owner 0 --group 0 --file "$output/roadstead-$version-$machine.tar.gz" "roadstead-$version"

deb=$work/deb
case $machine in
    x86_64) architecture=amd64 ;;
    aarch64) architecture=arm64 ;;
    *) architecture=$machine ;;
esac
mkdir -p "$deb/DEBIAN" "$deb/usr/sbin"
cp --archive "$root"/{bin,lib,share} "$deb/usr/"
gzip --best --no-name "$deb"/usr/share/man/man1/*
mv "$deb/usr/share/doc/roadstead/LICENSE" "$deb/usr/share/doc/roadstead/copyright"
ln -s ../lib/roadstead/provision.sh "$deb/usr/sbin/roadstead-provision"
cat >"$deb/DEBIAN/control" <<TEXT
Package: roadstead
Version: $version
Architecture: $architecture
Maintainer: The Roadstead authors <roadstead@roadstead.invalid>
Section: admin
Priority: optional
Installed-Size: $(du --summarize --apparent-size --block-size=1K "$deb/usr" | cut -f1)
Depends: containerd | containerd.io, nftables
Suggests: wireguard-tools, wireguard-go
Description: Amazon ECS on hosts of your own
 One static binary, ctl, with three roles: a control plane that agrees by raft, an agent that runs containers through
 containerd, and a load balancer that shifts traffic. "ctl demo" shows a rollout, "roadstead-provision" makes this host
 run roles as units of systemd.
TEXT
# Roles that run need the binary: whoever removes it removes them first.
cat >"$deb/DEBIAN/prerm" <<'SHELL'
#!/bin/sh
if [ "$1" = remove ] && ls /etc/systemd/system/roadstead-*.service >/dev/null 2>&1; then
    echo "roadstead: this host still has roles; remove them first: roadstead-provision --remove server agent lb" >&2
    exit 1
fi
if [ "$1" = remove ] && [ -e /var/lib/roadstead-dev ]; then
    echo "roadstead: a demo or \`ctl dev\` is still here; remove it first: ctl dev down" >&2
    exit 1
fi
SHELL
chmod 0755 "$deb/DEBIAN/prerm"
dpkg-deb --root-owner-group -Zgzip --build "$deb" "$output/roadstead_${version}_$architecture.deb" >/dev/null
ls -l --human-readable "$output"/roadstead?"$version"*
