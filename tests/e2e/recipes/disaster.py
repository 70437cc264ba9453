"""A new cluster has only the project's files and the bucket of `failover.py`."""

import json

from cluster import step
from harness import ROOT, contains, ctl
from recipe import create, diagnosis, follow, outside_bucket, sql, wait_for_standbys

create(replicas=3)
with outside_bucket(), diagnosis():
    step("the database neither starts empty nor goes back in time by itself")
    contains(ctl("up --secret BACKUP_SECRET_KEY --progress-timeout 40s", code=4), "POSTGRES_RESTORE=latest ctl up")

    follow("POSTGRES_RESTORE")
    receipts, restored = json.loads((ROOT / "receipts.json").read_text()), set(sql("SELECT token FROM receipts").split())
    last = max(receipts.values())
    lost = last - min((time for token, time in receipts.items() if token not in restored), default=last)
    step(f"a new cluster has all commits except those of the last {lost:.1f} s")
    assert lost <= 60
    assert sql("SELECT (SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(delta) FROM pgbench_history)") == "t"
    wait_for_standbys()
    contains(follow("schedule run"), "the drill passed")
