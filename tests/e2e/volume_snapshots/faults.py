"""Full disks, killed agents and damaged data give clear errors, and leave the volume and its earlier snapshots intact."""

import contextlib
import shutil
import time

from cluster import (
    failure,
    fault,
    files,
    give_disk,
    host_of,
    instance,
    is_paused,
    on,
    shell,
    snapshot,
    start,
    start_counter,
    step,
    volume,
    volumes_directory,
    wait_for_agent,
    wait_for_health,
)
from testkit import contains, ctl, eventually, query, run


def rewrite_table():
    return shell("head -c 30000000 /dev/urandom | tee /data/table | md5sum")


def check_nothing_is_lost():
    assert (host_of(), shell("md5sum </data/table")) == (1, current)
    ctl(f"volume restore data --snapshot {earlier} --as check")
    assert run(f"md5sum {files('check')}/table")[:32] == original[:32]
    ctl("volume delete check")
    ctl("volume delete check --purge --yes")


@contextlib.contextmanager
def full_disk(host):
    ballast = volumes_directory(host) / "ballast"
    run(f"fallocate -l {shutil.disk_usage(ballast.parent).free - 20_000_000} {ballast}")
    yield
    ballast.unlink()


@contextlib.contextmanager
def slowly(command, until):
    run(on(1, "tc qdisc add dev eth0 root tbf rate 20mbit burst 64k latency 100ms"))
    process = start(f"ctl volume {command} data")
    assert any(until in line for line in process.stdout)
    yield process
    run(on(1, "tc qdisc del dev eth0 root"))


for host in (0, 1):
    give_disk(host, "ext4", "1500M")
start_counter(1, snapshot_every="off")
original = rewrite_table()
earlier, [task] = snapshot()["id"], volume()["taskArns"]

step("a damaged chunk fails a drill, and the next snapshot repairs it")
with max(volumes_directory(0).glob("snapshots/*/data/*/*"), key=lambda pack: pack.stat().st_size).open("r+b") as pack:
    pack.seek(4_000_000)
    pack.write(b"damage")
contains(failure(start("ctl drill restore")), 'cannot restore "table": chunk', "is damaged")
contains(ctl("status", code=None), f"Snapshot {earlier[:8]}", "is damaged")
contains(ctl("volume snapshot data"), "warning: Damaged or missing files")
wait_for_health("healthy")

step("either disk is full")
current = rewrite_table()
for host, command in ((0, "snapshot"), (1, "snapshot"), (0, "move")):
    with full_disk(host):
        contains(failure(start(f"ctl volume {command} data")), "the disk is full", "unchanged")
    contains(ctl("status", code=None), "Its last snapshot failed", "the disk is full")
    check_nothing_is_lost()

step("either agent is killed")
for command, phase in (("snapshot", "storing files"), ("move", "copying")):
    for host, message in ((1, "the agent restarted"), (0, "the agent of host")):
        current = rewrite_table()
        with slowly(command, phase) as process:
            fault("kill_agent", host)
            wait_for_agent(host, connected=False)
            if host == 0:
                # A snapshot can continue if the storing agent returns between two requests.
                process.wait(60)
            fault("start_agent", host)
            contains(failure(process), message)
        wait_for_agent(host)
        check_nothing_is_lost()

step("a task resumes if its agent is killed during the pause")
shell("head -c 300000000 /dev/zero >/data/second")
ctl("volume configure data --snapshot-before 'touch /lock' --snapshot-after 'rm /lock'")
process, deadline = start("ctl volume snapshot data"), time.monotonic() + 120
while not is_paused(1, task):
    assert time.monotonic() < deadline
fault("kill_agent", 1)
eventually(lambda: not is_paused(1, task), 5)
contains(failure(process), "has disconnected")
fault("start_agent", 1)
wait_for_agent(1)
shell(": >/data/second")
eventually(lambda: "lock" not in shell("ls /"))

step("a missing directory fails a move")
hidden = files().parent.rename(volumes_directory(1) / "hidden")
contains(failure(start("ctl volume move data")), "check that its disk is mounted")
hidden.rename(volumes_directory(1) / "shared/data")

step("a failing command fails the snapshot, and the second command still runs")
ctl("volume configure data --snapshot-before 'echo locked; exit 3' --snapshot-after 'touch /released'")
error = failure(start("ctl volume snapshot data"))
contains(error, "the snapshot-before command failed: exit code 3; its output is in the journal")
assert "locked" not in error, "every viewer can read the error"
contains(ctl("audit --resource snapshot-before"), "ecs:ExecuteCommand")
shell("test -e /released")
assert volume()["taskArns"] == [task], "no fault so far may restart the task"

step("a drain whose move fails leaves the task running")
with full_disk(0):
    contains(ctl(f"plan drain {instance(1)}"), "start")
    ctl(f"instance drain {instance(1)}")
    eventually(lambda: "has not moved" in ctl("status", code=None))
    ctl(f"task stop {task}")
    eventually(lambda: task not in volume().get("taskArns", []) and shell("echo up", code=None) == "up")
    ctl(f"instance activate {instance(1)}")

step("a move is cancelled after its task has stopped")
# Otherwise the whole move can end between two of the client's polls.
shell("touch /stops-slowly")
process = start("ctl volume move data")
assert any("stopping" in line for line in process.stdout)
run(on(0, "nft 'add table inet hold { chain input { type filter hook input priority 0; tcp dport 51678 drop; }; }'"))
assert any("last changes" in line for line in process.stdout)
ctl("volume cancel data")
run(on(0, "nft delete table inet hold"))
contains(failure(process), "cancelled")
eventually(lambda: shell("echo up", code=None) == "up")
check_nothing_is_lost()

step("a move continues after the server restarts")
with slowly("move", "copying") as process:
    process.kill()
    fault("kill_server", 0)
    fault("start_server", 0)
eventually(lambda: "data" in ctl("volume list", code=None) and host_of() == 0 and shell("md5sum </data/table", code=None) == current)

step("scheduled snapshots expire, and manual ones stay")
ctl("volume configure data --reset --snapshot-every 10s --snapshot-keep 1 --snapshot-keep-daily 0")
seen = set()
eventually(lambda: seen.update(path.name for path in volumes_directory(1).glob("snapshots/*/snapshots/*")) or len(seen) == 2)
eventually(lambda: len(list(volumes_directory(1).glob("snapshots/*/snapshots/*"))) == 1)
assert [snapshot["manual"] for snapshot in query("volume snapshots data")["snapshots"]] == [False, True, True]
