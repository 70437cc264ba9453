#!/bin/bash
# Builds the image django:3 from Debian's Django, gunicorn, and the clients of PostgreSQL, Redis, S3 and OpenTelemetry.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$(dirname "$0")/unpack.sh" "$root" gunicorn python3-django python3-dj-database-url python3-psycopg2 python3-redis
${ROADSTEAD_HOST_NETWORK:+nsenter "--net=$ROADSTEAD_HOST_NETWORK"} "$(dirname "$0")/../../target/python/bin/python" -m pip install --quiet \
    --upgrade --no-compile --python-version 3.11 --only-binary :all: --target "$root/usr/lib/python3/dist-packages" \
    boto3==1.45.5 opentelemetry-{sdk,exporter-otlp-proto-http}==1.46.2
# save.sh resets the modification times, which would invalidate the bytecode.
chroot "$root" /usr/bin/python3 -m compileall -qq -f --invalidation-mode unchecked-hash /usr/lib/python3.11 /usr/lib/python3/dist-packages
"$(dirname "$0")/save.sh" "$root" "$1" django:3 '{"Env": ["PATH=/usr/bin:/bin"]}'
