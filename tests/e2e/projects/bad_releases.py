"""Releases that start and listen, and then fail their requests."""

from harness import base_image, edit, https, project, requests
from testkit import contains, ctl, run

COMPOSE = """
services:
  api: {build: ., expose: [9000], environment: {VERSION: api-good, PORT: 9000}}
  web: {build: ., ports: ["8080"], environment: {VERSION: web-good, ALLOWED_HOST: shop.test}}
  edge:
    build: .
    ports: [{published: 8000, target: 8080, app_protocol: http}]
    environment: {VERSION: edge-good}
"""


def get(path):
    return run(f"curl -sS --max-time 30 127.0.0.1:8000{path}", code=None).split()[0]


def behind_a_load_balancer():
    """The new version passes its health check, but cannot find the API. The old version keeps serving."""
    broken = "environment: {VERSION: edge-bad}\n    extra_hosts: ['api:127.0.0.1']"
    edit("compose.yaml", "environment: {VERSION: edge-good}", broken)
    with requests(lambda: get("/via/api:9000/")) as responses:
        contains(ctl("up", code=5), "the new revision failed", "was rolled back")
    assert set(responses) == {"api-good", "cannot"} and responses[-1] == "api-good", responses
    assert get("/") == "edge-good"
    edit("compose.yaml", broken, "environment: {VERSION: edge-good}")


def behind_a_virtual_address():
    edit("compose.yaml", "api-good", "api-bad, FAIL_EVERY: 1")
    with requests(lambda: get("/via/api:9000/")) as responses:
        contains(ctl("up", code=5), "the new revision failed", "was rolled back")
    assert responses[-1] == "api-good"
    edit("compose.yaml", "api-bad, FAIL_EVERY: 1", "api-good")


def behind_a_host_name_check():
    """Without the host name, the health check would get a 400, and pass."""
    edit("compose.yaml", "web-good", "web-bad, FAIL_EVERY: 1")
    contains(ctl("up --progress-timeout 12s", code=4), "was rolled back")
    contains(https("shop.test", trust="--insecure --http1.1"), "web-good")


base_image()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\n"})
ctl("up --host shop.test --service web --port 8080")
behind_a_load_balancer()
behind_a_virtual_address()
behind_a_host_name_check()
ctl("down --yes")
