#!/bin/bash
# Records the fixture of a release in VERSION/, beside this script. Run it once per release, as root, with the released binary:
#
#   record.sh CTL VERSION
#
# It needs containerd, runc, nft, openssl, a static busybox and boto3. The roles run in namespaces of their own, with no route out.
set -euo pipefail
if [ $# -ne 2 ]; then
    echo "usage: $0 CTL VERSION" >&2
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

# Record with the oldest boto3 that the tests support (1.26). A newer one parses fields that the check would miss with an older one.
exec python3 -B "$(dirname "$0")/record.py" "$@"
