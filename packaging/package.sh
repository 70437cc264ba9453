#!/bin/bash
# Builds the .deb, the .rpm and the tarball.
#
#   packaging/package.sh DIRECTORY OUTPUT     DIRECTORY contains ctl, load and sample-service. The packages are written to OUTPUT.
#
# Each package contains bin/ctl with its manual pages and completions. lib/roadstead contains the provisioning script, the systemd
# units and the files of `ctl demo`. Installing a package starts nothing: provision.sh sets up the roles.
#
# The packages have the architecture of the binaries. For another architecture than this machine's, set HOST_CTL to a native build of
# the same commit, which generates the manual pages and completions. A macOS client gets only a tarball. With RELEASE set, the version
# has no time stamp.
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: $0 DIRECTORY OUTPUT" >&2; exit 2; }
binaries=$(realpath "$1")
host_ctl=$(realpath "${HOST_CTL:-$binaries/ctl}")
mkdir -p "$2"
output=$(realpath "$2")
cd "$(dirname "$0")/.."
umask 022

fail() { echo "package.sh: $*" >&2; exit 1; }

# Reads e_machine from the ELF header, or cputype from the Mach-O header.
machine_of() {
    case $(od --address-radix=n --format=x1 --read-bytes=20 "$1" | tr -d ' \n') in
        7f454c46*3e00) echo x86_64 ;;
        7f454c46*b700) echo aarch64 ;;
        cffaedfe07000001*) echo macos-x86_64 ;;
        cffaedfe0c000001*) echo macos-aarch64 ;;
        *) fail "$1 is not a Linux or macOS binary for x86_64 or aarch64" ;;
    esac
}

