"""Clicks confirmation links of the FastAPI site, each one once."""

import json

from operations import serve
from website import fetch


def click(attempt):
    response, body = fetch("GET", f"/confirm?token={attempt}")
    assert response.status == 200, f"status {response.status}: {body.decode()[:60]}"
    return json.loads(body)["version"]


serve({"click": click})
