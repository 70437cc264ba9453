#!/bin/sh
# Stands in for the entry point of the Redis and Valkey images. Every command gets a private umask, and the server does not run as root.
set -eu
name=$(sed -n 's/:x:999:.*//p' /etc/passwd)
umask 077

case $1 in -* | *.conf) set -- "$name-server" "$@" ;; esac
[ "$1" = "$name-server" ] || exec "$@"

# Upstream turns protected mode off when it compiles the server.
set -- "$@" --protected-mode no
[ "$(id -u)" = 0 ] || exec "$@"
chown -R 999 .
exec /usr/bin/setpriv --reuid 999 --regid 999 --clear-groups "$@"
