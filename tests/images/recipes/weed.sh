#!/bin/sh
# Runs SeaweedFS 4.18 in place of 4.44, without the flag for a server that 4.18 does not have.
for argument; do
    shift
    [ "$argument" = -s3.port.lance=0 ] || set -- "$@" "$argument"
done
exec /usr/libexec/weed "$@"
