"""Loads the Django example's page, and submits its form."""

import os
import re
from urllib.parse import urlencode

from operations import serve
from website import fetch


def order(attempt):
    page, html = fetch("GET", "/")
    assert page.status == 200, f"status {page.status}"

    token = re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', html.decode())[1]
    origin = f"https://{os.environ['DOMAIN']}"
    headers = {
        "Content-Type": "application/x-www-form-urlencoded",
        "Cookie": page.getheader("Set-Cookie").partition(";")[0].strip(),
        "Origin": origin,
        "Referer": f"{origin}/",
    }
    response, _ = fetch("POST", "/orders", body=urlencode({"csrfmiddlewaretoken": token, "item": attempt}), headers=headers)
    assert response.status == 302, f"status {response.status}"
    return response.getheader("X-Version")


serve({"order": order})
