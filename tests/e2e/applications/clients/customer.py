"""Requests pages and exports from the Django site, and uploads files over a slow link."""

import json
import time

from operations import serve
from website import fetch

UPLOAD_SECONDS = 40
CHUNK = bytes(4096)


def request(method, path, attempt, **options):
    response, body = fetch(method, f"{path}?attempt={attempt}", **options)
    assert response.status == 200, f"status {response.status}"
    return json.loads(body)


def slow_chunks():
    for _ in range(UPLOAD_SECONDS):
        time.sleep(1)
        yield CHUNK


def page(attempt):
    return request("GET", "/orders", attempt)["version"]


def export(attempt):
    return request("POST", "/export", attempt)["version"]


def upload(attempt):
    size = UPLOAD_SECONDS * len(CHUNK)
    response = request("POST", "/upload", attempt, body=slow_chunks(), headers={"Content-Length": size})
    assert response["size"] == size, "the upload is incomplete"
    return response["version"]


serve({"page": page, "export": export, "upload": upload})
