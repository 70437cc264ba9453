#!/bin/sh
# Installs Roadstead's `ctl` on Linux or macOS, after verifying the release's signature. It needs curl, openssl and tar, but not root.
set -eu

url='@DOWNLOAD_URL@'
version='@VERSION@'
key='@PUBLIC_KEY@'
usage="usage: install.sh [--version VERSION] [--prefix DIRECTORY]
The default prefix is ~/.local, or /usr/local for root."

fail() { printf 'error: %s\n' "$*" >&2; exit 1; }

platform() {
    case $(uname -m) in
        x86_64) machine=x86_64 ;;
        aarch64 | arm64) machine=aarch64 ;;
        *) fail "Roadstead is built for x86-64 and arm64, not for $(uname -m)" ;;
    esac
    case $(uname -s) in
        Linux) echo "$machine" ;;
        Darwin) echo "macos-$machine" ;;
        *) fail "Roadstead runs on Linux and macOS, not on $(uname -s)" ;;
    esac
}

download() {
    name=$1
    shift
    curl --fail --show-error --location --retry 3 --connect-timeout 30 --speed-time 30 --max-filesize 1G "$@" \
        --output "$work/$name" "$url/v$version/$name" || fail "cannot download $name of version $version"
}

download_verified() {
    download SHA256SUMS --silent
    download SHA256SUMS.sig --silent
    echo "$key" >"$work/key"
    openssl dgst -sha256 -verify "$work/key" -signature "$work/SHA256SUMS.sig" "$work/SHA256SUMS" >/dev/null 2>&1 ||
        fail "the checksums of version $version do not have the release key's signature; nothing was installed"
    grep -qF "  $1" "$work/SHA256SUMS" || fail "the signed checksums do not list $1"
    if [ -t 2 ]; then download "$1" --progress-bar; else download "$1" --silent; fi
    grep -qxF "$(openssl dgst -sha256 <"$work/$1" | sed 's/.* //')  $1" "$work/SHA256SUMS" ||
        fail "$1 does not match its signed checksum; nothing was installed"
}

main() {
    if [ "$(id -u)" = 0 ]; then prefix=/usr/local; else prefix=$HOME/.local; fi
    while [ $# -gt 0 ]; do
        case $1 in
            --version) version=${2:?--version needs a value} && version=${version#v} ;;
            --prefix) prefix=${2:?--prefix needs a value} ;;
            -h | --help) echo "$usage" && return ;;
            *) fail "$usage" ;;
        esac
        shift 2
    done
    case $version in *[!0-9A-Za-z.-]*) fail "expected a version, such as 0.6.0" ;; esac
    for tool in curl openssl tar; do
        command -v $tool >/dev/null || fail "$tool is missing; install it first"
    done
    ctl=$prefix/bin/ctl
    [ ! -e "$ctl" ] || LC_ALL=C grep -qF ROADSTEAD_ENDPOINT "$ctl" || fail "$ctl is not Roadstead's; rename it, or pass --prefix"
    ! grep -qsF "ExecStart=$ctl " /etc/systemd/system/roadstead-*.service || fail "this host's roles run $ctl; use \`ctl upgrade\`, or pass --prefix"
    tarball=roadstead-$version-$(platform).tar.gz

    umask 022
    # Beside the destination, so that a rename replaces a running binary in one step.
    { mkdir -p "$prefix/bin" && work=$(mktemp -d "$prefix/bin/.roadstead.XXXXXX"); } || fail "cannot write to $prefix; pass another --prefix"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' HUP INT TERM
    echo "downloading $tarball"
    download_verified "$tarball"
    tar -xzf "$work/$tarball" -C "$work"
    mv "$work/roadstead-$version/bin/ctl" "$work/ctl"
    rmdir "$work/roadstead-$version/bin"
    installed=$("$work/ctl" --version) || fail "the binary does not run on this machine; nothing was installed"
    cp -Rf "$work/roadstead-$version/." "$prefix"
    mv -f "$work/ctl" "$ctl"
    echo "installed $installed as $ctl"
    [ "$(command -v ctl)" = "$ctl" ] || echo "add it to your PATH: export PATH=\"$prefix/bin:\$PATH\""
}

# Last, so that a truncated download of this script runs nothing.
main "$@"
