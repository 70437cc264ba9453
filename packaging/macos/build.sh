#!/bin/bash
# Cross-compiles the client for macOS with Zig. No Apple SDK is needed.
#
#   packaging/macos/build.sh x86_64|aarch64 [CARGO FLAGS]
#
# The client verifies certificates with two system frameworks. The linker needs only their paths and the names of the symbols, which
# the .txt files here list. If it reports an undefined symbol after a dependency update, add the symbol there.
set -euo pipefail
cd "$(dirname "$0")/../.."

target=${1:?usage: $0 x86_64|aarch64 [CARGO FLAGS]}-apple-darwin
shift
stubs=$PWD/target/macos-frameworks
for name in CoreFoundation Security; do
    mkdir -p "$stubs/$name.framework"
    cat >"$stubs/$name.framework/$name.tbd" <<TEXT
--- !tapi-tbd
tbd-version: 4
targets: [ x86_64-macos, arm64-macos ]
install-name: '/System/Library/Frameworks/$name.framework/Versions/A/$name'
exports:
  - targets: [ x86_64-macos, arm64-macos ]
    symbols: [ $(xargs <"packaging/macos/$name.txt" | sed 's/ /, /g') ]
...
TEXT
done
# By default, Zig leaves no room in the header for the load command that `codesign` adds.
PATH=$PWD/target/python/bin:$PATH CARGO_ENCODED_RUSTFLAGS="-Lframework=$stubs"$'\x1f'-Clink-arg=-Wl,-headerpad_max_install_names \
    cargo zigbuild --locked --target "$target" --package roadstead-cli --no-default-features "$@"
