"""Measures snapshots and moves of PostgreSQL. Host 0 has XFS or VOLUME_FILE_SYSTEM, and host 1 has the machine's own file system.

VOLUME_SCALES lists pgbench's scale factors; 330 is 5 GB. VOLUME_ROUNDS is the number of measurements of each kind.
"""

import json
import os
import re
import time
from pathlib import Path

from cluster import fault, files, give_disk, host_of, instance, shell, snapshot
from database import check, deploy, load, sql
from harness import ROOT
from testkit import ctl, run

SCALES = [int(scale) for scale in os.environ.get("VOLUME_SCALES", "2").split()]
ROUNDS = range(int(os.environ.get("VOLUME_ROUNDS", "1")))
RESTIC = f"env RESTIC_PASSWORD=benchmark restic -q --cache-dir {ROOT}/cache -r {ROOT}/restic"


def report(**figures):
    print(json.dumps({name: round(value, 2) if isinstance(value, float) else value for name, value in figures.items()}))


def measure_snapshot():
    agents = [Path("/proc", fault("agent_pid", host)) for host in (0, 1)]
    for agent in agents:
        (agent / "clear_refs").write_text("5")
    started, taken = time.monotonic(), snapshot("shop-db")
    peak = max(int(re.search(r"VmHWM:\s*(\d+)", (agent / "status").read_text())[1]) for agent in agents)
    return {"seconds": time.monotonic() - started, "size_mb": taken["sizeBytes"] // 10**6, "added_mb": taken["addedBytes"] / 1e6, "pause_ms": taken["pauseMs"], "agent_mib": peak >> 10}


def measure_restic():
    def size():
        return sum(path.stat().st_size for path in (ROOT / "restic").rglob("*") if path.is_file())

    directory, before, started = files("shop-db"), size(), time.monotonic()
    run(f"{RESTIC} backup {directory}")
    return {"restic_seconds": time.monotonic() - started, "restic_added_mb": (size() - before) / 1e6}


def compare(case):
    sql("CHECKPOINT")
    # Both programs then read from the page cache.
    run(f"sh -c 'sync; find {files('shop-db')} -type f -exec cat {{}} + >/dev/null'")
    report(case=case, **measure_snapshot(), **measure_restic())


def set_autovacuum(value):
    sql(f"ALTER SYSTEM SET autovacuum = {value}")
    sql("SELECT pg_reload_conf()")


def transactions():
    return int(sql("SELECT count(*) FROM pgbench_history"))


give_disk(0, os.environ.get("VOLUME_FILE_SYSTEM", "xfs"), f"{1000 + 60 * max(SCALES)}M")
deploy(1, memory=512 + 24 * max(SCALES))
ctl("volume configure shop-db --snapshot-every off --snapshot-max-pause 1m")
run(f"{RESTIC} init")
for scale in SCALES:
    # Otherwise the files can change between Roadstead's snapshot and restic's.
    set_autovacuum("off")
    for steps in ("dtg", "vp"):
        shell(f"pgbench -iq -I {steps} -s {scale}", "client")
    compare("first snapshot")
    for number in ROUNDS:
        # Ten ranges, so that every file of the table changes.
        starts = (scale * (10_000 * part + 1000 * number) for part in range(10))
        sql(f"UPDATE pgbench_accounts SET filler = md5(random()::text) WHERE {' OR '.join(f'aid BETWEEN {first + 1} AND {first + scale * 100}' for first in starts)}")
        compare("1% of rows changed")
    set_autovacuum("on")
    with load("-c 4") as receipts:
        for _ in range(2):
            file_system = run(f"findmnt -no FSTYPE -T {files('shop-db')}").strip()
            for _ in ROUNDS:
                before, started = transactions(), time.monotonic()
                receipts.wait_for_more(100)
                rate = (transactions() - before) / (time.monotonic() - started)
                report(case=f"busy on {file_system}", tps=int(rate), **measure_snapshot(), longest_gap=receipts.longest_gap(started))
            started = time.monotonic()
            ctl(f"volume move shop-db --to {instance(1 - host_of('shop-db'))}")
            receipts.wait_for_more()
            report(case=f"move from {file_system}", seconds=time.monotonic() - started, downtime=receipts.longest_gap(started))
    check(receipts)
