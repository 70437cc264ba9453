#!/bin/bash
# Records the fixture of the release that record.py names, in a folder beside this script.
# Run it once per release, as root, with the released binary:
#
#   record.sh CTL
#
# It needs `tests/setup.sh run test extended`. The roles run in namespaces of their own, with no route out.
set -euo pipefail
if [ $# -ne 1 ]; then
    echo "usage: $0 CTL" >&2
    exit 2
fi
if [ -z "${RECORD_IS_ISOLATED-}" ]; then
    RECORD_IS_ISOLATED=yes exec unshare --net --mount --uts "$BASH" "$0" "$@"
fi
ip link set lo up
mount -t tmpfs tmpfs /run

# Keep the name and the name servers of this machine out of the fixture.
hostname released
echo "nameserver 127.0.0.1" >/run/resolv.conf
mount --bind /run/resolv.conf /etc/resolv.conf

# Record with the boto3 that tests/setup.sh pins, because another version parses other fields than the check does.
here=$(dirname "$0")
export PYTHONPATH=$here/../../python
exec "$here/../../../target/python/bin/python" -B "$here/record.py" "$@"
