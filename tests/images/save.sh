#!/bin/bash
# Writes a directory as images with one layer, in the layout that `ctl image import` takes.
#
#   tests/images/save.sh DIRECTORY FILE.tar NAME CONFIG [NAME CONFIG]...     CONFIG is what `docker inspect` shows as Config
set -euo pipefail

[ $# -ge 4 ] || { echo "usage: $0 DIRECTORY FILE.tar NAME CONFIG..." >&2; exit 2; }
root=$1 output=$2
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/blobs/sha256"

# blob FILE TYPE: puts the file where its sum says, and prints its descriptor.
blob() {
    local sum size
    read -r sum _ < <(sha256sum "$1")
    size=$(stat --format %s "$1")
    mv "$1" "$work/blobs/sha256/$sum"
    printf '"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %s' "$2" "$sum" "$size"
}

tar --create --file "$work/layer" --directory "$root" --sort=name --mtime=@0 --numeric-owner .
read -r content _ < <(sha256sum "$work/layer")
gzip -1 --no-name "$work/layer"
layer=$(blob "$work/layer.gz" layer.v1.tar+gzip)
images=()
while [ $# -gt 0 ]; do
    printf '{"architecture": "%s", "os": "linux", "config": %s, "history": [{}], "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
        "$(dpkg --print-architecture)" "$2" "$content" >"$work/config"
    config=$(blob "$work/config" config.v1+json)
    printf '{"schemaVersion": 2, "config": {%s}, "layers": [{%s}]}' "$config" "$layer" >"$work/manifest"
    manifest=$(blob "$work/manifest" manifest.v1+json)
    images+=("{$manifest, \"annotations\": {\"org.opencontainers.image.ref.name\": \"$1\"}}")
    shift 2
done
echo '{"imageLayoutVersion": "1.0.0"}' >"$work/oci-layout"
(IFS=, && echo "{\"schemaVersion\": 2, \"manifests\": [${images[*]}]}") >"$work/index.json"
# Whole or not at all: who finds the file takes it.
tar --create --file "$output.part" --directory "$work" .
mv "$output.part" "$output"
