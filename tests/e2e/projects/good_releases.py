"""A release of services that call each other without a load balancer, start slowly, and handle SIGTERM badly."""

from concurrent.futures import ThreadPoolExecutor

from harness import base_image, edit, project, requests
from testkit import contains, ctl, eventually, run

COMPOSE = """
x-app: &app {build: ., deploy: {update_config: {monitor: 0s}}}
x-version: &version {VERSION: v1}
services:
  front: {<<: *app, ports: ["8000:8080"]}
  api:
    <<: *app
    environment: {<<: *version, AT_START: "/slow?ms=3000", HASTY: "true"}
    expose: [8080, 9229]
    pre_stop: [{command: "sh -c 'echo $$VERSION is leaving >/proc/1/fd/1'"}]
  stubborn:
    <<: *app
    environment: {<<: *version, IGNORE_SIGTERM: "true"}
    stop_grace_period: 1s
    pre_stop: [{command: "false"}]
  single:
    <<: *app
    environment: {<<: *version, AT_START: "/slow?ms=2000"}
    ports: [{published: 8001, target: 8080, app_protocol: http}]
    deploy: {update_config: {monitor: 0s, order: stop-first}}
  peers: {<<: *app, deploy: {replicas: 2, endpoint_mode: dnsrr, update_config: {monitor: 0s}}}
"""


def version(url):
    return run(f"curl -sS --max-time 60 127.0.0.1:{url}", code=None).split()[0]


def upload():
    """Sends a request that is complete only once the old task is stopping."""
    request = r'printf "GET / HTTP/1.0\r\n"; until [ -e /finish ]; do sleep 0.1; done; printf "\r\n"; until [ -s /response ]; do sleep 0.1; done'
    return ctl(f"exec front -- sh -c '({request}) | nc api 8080 >/response; cat /response'")


base_image()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\n"})
ctl("up")
assert ctl("exec peers -- nslookup -type=a peers.").count("Name:") == 2
assert "peers" not in ctl("exec peers -- cat /etc/hosts").split()

old_address = ctl("exec api -- hostname -i").split()[-1]
edit("compose.yaml", "VERSION: v1", "VERSION: v2")
with (
    requests(lambda: version("8000/via/api:8080/")) as by_name,
    requests(lambda: version(f"8000/via/{old_address}:8080/")) as by_address,
    requests(lambda: version("8001")) as stop_first,
    ThreadPoolExecutor() as executor,
):
    slow_request, release = executor.submit(upload), executor.submit(ctl, "up --wait-for-old-tasks")
    try:
        # Twenty requests have been forwarded, so the old task has been stopping for two seconds.
        eventually(lambda: by_address.count("v2") > 20, seconds=120)
    finally:
        ctl("exec front -- touch /finish")
    contains(slow_request.result(), "200 OK", "\nv1 ")
    output = release.result()

for versions in (by_name, by_address, stop_first):
    assert set(versions) == {"v1", "v2"}, versions
contains(output, "1 task was killed at the stop timeout; raise `stop_grace_period`", "a pre-stop command failed")
eventually(lambda: "v1 is leaving" in ctl("logs api"))
ctl("down --yes")
