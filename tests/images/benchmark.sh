#!/bin/bash
# Downloads the contents of the image that tests/bench/deploy builds, so that its builds need no network.
#
#   tests/images/benchmark.sh python|node|small DIRECTORY
#
# DIRECTORY gets base.tar, the root of the base image, and packages.tar, the installed dependencies. `small` is Python with Django alone.
set -euo pipefail

[[ $# -eq 2 && $1 =~ ^(python|node|small)$ ]] || { echo "usage: $0 python|node|small DIRECTORY" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
output=$(realpath --canonicalize-missing "$2")
mkdir -p "$(dirname "$output")"
work=$(mktemp -d)
partial=$(mktemp -d "$output.XXXXXX")
trap 'rm -rf "${work:?}" "${partial:?}"' EXIT
root=$work/root
mkdir -m 755 "$root"

# A test has no route out of its own network: see isolate.sh.
online() { ${ROADSTEAD_HOST_NETWORK:+nsenter "--net=$ROADSTEAD_HOST_NETWORK"} "$@"; }

install_python() {
    "$here/unpack.sh" "$root" busybox-static libstdc++6 python3
    online "$here/../../target/python/bin/python" -m pip install --quiet --no-compile --no-warn-conflicts --root-user-action ignore \
        --python-version 3.11 --only-binary :all: --target "$root/app/packages" django==5.2.20 gunicorn==27.0.1 "$@"
    # The build resets the modification times, which would invalidate the bytecode.
    chroot "$root" /usr/bin/python3 -m compileall -qq -f --invalidation-mode unchecked-hash /usr/lib/python3.11 /app/packages
}

install_node() {
    "$here/unpack.sh" "$root" busybox-static libc6
    online micromamba create --quiet --yes --prefix "$root/opt/node" --channel conda-forge nodejs=26.10.0
    rm -rf "${root:?}"/opt/node/{conda-meta,include,share,lib/node_modules,lib/*.a}
    mkdir "$root/app"
    online npm install --loglevel error --no-audit --no-fund --no-save --ignore-scripts --prefix "$root/app" "$@"
}

case $1 in
    small) install_python ;;
    python) install_python numpy==2.4.6 pandas==3.1.2 scipy==1.17.1 scikit-learn==1.9.1 pillow==13.1.0 psycopg2-binary==2.9.13 boto3==1.45.5 ;;
    node) install_node next@16.5.3 react{,-dom}@19.3.1 typescript@7.1.2 express@5.3.0 @mui/material@9.6.0 date-fns@4.4.0 ;;
esac
chroot "$root" /bin/busybox --install -s /bin

tar --create --file "$partial/packages.tar" --directory "$root/app" --sort=name --numeric-owner .
tar --create --file "$partial/base.tar" --directory "$root" --sort=name --numeric-owner --exclude ./app .
mv --no-target-directory "$partial" "$output"
