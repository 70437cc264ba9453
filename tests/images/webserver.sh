#!/bin/bash
# Builds the image nginx:1 from Debian's nginx, with the user, configuration folder and stop signal of the official image.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

"$here/unpack.sh" "$root" nginx
printf 'root:x:0:0::/root:/bin/sh\nnginx:x:101:101::/nonexistent:/bin/false\n' >"$root/etc/passwd"
printf 'root:x:0:\nnginx:x:101:\n' >"$root/etc/group"
cat >"$root/etc/nginx/nginx.conf" <<'CONF'
user nginx;
error_log stderr;
events {}
http {
    include mime.types;
    access_log /dev/stdout;
    keepalive_timeout 65;
    include conf.d/*.conf;
}
CONF

"$here/save.sh" "$root" "$1" nginx:1 '{"Cmd": ["nginx", "-g", "daemon off;"], "StopSignal": "SIGQUIT",
    "ExposedPorts": {"80/tcp": {}}, "Env": ["PATH=/usr/sbin:/usr/bin:/bin"]}'
