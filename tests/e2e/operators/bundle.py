"""Plants a secret in every place where users put one, and looks for it in the support bundle."""

import json
import re
from pathlib import Path

from cluster import import_busybox
from harness import project
from testkit import contains, ctl, eventually, query

SECRET = "hunter2"
COMPOSE = """
services:
  web:
    image: busybox:1
    command: sh -c 'echo hunter2 $$STORED; exec sleep 1d'
    init: true
    environment: {PLAIN: hunter2, address: "postgres://app:hunter2@${STORED}", STORED: "${STORED}"}
    labels: {name: hunter2}
    secrets: [token]
    deploy: {update_config: {monitor: 0s}}
    healthcheck: {test: echo hunter2, interval: 1s}
    x-roadstead: {warning_check: "echo $$STORED; exit 1"}
secrets: {token: {file: token}}
"""

import_busybox()
project("shop", {"compose.yaml": COMPOSE, ".env": f"STORED={SECRET}\n", "token": SECRET})
ctl("up --secret STORED")
ctl(f"notify add webhook http://127.0.0.1:9/{SECRET}?key={SECRET}")
ctl("task-definition register -", stdin=json.dumps({"family": "job", "containerDefinitions": [{"name": "job", "image": "busybox:1", "memory": 16}]}))
contains(ctl(f"task run job --wait --env KEY={SECRET} -- {SECRET}", code=None), "CannotStartContainerError")
credentials = ctl("token create --role operator") + ctl("aws env")
eventually(lambda: SECRET in json.dumps(query("status")["problems"]))

assert "warning" not in ctl("doctor --bundle bundle.json")
text = Path("bundle.json").read_text()
secrets = [SECRET, "PRIVATE KEY", re.search(r"rsj1\S+", credentials)[0], re.search(r"SECRET_ACCESS_KEY=\W?([\w/+]+)", credentials)[1]]
assert not [line for line in text.splitlines() if any(secret in line for secret in secrets)], text
contains(text, "shop-web", "PLAIN", "CannotStartContainerError", Path("/proc/sys/kernel/osrelease").read_text().strip())
assert Path("bundle.json").stat().st_mode & 0o777 == 0o600
contains(ctl("doctor --bundle compose.yaml", code=1), "File exists")
