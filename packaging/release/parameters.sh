# shellcheck shell=bash
# Checks the parameters of a release, which CONTRIBUTING.md describes.

fail() { echo "release: $*" >&2; exit 1; }

# The address is written into shell, Ruby and INI files.
[[ ${DOWNLOAD_URL-} =~ ^https?://[A-Za-z0-9.:/_~-]+$ ]] || fail "set DOWNLOAD_URL to the address that will serve the release, without a query"
DOWNLOAD_URL=${DOWNLOAD_URL%/}

# Prints the public key in PEM. Building needs only PUBLIC_KEY, so the private key can stay off that machine.
public_key() {
    local key
    if [ -n "${SIGNING_KEY-}" ]; then
        key=$(openssl pkey -in "$SIGNING_KEY" -pubout) || fail "cannot read SIGNING_KEY"
    elif [ -n "${PUBLIC_KEY-}" ]; then
        key=$(openssl pkey -pubin -in "$PUBLIC_KEY") || fail "cannot read PUBLIC_KEY"
    else
        fail "set SIGNING_KEY to the file with the private release key"
    fi
    [[ $(openssl pkey -pubin -noout -text <<<"$key") == *prime256v1* ]] || fail "the release key must be an ECDSA key on the curve P-256"
    echo "$key"
}

check_gpg_key() {
    { [ -n "${GPG_KEY-}" ] && gpg --list-secret-keys "$GPG_KEY" >/dev/null; } || fail "set GPG_KEY to the ID of the key that signs the apt and dnf repositories"
}
