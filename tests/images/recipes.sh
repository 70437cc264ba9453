#!/bin/bash
# Builds stand-ins for the images of the Valkey and bucket recipes, with the shells, users, directories and entry points of the real ones.
#
# Valkey has the pinned version. SeaweedFS is 4.18, which conda-forge packages.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
output=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
PATH=$PATH:$here/../../target/conda/bin
work=$(mktemp -d)
trap 'rm -rf "${work:?}"' EXIT

# create_root USER ID PACKAGE...: creates and enters a root with BusyBox, and with a user who owns /data.
create_root() {
    mkdir -p "$work/$1/etc"
    cd "$work/$1"
    "$here/unpack.sh" . busybox-static "${@:3}"
    chroot . /bin/busybox --install -s /bin
    printf 'root:x:0:0:root:/root:/bin/sh\n%s\n' "$1:x:$2:$2::/home/$1:/bin/sh" >etc/passwd
    printf 'root:x:0:\n%s\n' "$1:x:$2:" >etc/group
    install -d -o "$2" -g "$2" data
}

create_root valkey 999 dash libssl3 util-linux
chmod 1777 data
for program in valkey-server valkey-cli; do
    strip -o usr/local/bin/$program "$(command -v $program)"
done
install "$here/recipes/valkey-entrypoint.sh" usr/local/bin/docker-entrypoint.sh
"$here/save.sh" . ../valkey.tar valkey/valkey:9.1.0 '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["valkey-server"],
    "WorkingDir": "/data", "ExposedPorts": {"6379/tcp": {}}, "Env": ["PATH=/usr/local/bin:/usr/bin:/bin"]}'

create_root seaweed 1000 libc6
install -d -o 1000 -g 1000 data/filerldb2 etc/seaweedfs
echo 'leveldb2 = {enabled = true, dir = "/data/filerldb2"}' >etc/seaweedfs/filer.toml
install -D --strip "$(command -v weed)" usr/libexec/weed
install -D "$here/recipes/weed.sh" usr/bin/weed
install "$here/recipes/seaweedfs-entrypoint.sh" entrypoint.sh
"$here/save.sh" . ../seaweedfs.tar chrislusf/seaweedfs:4.44 '{"Entrypoint": ["/entrypoint.sh"], "Cmd": ["mini", "-dir=/data"],
    "WorkingDir": "/data", "Volumes": {"/data": {}}, "ExposedPorts": {"8333/tcp": {}, "8888/tcp": {}, "9333/tcp": {}},
    "Env": ["PATH=/usr/bin:/bin"]}'

# Both images go into one archive.
cd "$work"
skopeo copy --quiet oci-archive:valkey.tar oci:both:valkey/valkey:9.1.0
skopeo copy --quiet oci-archive:seaweedfs.tar oci:both:chrislusf/seaweedfs:4.44
tar --create --file "$output.part" --directory both .
mv "$output.part" "$output"
