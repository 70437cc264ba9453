"""The first of two hosts has the only server and the volume. It is destroyed, and the admin has only the recovery key."""

import os
import re
import subprocess
from pathlib import Path

from cluster import (
    fault,
    files,
    host_of,
    on,
    shell,
    snapshot,
    start_counter,
    step,
    volumes_directory,
    wait_for_agent,
)
from harness import HOSTS
from testkit import contains, ctl, eventually, query, run

first, second = (Path(HOSTS[host]["data"]).parent for host in (0, 1))
key = re.search(r"AGE-SECRET-KEY-1\w+", fault("init_output", 0))[0]
Path("recovery.key").write_text(key)


def newest_backup():
    return max((second / "agent/recovery").glob("*.tar.age"), default=None)


def backup_knows_the_snapshot():
    if not newest_backup():
        return False
    gaps = query(f"backup verify {newest_backup()} --key-file recovery.key")["notCovered"]
    return any("newestSnapshot" in volume for volume in gaps.get("volumes", []))


start_counter(0)
ctl("secret set password", stdin="hunter2")
shell("echo rows >/data/note")

step("an archive of the running volume shows one moment")
ctl("volume backup data data.tar --in-use")
counts = [len(run(f"tar -xOf data.tar --wildcards *{name}").split()) for name in ("first", "second")]
assert counts[0] - counts[1] in (0, 1), counts
eventually(lambda: list((volumes_directory(0) / "shared/data").iterdir()) == [files()])

step("the second host gets a backup that knows the volume's snapshot, and the server does not have the key")
# The first scheduled snapshot would take a minute.
snapshot()
eventually(backup_knows_the_snapshot)
eventually(lambda: "risk" not in query("status")["recovery"])
assert subprocess.run(["grep", "-rqsF", "--devices=skip", key, first / "controlplane"], check=False).returncode != 0

step("the first host is destroyed, and the second one restores the control plane")
fault("lose_server", 0)
fault("power_off", 0)
directory = second / "controlplane"
run(on(1, f"ctl restore {newest_backup()} --key-file recovery.key --address {HOSTS[1]['address']} --data-dir {directory} --grace 1s"))
fault("start_restored_server", 1)
os.environ["ROADSTEAD_ENDPOINT"] = f"unix:{directory}/server.sock"
eventually(lambda: ctl("secret get password", code=None).strip() == "hunter2")
wait_for_agent(0, connected=False)

step("the volume fails over to its snapshot")
eventually(lambda: ctl("volume failover data --yes", code=None) and host_of() == 1)
eventually(lambda: shell("cat /data/note", code=None) == "rows")
contains(ctl("status"), "Last backup")

# The harness stops every role gracefully, so the first host's must run again.
fault("power_on", 0)