add_host_files() {
    local name strip=strip
    for name in load sample-service; do
        [ "$(machine_of "$binaries/$name")" = "$machine" ] || fail "$name is not built for $machine, as ctl is"
    done
    [ "$machine" = "$(uname -m)" ] || strip=$machine-linux-gnu-strip
    command -v "$strip" >/dev/null || fail "$strip is missing: install binutils-${machine/_/-}-linux-gnu"
    command -v rpmbuild >/dev/null || fail "rpmbuild is missing: install rpm"
    install -D --mode 0644 --target-directory "$root/lib/roadstead/units" packaging/units/*.service
    install "$binaries"/{load,sample-service} packaging/demo.sh packaging/demo-down.sh packaging/provision.sh "$root/lib/roadstead/"
    "$strip" --strip-debug "$root/bin/ctl" "$root"/lib/roadstead/{load,sample-service}
    install -D --mode 0644 --target-directory "$share/doc/roadstead/console" controlplane/console/web/vendor/LICENSES.txt
}

machine=$(machine_of "$binaries/ctl")
target=$machine-unknown-linux-gnu
[[ $machine != macos-* ]] || target=${machine#macos-}-apple-darwin
version=$("$host_ctl" --version | cut -d' ' -f2) || fail "$host_ctl does not run here: set HOST_CTL to a native build of ctl"
# A package manager upgrades only to a higher version, so builds between releases add the commit's time to theirs.
built=$(git log -1 --format=%cd --date=format:%Y%m%d%H%M 2>/dev/null || true)
[ -n "${RELEASE-}" ] || version=$version${built:++$built}
# For packaging/release/site.sh, which must sign with the key that the binaries trust.
[ -z "${RELEASE-}" ] || echo "$ROADSTEAD_DOWNLOAD_URL $ROADSTEAD_RELEASE_KEY" >"$output/.release"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/roadstead-$version
share=$root/share

architecture=${machine/#x86_64/amd64}
[ "$machine" != aarch64 ] || architecture=arm64
rm -f "$output"/roadstead[_-]*[0-9][._-]{"$machine","$architecture"}.*
mkdir -p "$root"/bin "$share"/{man/man1,doc/roadstead,bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
install "$binaries/ctl" "$root/bin/ctl"
[[ $machine == macos-* ]] || add_host_files
install --mode 0644 README.md CHANGELOG.md ARCHITECTURE.md CONTRIBUTING.md SECURITY.md "$share/doc/roadstead/"
cp --recursive --no-preserve=mode docs "$share/doc/roadstead/"
packaging/release/inventory.py "$target" "$output/roadstead-$version-$machine".{cdx.json,licenses.txt}
cp "$output/roadstead-$version-$machine.licenses.txt" "$share/doc/roadstead/THIRD-PARTY-LICENSES.txt"
install -D --mode 0644 packaging/github/deploy.yml "$share/doc/roadstead/packaging/github/deploy.yml"
"$host_ctl" man-pages "$share/man/man1"
"$host_ctl" completions bash >"$share/bash-completion/completions/ctl"
"$host_ctl" completions zsh >"$share/zsh/vendor-completions/_ctl"
"$host_ctl" completions fish >"$share/fish/vendor_completions.d/ctl.fish"

install --mode 0644 LICENSE "$share/doc/roadstead/LICENSE"
tar --create --use-compress-program "gzip -${TAR_COMPRESSOR_LEVEL:-6}" --directory "$work" --owner 0 --group 0 \
    --file "$output/roadstead-$version-$machine.tar.gz" "roadstead-$version"
[[ $machine != macos-* ]] || exit 0

deb=$work/deb
mkdir -p "$deb/DEBIAN" "$deb/usr/sbin"
cp --archive "$root"/{bin,lib,share} "$deb/usr/"
gzip --best --no-name "$deb"/usr/share/man/man1/*
mv "$deb/usr/share/doc/roadstead/LICENSE" "$deb/usr/share/doc/roadstead/copyright"
ln -s ../lib/roadstead/provision.sh "$deb/usr/sbin/roadstead-provision"
cat >"$deb/DEBIAN/control" <<TEXT
Package: roadstead
Version: ${version//-/\~}
Architecture: $architecture
Maintainer: The Roadstead authors <roadstead@roadstead.invalid>
Section: admin
Priority: optional
Installed-Size: $(du --summarize --apparent-size --block-size=1K "$deb/usr" | cut -f1)
Depends: containerd | containerd.io, nftables, ca-certificates
Recommends: crun (>= 1.21), pigz
Suggests: wireguard-tools, wireguard-go
Description: Amazon ECS on hosts of your own
 One static binary, ctl, with three roles: a control plane replicated with raft, an agent that runs containers through
 containerd, and a load balancer. Run "ctl demo" to watch a rollout, or "roadstead-provision" to install roles on this
 host as systemd units.
TEXT
# Installed roles need the binary, so the user must remove them before the package.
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

# The rpm has the deb's files and removal check. Docker's containerd.io provides containerd.
mv "$deb/usr/share/zsh"/{vendor-completions,site-functions}
cat >"$work/roadstead.spec" <<TEXT
Name: roadstead
Version: ${version//-/\~}
Release: 1
Summary: Amazon ECS on hosts of your own
License: $(sed -n 's/^license = "\(.*\)"/\1/p' Cargo.toml)
AutoReqProv: no
Requires: containerd, nftables, ca-certificates, bash, diffutils, gawk, shadow-utils, util-linux
Recommends: crun >= 1.21, pigz
Suggests: wireguard-tools

%description
$(sed -n 's/^ //p' "$deb/DEBIAN/control")

%install
mkdir -p "%{buildroot}"
cp --archive --link "$deb/usr" "%{buildroot}/"

%preun
# The argument is the number of versions that remain installed.
[ "\$1" != 0 ] || set -- remove
$(tail -n +2 "$deb/DEBIAN/prerm")

%files
%defattr(-,root,root,-)
/usr/bin/ctl
/usr/sbin/roadstead-provision
/usr/lib/roadstead
/usr/share/bash-completion/completions/ctl
/usr/share/fish/vendor_completions.d/ctl.fish
/usr/share/zsh/site-functions/_ctl
%doc /usr/share/doc/roadstead
%doc /usr/share/man/man1/*
TEXT
rpmbuild -bb --quiet --target "$machine-linux" --define "_topdir $work/rpm" --define "_dbpath $work/rpm/db" --define "_rpmdir $output" \
    --define '_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' --define '_build_id_links none' \
    --define '__os_install_post %{nil}' --define 'debug_package %{nil}' --define '_buildhost localhost' \
    --define "_binary_payload w${RPM_COMPRESSOR_LEVEL:-9}.zstdio" "$work/roadstead.spec" >/dev/null
ls -l --human-readable "$output"/roadstead?"$version"*
