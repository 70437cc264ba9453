"""Services that outgrow their size: throttling shows and scales, and only memory that is no cache counts as excess."""

from harness import base_image, project
from testkit import contains, ctl, eventually, query

COMPOSE = """
x-app: &app {build: ., stop_grace_period: 1s, deploy: {update_config: {monitor: 0s}}}
services:
  busy: {<<: *app, cpus: 0.05, command: "sh -c 'while :; do :; done'"}
  large: {<<: *app, shm_size: 300m, command: "sh -c 'head -c 250000000 /dev/zero >/dev/shm/a; sleep 1d'"}
  cached: {<<: *app, command: "sh -c 'head -c 250000000 /dev/zero >/a; cat /a /a >/dev/null; sleep 1d'"}
"""

base_image()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\n"})
ctl("up")
ctl("scaling set shop-busy --min 1 --max 2 --out 'cpu>60 for 20s' --period 10s")

weight = ctl("exec large -- sh -c 'cat /sys/fs/cgroup/cpu/cpu.shares /sys/fs/cgroup/cpu.weight 2>/dev/null; true'")
assert int(weight) >= 39, weight
assert query("top tasks --once shop-busy")[0]["throttledPercent"] > 50
eventually(lambda: "throttled at their CPU limit" in ctl("why shop-busy"))
eventually(lambda: "count to 2" in ctl("scaling activities shop-busy"), 120)

findings = ctl("doctor", code=None)
contains(findings, "shop-busy", "shop-large", "mem_reservation")
assert "shop-cached" not in findings, findings

hint = "scaling delete shop-busy --cluster default"
contains(ctl("service delete shop-busy --force"), f"`ctl {hint}`")
ctl(hint)
assert "shop-busy" not in ctl("scaling list") + ctl("alarm list")
