# A signed release on a local web server, for the tests that are shell scripts.
# shellcheck shell=bash

# serve_release BINARY DIRECTORY: points ctl at the release, and sets `version` and `tarball`.
serve_release() {
    local site=$2/site key=$2/release.key
    version=$("$1" --version | cut -d ' ' -f 2)
    tarball=$site/v$version/roadstead-$version-$(uname -m).tar.gz
    mkdir -p "${tarball%/*}"
    tar --create --directory "${1%/*}" --transform "s|.*|roadstead-$version/bin/ctl|" "${1##*/}" | gzip --fast >"$tarball"
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$key"
    export ROADSTEAD_DOWNLOAD_URL=http://127.0.0.1:8099 ROADSTEAD_RELEASE_KEY
    DOWNLOAD_URL=$ROADSTEAD_DOWNLOAD_URL SIGNING_KEY=$key "${repository:?}/packaging/release/sign.sh" "$site" "$version"
    ROADSTEAD_RELEASE_KEY=$(<"$site/release.pem")
    busybox httpd -p 127.0.0.1:8099 -h "$site"
}
