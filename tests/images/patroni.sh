#!/bin/bash
# Builds the PostgreSQL recipe's Dockerfile as the image patroni. A minimal Debian 13 stands in for its base image.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
# A test has no route out of its own network: see isolate.sh.
online=(${ROADSTEAD_HOST_NETWORK:+nsenter "--net=$ROADSTEAD_HOST_NETWORK"})
buildah=("${online[@]}" buildah --root "$work/store" --runroot "$work/run" --storage-driver vfs)

# The compiler within PostgreSQL is a third of the image.
"${online[@]}" mmdebstrap --quiet --variant=apt --include=passwd --dpkgopt=force-unsafe-io \
    --dpkgopt=path-exclude={'/usr/share/doc/*','*.mo','*/libLLVM*','*/libz3*','*/bitcode/*','*/llvmjit*'} trixie "$work/base.tar"
base=$("${buildah[@]}" from scratch)
"${buildah[@]}" add --quiet "$base" "$work/base.tar"
"${buildah[@]}" config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin "$base"
"${buildah[@]}" commit --quiet "$base" debian:13-slim
"${buildah[@]}" build --isolation chroot --pull-never --disable-compression=false --tag "oci-archive:$1.part:patroni:latest" \
    "$(dirname "$0")/../../packaging/recipes/postgres"
mv "$1.part" "$1"
