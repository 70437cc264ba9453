#!/bin/bash
# Runs the manual's `cargo install` on this repository's last commit, for the client and for the whole binary. A warning fails it.
#
#   tests/package/cargo-install.sh [FLAG...]     FLAG is passed to Cargo, such as --debug
#
# The binaries stay in target/install/client and target/install/whole.
set -euo pipefail

repository=$(realpath "$(dirname "$0")/../..")
work=$repository/target/install
# shellcheck source=tests/tools/assertions.sh
. "$repository/tests/tools/assertions.sh"
read -ra documented < <(grep '^cargo install ' "$repository/docs/getting-started/installation.md")
revision=$(git -C "$repository" rev-parse HEAD)

# install_as NAME FLAG...
install_as() {
    local root=$work/$1
    shift
    mkdir -p "$root"
    PATH=$root/bin:$PATH "${documented[@]/#URL/file://$repository}" --rev "$revision" --force --color never --root "$root" \
        --target-dir "$work/build" "$@" 2>&1 | tee "$root/log"
    ! grep '^warning' "$root/log" | grep -v 'spurious network error' || fail "Cargo printed a warning"
    [ "$(ls "$root/bin")" = ctl ] || fail "ctl is not the only binary in $root/bin"
    says "--rollback" "$root/bin/ctl" up --help
}

say "The client installs"
install_as client --no-default-features "$@"

say "The whole binary installs"
install_as whole "$@"
says "--data-dir" "$work/whole/bin/ctl" agent run --help
