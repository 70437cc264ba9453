#!/bin/bash
# The part of run.sh that runs in the clean Debian. DOWNLOAD_URL serves /site.
set -euo pipefail
cd /
umount --lazy /old
# shellcheck source=tests/tools/assertions.sh
. /assertions.sh
export DEBIAN_FRONTEND=noninteractive
! command -v cargo rustc make cc || fail "this Debian has a toolchain, so it proves nothing"
# Debian's own repositories are out of reach.
update() { apt-get update --error-on=any -o Dir::Etc::SourceList=/dev/null --no-list-cleanup; }

# changed FILE COMMAND...: runs the command while one byte of the file is different.
changed() {
    cp "$1" /tmp/original
    printf '~' | dd of="$1" bs=1 seek=100 conv=notrunc status=none
    "${@:2}"
    cp /tmp/original "$1"
}

say "apt rejects a changed signature, index or package"
curl -fsSL "$DOWNLOAD_URL/roadstead.sources" -o /etc/apt/sources.list.d/roadstead.sources
changed /site/apt/InRelease refuses 100 BADSIG update
changed /site/apt/Packages refuses 100 "Hash Sum mismatch" update
update 2>&1 | tee /tmp/update
! grep -q '^W:' /tmp/update || fail "apt warns about the repository"
changed /site/v*/*.deb refuses 100 "Hash Sum mismatch" apt-get install --yes roadstead

say "The package installs, and the tutorial runs"
started=$SECONDS
apt-get -qq install --yes roadstead >/dev/null
echo "the installation took $((SECONDS - started)) s"
test -s /etc/ssl/certs/ca-certificates.crt
ctl demo
while read -r command <&3; do
    status=0 expected=0
    [[ $command != *AT_START* ]] || expected=5
    bash -xc "$command" || status=$?
    [ $status = $expected ] || fail "exit code $status"
done 3< <(sed -n 's/^    \$ //p' /usr/share/doc/roadstead/docs/getting-started/tutorial.md)
says v1 curl -s http://localhost:8081/
ctl demo down
echo "the installation and the tutorial took $((SECONDS - started)) s"
roadstead-provision --help >/dev/null

say "The signed files list the dependencies"
cd /site/v*
openssl dgst -sha256 -verify ../release.pem -signature SHA256SUMS.sig SHA256SUMS
sha256sum --check SHA256SUMS
for name in openraft glibc preact; do
    grep -q "/$name@" ./*.cdx.json
    grep -q "^==== $name " /usr/share/doc/roadstead/THIRD-PARTY-LICENSES.txt
done
grep -q "$(sha256sum ./*.tar.gz | cut -d' ' -f1)" ../roadstead.rb

say "The install script needs no root"
apt-get -qq remove --yes roadstead >/dev/null
useradd --create-home --shell /bin/bash user
as_user() { runuser --login user --command "$1"; }
changed ./*.tar.gz refuses 1 "does not match" as_user "curl -fsSL $DOWNLOAD_URL/install.sh | sh"
as_user "curl -fsSL $DOWNLOAD_URL/install.sh | sh"
as_user "ctl --version"
