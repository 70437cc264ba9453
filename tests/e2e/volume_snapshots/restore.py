"""The control plane is restored from a backup that predates a failover."""

from cluster import (
    failure,
    fault,
    files,
    host_of,
    shell,
    snapshot,
    start,
    start_counter,
    step,
    volume,
    wait_for_agent,
    wait_for_health,
)
from harness import HOSTS
from testkit import contains, ctl, eventually, query

PASSPHRASE = "correct horse battery staple"


def is_written(directory):
    size = (directory / "first").stat().st_size
    eventually(lambda: (directory / "first").stat().st_size > size + 100, 15)
    return True


start_counter(1)

step("cancelling a snapshot ends its snapshot-before command, and runs snapshot-after at once")
ctl("volume configure data --snapshot-before 'touch /data/locked; sleep 555' --snapshot-after 'rm -f /data/locked'")
older, process = files(), start("ctl volume snapshot data")
eventually((older / "locked").exists)
ctl("volume cancel data")
contains(failure(process), "cancelled")
eventually(lambda: not (older / "locked").exists())
assert "sleep 555" not in shell("ps")
ctl("volume configure data --reset")

step("a task on a host without power is not shown as running")
snapshot()
ctl("backup before.backup --passphrase-file -", stdin=PASSPHRASE)
fault("power_off", 1)
wait_for_health("down")
contains(ctl("task list"), "UNREACHABLE", "UNKNOWN")
contains(ctl("service describe counter"), "1 (on a disconnected host)")
assert ctl("service list").splitlines()[1].split()[3:5] == ["1", "0"]

step("after a failover and a restore, the newer copy stays in use and nothing starts on the older one")
ctl("volume failover data --yes")
shell("echo newer >/data/note")
newer, older_size = files(), (older / "first").stat().st_size
directory = fault("lose_server", 0)
fault("power_on", 1)
ctl(f"restore before.backup --passphrase-file - --data-dir {directory} --address {HOSTS[0]['address']} --grace 1s", stdin=PASSPHRASE)
fault("start_restored_server", 0)
advice = f"volume use data {newer.name}"
eventually(lambda: advice in ctl("status", code=None))
wait_for_agent(1)
eventually(lambda: advice in ctl("why counter", code=None))
assert is_written(newer) and not volume().get("taskArns")
contains(ctl("volume snapshot data", code=1), advice)

step("the operator chooses the newer copy")
ctl(advice)
eventually(lambda: shell("cat /data/note", code=None) == "newer")
assert (host_of(), (older / "first").stat().st_size) == (0, older_size)
assert len(query("volume copies")["copies"]) == 2

step("after a loss of power, the stop reason names it")
ctl("volume move data")
eventually(lambda: shell("cat /data/note", code=None) == "newer")
[task] = volume()["taskArns"]
fault("power_off", 1)
fault("power_on", 1)
eventually(lambda: "lost power" in ctl(f"task describe {task}"))
