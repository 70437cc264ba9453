"""A task on a host that is silent but still running never serves clients beside its replacement."""

from cluster import (
    failure,
    fault,
    files,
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
    wait_for_agent,
    wait_for_health,
)
from testkit import contains, ctl, eventually, run


def responds(host, address):
    return run(on(host, f"curl -sm 1 http://{address}/note"), code=None) != ""


def counters():
    return len(run("pgrep -fx 'httpd -p 80 -h /data'", code=None).split())


start_counter(1)
shell("echo saved >/data/note")
snapshot()

step("a failover is refused while the old host responds")
address = shell("hostname -i")
eventually(lambda: responds(0, address))
fault("kill_agent", 1)
wait_for_health("down")
contains(ctl("volume configure data --failover-after 30s", code=1), "is disconnected")
contains(failure(start("ctl volume failover data --yes")), "still responds", "--skip-host-check")
assert responds(0, address)

step("after a forced failover, other hosts block the old task until its agent kills it")
ctl("volume failover data --yes --skip-host-check")
eventually(lambda: counters() == 2)
assert not responds(0, address)
fault("start_agent", 1)
eventually(lambda: counters() == 1 and "fenced" not in run("nft list ruleset"))

step("with automatic failover, an outage of the control plane pauses the task and loses nothing")
ctl(f"volume move data --to {instance(1)}")
ctl("volume configure data --failover-after 30s")
snapshot()
address, [task], old = shell("hostname -i"), volume()["taskArns"], files()
fault("kill_server", 0)
eventually(lambda: is_paused(1, task))
fault("start_server", 0)
eventually(lambda: responds(1, address))
assert volume()["taskArns"] == [task]

step("a host that cannot reach the server pauses its task before the failover, even across a restart of its agent")
shell("echo newer >/data/note")
run(on(1, "nft 'add table inet partition { chain output { type filter hook output priority 0; tcp dport 7443 drop; }; }'"))
for name in ("kill_agent", "start_agent"):
    fault(name, 1)
assert responds(1, address)
eventually(lambda: is_paused(1, task))
assert host_of() == 1 and not responds(1, address)
written = (old / "first").read_text()
eventually(lambda: host_of() == 0 and shell("cat /data/note", code=None) == "saved")
contains(volume()["protection"]["reason"], "lost the writes from", f"copy {old.name} on host")
contains(ctl("status", code=None), "ctl volume failover data --acknowledge")
ctl("volume failover data --acknowledge")
assert "lost the writes" not in ctl("status", code=None)

step("when it returns, the task is killed without running again")
run(on(1, "nft delete table inet partition"))
wait_for_agent(1)
eventually(lambda: counters() == 1)
assert ((old / "first").read_text(), (old / "note").read_text()) == (written, "newer\n")

step("the operator can go back to the newer files")
ctl("service update counter --desired-count 0")
eventually(lambda: not volume().get("taskArns"))
ctl(f"volume use data {old.name}")
ctl("service update counter --desired-count 1")
eventually(lambda: shell("cat /data/note", code=None) == "newer")
