#!/bin/bash
# Writes the root file system of a container with Debian's nginx to a tar file. As in the official image, the workers run as user 101,
# their directories are created at the start, and the log files are links to the standard streams.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
output=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$here/unpack.sh" "$root" nginx-light

cd "$root"
rm -rf etc/nginx/modules-enabled
mkdir -p var/log/nginx var/lib/nginx
ln -s /dev/stdout var/log/nginx/access.log
ln -s /dev/stderr var/log/nginx/error.log
echo 'root:x:0:0:root:/root:/bin/sh
nginx:x:101:101::/nonexistent:/bin/false' > etc/passwd
echo 'root:x:0:
nginx:x:101:' > etc/group
cat > etc/nginx/roadstead.conf <<'CONF'
daemon off;
user nginx;
worker_processes 1;
pid /run/nginx.pid;
error_log /var/log/nginx/error.log;
events {}
http {
    access_log /var/log/nginx/access.log;
    server {
        listen 8080;
        location = /health { return 200 "ok\n"; }
        location / { root /usr/share/nginx/html; }
    }
}
CONF
tar --create --file "$output" --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner .
