#!/bin/bash
# Builds the images storefront:1 to storefront:3 from docs/examples/nextjs, on conda-forge's Node.js.
# The builds take minutes, so they are cached with the image.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf "${work:?}"' EXIT
root=$work/root
mkdir -m 755 "$root"

# A test has no route out of its own network: see isolate.sh.
online() { ${ROADSTEAD_HOST_NETWORK:+nsenter "--net=$ROADSTEAD_HOST_NETWORK"} "$@"; }

"$here/unpack.sh" "$root" busybox-static libc6
chroot "$root" /bin/busybox --install -s /bin
online micromamba create --quiet --yes --prefix "$root/opt/node" --channel conda-forge nodejs=26.10.0
rm -rf "${root:?}"/opt/node/{conda-meta,include,share,lib/node_modules,lib/*.a}

cp -r "$here/../../docs/examples/nextjs" "$work/source"
mv "$work/source/app/page.js" "$work/source/app/home.js"
cp "$here/nextjs/page.js" "$work/source/app"
online npm install --loglevel error --no-audit --no-fund --no-save --ignore-scripts --prefix "$work/source"

images=()
mkdir "$root/app"
for version in 1 2 3; do
    # The cache holds the key from which action IDs are derived. Without it, each build has its own IDs, as in a Dockerfile build.
    rm -rf "${work:?}/source/.next"
    unshare --net env --chdir "$work/source" HOME="$work" NEXT_TELEMETRY_DISABLED=1 NEXT_PUBLIC_VERSION=$version \
        "$root/opt/node/bin/node" node_modules/next/dist/bin/next build >&2
    mv "$work/source/.next/standalone" "$root/app/$version"
    mv "$work/source/.next/static" "$root/app/$version/.next/static"

    # The versions have the same dependencies.
    [ -d "$root/app/node_modules" ] || mv "$root/app/$version/node_modules" "$root/app"
    rm -rf "${root:?}/app/$version/node_modules"

    images+=("storefront:$version" '{"Cmd": ["node", "server.js"], "WorkingDir": "/app/'"$version"'", "ExposedPorts": {"3000/tcp": {}},
        "Env": ["PATH=/opt/node/bin:/usr/bin:/bin", "HOSTNAME=0.0.0.0", "NEXT_TELEMETRY_DISABLED=1"]}')
done

# The image optimiser is large, and the example has no images.
rm -rf "${root:?}/app/node_modules/@img"

"$here/save.sh" "$root" "$1" "${images[@]}"
