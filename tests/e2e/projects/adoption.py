"""This `ctl` and those of earlier releases take turns with a project on the same servers."""

import os
from pathlib import Path

from harness import contains, ctl, edit, project, query, run

COMPOSE = """
services:
  web:
    image: sample:v1
    ports: ["8000:8080"]
    environment: {VERSION: one}
"""
PROJECT_FILE = """
name: blog
services:
  - serviceName: blog
    taskDefinition: {containerDefinitions: [{name: app, image: "sample:v1", memory: 32}]}
"""


def old(version, line):
    return run(f"{os.environ[f'ROADSTEAD_CTL_{version}']} {line}")


def check_only_delay_differs(plan):
    """The default deregistration delay of a Compose project was 10 s until 0.4.0."""
    contains(plan, "deregistration_delay")
    assert "task definition" not in plan and "service " not in plan, plan


def check_adoption(line, expected):
    tasks = query("task list")["taskArns"]
    contains(ctl(line), expected)
    assert query("task list")["taskArns"] == tasks


def served():
    return run("curl -sS --max-time 30 127.0.0.1:8000").split()[0]


project("shop", {"compose.yaml": COMPOSE})
old("0_3_0", "up")
check_only_delay_differs(ctl("up --dry-run"))
edit("compose.yaml", "one", "two")
ctl("up")
assert served() == "two"
check_only_delay_differs(old("0_3_0", "up --dry-run"))
contains(ctl("up --rollback"), "the state before release 1")
assert served() == "one"
old("0_3_0", "up")
assert served() == "two"
contains(old("0_3_0", "down"), "is down")

# Since 0.4.0, the servers run each release, and generate secrets.
project("store", {"compose.yaml": COMPOSE.replace("one}", "one, KEY: $KEY}") + "x-roadstead: {generate: [KEY]}\n"})
old("0_4_0", "up")
check_adoption("up", "deregistration_delay")
edit("compose.yaml", "one", "two")
ctl("up")
assert served() == "two"
check_only_delay_differs(old("0_4_0", "up --dry-run"))
old("0_4_0", "up --rollback")
assert served() == "one"
contains(old("0_4_0", "down"), "is down")

Path("blog.yaml").write_text(PROJECT_FILE)
old("0_2_0", "apply blog.yaml")
check_adoption("apply blog.yaml", "no changes")
