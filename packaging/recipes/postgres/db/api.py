"""Calls this replica's Patroni."""

import base64
import json
import urllib.request

from common import derive


def patroni(path: str, method: str = "GET", body: object = None) -> bytes:
    headers = {"Authorization": "Basic " + base64.b64encode(f"patroni:{derive('patroni')}".encode()).decode()}
    request = urllib.request.Request(f"http://127.0.0.1:8008{path}", json.dumps(body).encode() if body else None, headers, method=method)
    with urllib.request.urlopen(request, timeout=10) as response:
        return bytes(response.read())
