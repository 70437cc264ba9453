"""Exit code 0 means that `ctl up` did what was asked. In a script, a doubtful release changes nothing."""

import os

from cluster import import_busybox, step
from harness import project
from testkit import contains, ctl, run

COMPOSE = """
services:
  web:
    image: busybox:1
    command: httpd -f -p 8080 -h /etc
    environment: {DATABASE: "${DATABASE}", KEY: "${KEY}"}
    volumes: ["./web.conf:/web.conf:ro"]
    secrets: [token]
    init: true
    deploy: {update_config: {monitor: 0s}}
secrets: {token: {file: ./token}}
"""


def rejected(line, *parts, **variables):
    settings = " ".join(f"{name}={value}" for name, value in variables.items())
    contains(run(f"env {settings} ctl {line}", code=1), *parts)


def live(flags=""):
    return ctl(f"exec web {flags} -- sh -c 'echo $DATABASE $KEY; cat /web.conf'").split()


import_busybox()
files = {"compose.yaml": COMPOSE, "web.conf": "old\n", ".env": "DATABASE=production\n", "extra.yaml": "services: {web: {labels: [a=b]}}"}
project("shop", files | {"token": "production\n"})
run("env KEY=first ctl up")

step("a lost variable, another list of files and a deletion need an answer")
rejected("up", "no value for KEY", "--force")
rejected("up -f compose.yaml -f extra.yaml", "the last release used `-f compose.yaml`", KEY="first")
rejected("down", "--yes")
assert live() == ["production", "first", "old"]

step("a replaced configuration file is deployed, and a task's override replaces a sealed value")
project("shop", {"next.conf": "new\n"})
os.replace("next.conf", "web.conf")
run("env KEY=first ctl up --secret KEY")
assert live() == ["production", "first", "new"]
contains(ctl("run -e DATABASE=copy web -- env"), "DATABASE=copy")
rejected("up --secret KEY", "differs from the stored one", KEY="second")

step("a preview gets none of production's values")
rejected("up --preview pr-1", "DATABASE, KEY", ".env.preview")
rejected("up --preview pr-1", "DATABASE, KEY", DATABASE="production", KEY="first")
project("shop", {".env.preview": "DATABASE=preview\nKEY=\n"})
rejected("up --preview pr-1", "token.preview")
project("shop", {"token.preview": "preview\n"})
run("env DATABASE=production KEY=first ctl up --preview pr-1 --host shop.test --service web --port 8080")
assert live("--preview pr-1") == ["preview", "new"]
contains(ctl("exec web --preview pr-1 -- cat /run/secrets/token"), "preview")
rejected("secret delete shop-pr-1/env/ROADSTEAD_PASSWORD", "The listener on port 443 needs")

step("neither does an environment")
rejected("up --environment staging", "no value for DATABASE", ".env.staging", KEY="test")
project("shop", {".env.staging": "DATABASE=staging\nKEY=test\n"})
rejected("up --environment staging", "token.staging")

step("a project starts again after its deletion, also with a new value for a deleted secret")
ctl("down --yes")
ctl("secret delete shop/env/KEY")
os.remove(".env")
rejected("up", "ctl secret restore shop/env/KEY")
run("env DATABASE=production KEY=second ctl up --secret KEY")
assert live() == ["production", "second", "new"]
ctl("service update shop-web --env DATABASE=changed")
assert live() == ["changed", "second", "new"]

step("a file without services is no release")
project("shop", {"compose.yaml": "services: {}\n"})
rejected("up --prune --yes", "no service to deploy")
