"""Requests pages and exports from the Django site, and uploads files over a slow link."""

import contextlib
import http.client
import json
import os
import ssl
import time

from operations import serve

UPLOAD_SECONDS = 40
CHUNK = bytes(4096)

# The site's certificate is not from a public authority.
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.check_hostname = False
tls.verify_mode = ssl.CERT_NONE


def request(method, path, **options):
    with contextlib.closing(http.client.HTTPSConnection(os.environ["DOMAIN"], context=tls)) as connection:
        connection.request(method, path, **options)
        response = connection.getresponse()
        assert response.status == 200, f"status {response.status}"
        return json.load(response)


def slow_chunks():
    for _ in range(UPLOAD_SECONDS):
        time.sleep(1)
        yield CHUNK


def upload():
    size = UPLOAD_SECONDS * len(CHUNK)
    response = request("POST", "/upload", body=slow_chunks(), headers={"Content-Length": size})
    assert response["size"] == size, "the upload is incomplete"
    return response["version"]


serve({"page": lambda: request("GET", "/orders")["version"], "export": lambda: request("POST", "/export")["version"], "upload": upload})
