#!/bin/bash
# Signs the checksums of the files in SITE/vVERSION, and writes the public key and the install script to SITE.
set -euo pipefail
# shellcheck source=packaging/release/parameters.sh
. "$(dirname "$0")/parameters.sh"

[ $# -eq 2 ] || fail "usage: $0 SITE VERSION"
site=$1 version=$2 files=$1/v$2
key=$(public_key)
echo "$key" >"$site/release.pem"
script=$(sed "s|@DOWNLOAD_URL@|$DOWNLOAD_URL|; s|@VERSION@|$version|" "$(dirname "$0")/install.sh")
echo "${script/@PUBLIC_KEY@/$key}" | tee "$site/install.sh" >"$files/install.sh"

rm -f "$files"/SHA256SUMS*
checksums=$(cd "$files" && sha256sum -- *)
echo "$checksums" >"$files/SHA256SUMS"
openssl dgst -sha256 -sign "${SIGNING_KEY:?}" -out "$files/SHA256SUMS.sig" "$files/SHA256SUMS"
