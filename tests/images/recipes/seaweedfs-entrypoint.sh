#!/bin/sh
# Stands in for the entry point of the SeaweedFS image, which runs only `weed`, and not as root.
set -eu
[ "$(id -u)" = 0 ] || exec weed "$@"
chown -R 1000:1000 /data
exec start-stop-daemon -S -c seaweed -x /usr/bin/weed -- "$@"
