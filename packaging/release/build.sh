#!/bin/bash
# Builds the packages of a release in target/packages, with the download address and the public key compiled in.
set -euo pipefail
# shellcheck source=packaging/release/parameters.sh
. "$(dirname "$0")/parameters.sh"

ROADSTEAD_RELEASE_KEY=$(public_key)
export ROADSTEAD_RELEASE_KEY ROADSTEAD_DOWNLOAD_URL=$DOWNLOAD_URL RELEASE=yes
# Check the signing key before the builds, to fail early.
[ -z "${SIGNING_KEY-}" ] || check_gpg_key
cd "$(dirname "$0")/../.."
[ "$(uname -sm)" = "Linux x86_64" ] || fail "build a release on Linux on x86-64"
[ -z "$(git status --porcelain)" ] || fail "commit or remove your changes first"
tests/setup.sh build package aarch64 macos

rm -rf target/packages
make package
export HOST_CTL=$PWD/target/x86_64-unknown-linux-gnu/dist/ctl
make package ARCH=aarch64
for architecture in x86_64 aarch64; do
    make package-macos ARCH=$architecture
done
