#!/bin/bash
# Builds the image django:3 from Debian's Django, gunicorn, and the clients of PostgreSQL and Redis.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$(dirname "$0")/unpack.sh" "$root" gunicorn python3-django python3-psycopg2 python3-redis
# save.sh resets the modification times, which would invalidate the bytecode.
chroot "$root" /usr/bin/python3 -m compileall -qq -f --invalidation-mode unchecked-hash /usr/lib/python3.11 /usr/lib/python3/dist-packages
"$(dirname "$0")/save.sh" "$root" "$1" django:3 '{"Env": ["PATH=/usr/bin:/bin"]}'
