"""PostgreSQL under pgbench is moved ten times, and then loses its host: once with reflinks, and once without."""

import time

from cluster import (
    fault,
    files,
    give_disk,
    host_of,
    instance,
    shell,
    snapshot,
    step,
    wait_for_agent,
    wait_for_health,
)
from database import check, deploy, load
from testkit import ctl, eventually, run

give_disk(1, "xfs", "4G")
deploy(1)
ctl("volume configure shop-db --snapshot-every off")
shell("pgbench -iqs 5", "client")

with load("-c 4 -R 200") as receipts:
    for host in (2, 0, 1) * 3 + (2,):
        started = time.monotonic()
        ctl(f"volume move shop-db --to {instance(host)}")
        receipts.wait_for_more()
        assert host_of("shop-db") == host
        step(f"moved to host {host}, with no commit for {receipts.longest_gap(started):.1f} s")
    check(list(receipts))

    for old, new in ((2, 1), (1, 0)):
        step(f"host {old} loses power")
        acknowledged, old_files = list(receipts), files("shop-db")
        snapshot("shop-db")
        receipts.wait_for_more()
        fault("power_off", old)
        fingerprint = f"sh -c 'tar -cC {old_files} . | cksum'"
        at_the_loss = run(fingerprint)
        wait_for_health("down", "shop-db")
        receipts.clear()
        print(ctl(f"volume failover shop-db --yes --to {instance(new)}"))
        receipts.wait_for_more()
        check(acknowledged)
        shell("pg_amcheck --install-missing --heapallindexed --parent-check postgres", "client")

        step(f"host {old} returns")
        fault("power_on", old)
        wait_for_agent(old)
        eventually(lambda: "fenced" not in run("nft list ruleset"))
        receipts.wait_for_more(60)
        check(acknowledged + list(receipts))
        assert (host_of("shop-db"), run(fingerprint)) == (new, at_the_loss)
