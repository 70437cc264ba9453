"""Runs the shell steps of packaging/github/deploy.yml with the credentials from its guide, each job in a new home directory.

ROADSTEAD_CLIENT names the client-only build that the workflow installs. The default is the whole binary.
"""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import yaml
from buildkit import docker_engine, install_docker_client
from cluster import REPOSITORY, step
from harness import ROOT, edit, https, isolate_builders, project
from release import URL, VERSION, publish
from testkit import contains, ctl, eventually, query, run

WORKFLOW = yaml.safe_load((REPOSITORY / "packaging/github/deploy.yml").read_text())
GUIDE = re.findall(r"```sh\n(.*?)\n```", (REPOSITORY / "docs/guides/github.md").read_text(), re.DOTALL)
COMPOSE = "name: shop\nservices: {web: {build: ., deploy: {update_config: {monitor: 0s}}, x-roadstead: {host: shop.test, port: 8080}}}"
# Buildah rejects both the here-document and `--link`.
DOCKERFILE = """FROM scratch
COPY --link bin /bin
COPY <<TEXT /note
built with BuildKit
TEXT
ENV VERSION=main
CMD ["sample-service"]
"""


def job(event, action="", then="true"):
    step(f"{event} {action}")
    home = Path(tempfile.mkdtemp(dir=ROOT))
    context = {
        "github.event_name": event, "github.event.action": action, "github.event.number": "7", "vars.ROADSTEAD_DOWNLOAD_URL": URL,
        "vars.ROADSTEAD_VERSION": VERSION, "secrets.ROADSTEAD_CREDENTIALS": (ROOT / "credentials.txt").read_text(),
    }
    base = {name: value for name, value in os.environ.items() if not name.startswith("ROADSTEAD_")}
    base |= {"HOME": home, "RUNNER_TEMP": home}
    for name in ("GITHUB_PATH", "GITHUB_ENV", "GITHUB_STEP_SUMMARY"):
        base[name] = home / name
        base[name].touch()
    for entry in [*WORKFLOW["jobs"]["deploy"]["steps"], {"run": then}]:
        comparisons = re.findall(r"(\S+) ([=!])= '(\w+)'", entry.get("if", ""))
        if "run" in entry and all((context[name] == value) == (sign == "=") for name, sign, value in comparisons):
            variables = {name: re.sub(r"\$\{\{ (\S+) }}", lambda match: context[match[1]], value) for name, value in entry.get("env", {}).items()}
            variables |= dict(line.split("=", 1) for line in base["GITHUB_ENV"].read_text().splitlines())
            variables["PATH"] = ":".join([*base["GITHUB_PATH"].read_text().split(), f"{ROOT}/bin", "/usr/bin", "/usr/sbin"])
            subprocess.run(["bash", "-eo", "pipefail", "-c", entry["run"]], env=base | variables, stdin=subprocess.DEVNULL, timeout=240, check=True)
    summary = base["GITHUB_STEP_SUMMARY"].read_text()
    shutil.rmtree(home)
    return summary


run(f"strip -o client {os.environ.get('ROADSTEAD_CLIENT') or shutil.which('ctl')}")
publish("client")
run("bash -eo pipefail", stdin=GUIDE[0].replace("https://10.0.0.11:7443", query("status")["members"][0]["endpoint"]))
isolate_builders()
install_docker_client()
# The test runs as root.
project("bin", {"sudo": '#!/bin/sh\nshift\nexec "$@"\n'})
os.chmod("sudo", 0o755)
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": DOCKERFILE, "bin/.keep": ""})
run(f"strip -o bin/sample-service {shutil.which('sample-service')}")
shutil.copy(shutil.which("busybox"), "bin/cp")

DEBUG = "ctl cp Dockerfile web:/one; ctl exec web -- cp /one /two; ctl cp web:/two ~/two; cmp Dockerfile ~/two; ctl logs | grep 'main serves'"
with docker_engine(trusts_registry=False):
    contains(job("push", then=DEBUG), "https://shop.test/")
    assert list(Path("/etc/docker/certs.d").glob("*/roadstead.crt"))
    for action in ("opened", "synchronize"):
        edit("Dockerfile", "VERSION=", f"VERSION={action}-")
        contains(job("pull_request", action), "https://pr-7.shop.test/")
        password = ctl("secret get shop-pr-7/env/ROADSTEAD_PASSWORD").strip()
        assert https("pr-7.shop.test", trust=f"--insecure --user me:{password}").startswith(action)
    # The second time, the preview is gone, as it is when it has expired.
    for _ in range(2):
        job("pull_request", "closed")
    eventually(lambda: "pr-7" not in ctl("service list"))
    assert https("shop.test").startswith("main")
