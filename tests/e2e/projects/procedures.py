"""Runs every command of docs/guides/operations/procedures.md, with an incident before the second procedure."""

import re
import shlex
from pathlib import Path

from testkit import contains, ctl, eventually, query, run

URL = "http://127.0.0.1:8000"
PAGE = (Path(__file__).parents[3] / "docs/guides/operations/procedures.md").read_text()
blocks = iter(re.findall(r"```sh\n(.*?)\n```", PAGE, re.DOTALL))


def next_step(*expected):
    contains(run(f"env URL={URL} IMAGE=sample:v2 sh -ec {shlex.quote(next(blocks))}"), *expected)


ctl("load-balancer create shop")
ctl("target-group create web")
ctl("listener create --load-balancer shop --port 8000 --target-group web")
ctl("service create web --image sample:v1 --memory 64 --port 8080 --load-balancer web:web:8080 --min-ready 0s --wait")
next_step("web")
next_step("web:2")
next_step("RUNNING", "v2 ")
next_step()
next_step("web:1")
contains(run(f"curl -s {URL}"), "v1 ")

run(f"curl -s {URL}/memory?mib=200", code=None)
eventually(lambda: "OutOfMemoryError" in ctl("task list --service web --desired-status STOPPED"))
next_step("OutOfMemoryError")
next_step("OutOfMemoryError", "137")
next_step("v1 ")
contains(Path("incident.txt").read_text(), "OutOfMemoryError", "web:2")
assert next(blocks, None) is None

eventually(lambda: "On Fargate, the same tasks would cost 9.01 a month" in ctl("cost"))
assert query("cost --fargate-vcpu-price 1 --fargate-gb-price 0")["fargateTotal"] == 730 / 4
contains(ctl("cost --fargate-gb-price NaN", code=1), "A Fargate price")
