#!/bin/bash
# Checks what `make demo` and the tests need and tests/setup.sh cannot install, so that they fail before the build.
# It must also run in the Bash 3 of macOS.
#
#   tests/tools/preflight.sh TARGET     TARGET is the make target
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 TARGET" >&2; exit 2; }
target=$1
cd "$(dirname "$0")/../.."

# fail NEED HINT...
fail() {
    echo "error: make $target needs $1" >&2
    shift
    printf 'hint: %s\n' "$@" >&2
    exit 1
}

use_debian="run it as root in a virtual machine with Debian 12"
use_sudo="sudo env \"PATH=\$PATH\" \"HOME=\$HOME\" make $target"
use_cargo="\`cargo test\` runs the tests that need only Rust, a C compiler and protoc"

[ "$(uname -s)" = Linux ] || fail "Linux, because it starts containers" "$use_debian" "\`make client\` builds the client for this system"
[ "$target" = demo ] || command -v apt-get >/dev/null ||
    fail "Debian, because its tools and images come from Debian's packages" "$use_debian" "$use_cargo"
[ "$(id -u)" = 0 ] || fail "root, because it starts containers" "run: $use_sudo" "$use_cargo"

required=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
installed=$(cargo --version 2>/dev/null | cut -d ' ' -f 2) || installed=
printf '%s\n' "$required" "$installed" | sort --version-sort --check=quiet ||
    fail "Rust $required or later, but root has ${installed:-none} on its path" \
        "install it from https://rustup.rs, or run \`rustup update\`" "to use your own account's Rust, run: $use_sudo"

unshare --net --mount --pid --fork true ||
    fail "permission to create namespaces, which an unprivileged container lacks" "$use_debian" "$use_cargo"
