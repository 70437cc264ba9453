"""The commonest first mistakes: a wrong address, a wrong port, and a health check without its program."""

from harness import base_image, project
from testkit import contains, ctl, eventually, query, run

COMPOSE = """
x-app: &app {build: ., stop_grace_period: 1s}
services:
  local: {<<: *app, command: "httpd -f -p 127.0.0.1:8000", ports: ["8501:8000"]}
  other: {<<: *app, ports: ["8502:8000"]}
  probe: {<<: *app, healthcheck: {test: [CMD, curl, localhost], interval: 2s}}
"""

base_image()
# No host has had a task from the registry yet.
image = ctl("registry login --with buildah").split()[-1] + "/base:1"
ctl("repository create base")
run(f"buildah push localhost/base {image}")
project("pulled", {"compose.yaml": f"services: {{app: {{image: '{image}'}}}}"})
assert "cannot read the image" not in ctl("up --dry-run")

project("shop", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\n"})
output = ctl("up local --progress-timeout 15s --verbose", code=4)
contains(output, "waiting for container local: nothing accepts connections on port 8000; the container listens on 127.0.0.1:8000")
contains(output[output.index("error:") :].splitlines()[0], "no progress within 15s", "127.0.0.1:8000")
assert [workload["name"] for workload in query("ps")["workloads"]] == ["shop-local"]

ctl("up --no-wait")
for service, cause in [("other", ":8080"), ("probe", "curl")]:
    eventually(lambda service=service: ctl(f"why {service}").startswith("A task is not ready"))
    summary = ctl(f"why {service}").splitlines()[0]
    print(summary)
    contains(summary, cause)
ctl("down --yes")
