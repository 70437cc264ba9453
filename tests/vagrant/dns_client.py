"""Requests http://NAME/ five times a second until standard input closes, and prints the counts.

It keeps one address for its whole TTL, and never retries a request. Usage: dns_client.py NAME NAME_SERVER...
"""

import http.client
import json
import select
import subprocess
import sys
import time

name, *name_servers = sys.argv[1:]


def resolve():
    """Returns an address and its expiry. Like a resolver, it tries each name server."""
    for server in name_servers * 3:
        command = ["dig", "+noall", "+answer", "+tries=1", "+timeout=2", f"@{server}", name]
        dig = subprocess.run(command, capture_output=True, text=True, check=False)
        if dig.returncode == 0:
            _, ttl, _, _, address = dig.stdout.split()[:5]
            return address, time.monotonic() + int(ttl)
    sys.exit("no name server answers")


requests, failures, expiry = 0, [], 0
while not select.select([sys.stdin], [], [], 0.2)[0]:
    if time.monotonic() >= expiry:
        address, expiry = resolve()
    requests += 1
    connection = http.client.HTTPConnection(address, timeout=60)
    try:
        connection.request("GET", "/", headers={"Host": name})
        response = connection.getresponse()
        body = response.read()
        if response.status != 200:
            raise http.client.HTTPException(response.status, body)
    except (OSError, http.client.HTTPException) as error:
        failures.append(f"{time.strftime('%T')} {address}: {error!r}")
    connection.close()
print(json.dumps({"requests": requests, "failed": len(failures), "failures": failures[:20]}, indent=2))
