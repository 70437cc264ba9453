"""Every volume command once. Host 1 has reflinks, and host 0 has the machine's own file system."""

from cluster import (
    fault,
    files,
    give_disk,
    host_of,
    instance,
    shell,
    snapshot,
    start_counter,
    step,
    volume,
    volumes_directory,
    wait_for_agent,
    wait_for_health,
)
from testkit import contains, ctl, eventually, query, run

give_disk(1, "xfs", "400M")
start_counter(0, snapshot_before="echo before >/data/hook", snapshot_after="echo after >/data/hook")
assert volume()["protection"]["snapshotEverySeconds"] == 3600
contains(ctl("volume list"), "none yet")

step("a snapshot goes to the other host, where restic can read it")
shell("echo one >/data/note")
first = snapshot()["id"]
assert shell("cat /data/hook") == "after"
contains(ctl("volume list"), "s old, host ")
[repository] = query("volume repositories data")["repositories"]
restic = f"env RESTIC_PASSWORD={repository['password']} restic --no-cache --no-lock -q -r {volumes_directory(1).parent / repository['path']}"
assert run(f"{restic} dump {first} /data/hook") == "before\n"
contains(ctl("drill restore"), "restored and verified")

step("after two rotations of the sealing key, it is restored as a new volume, and in place")
for _ in range(2):
    ctl("authority rotate-sealing-key")
shell("echo two >/data/note")
ctl("volume restore data --snapshot latest --as copy")
restored = files("copy")
assert len((restored / "first").read_text().split()) - len((restored / "second").read_text().split()) in (0, 1)
contains(ctl("drill restore --dry-run"), "skipping volume copy")
ctl("volume delete copy")
ctl("volume delete copy --purge --yes")
contains(ctl("volume restore data latest", code=1), "--snapshot latest")
contains(ctl(f"volume restore data --snapshot {first[:8]}", code=1), "Service counter restarts", "--yes")
replaced = files()
ctl(f"volume restore data --snapshot {first[:8]} --yes")
assert (shell("cat /data/note"), (replaced / "note").read_text()) == ("one", "two\n")

step("a drain moves the volume")
contains(ctl("volume failover data --yes", code=1), "ctl volume move data")
moved = files()
shell("echo three >/data/note")
contains(ctl(f"instance drain {instance(0)}"), "note: volume data is on a draining host")
eventually(lambda: host_of() == 1 and shell("cat /data/note", code=None) == "three" and not moved.exists())
contains(ctl("volume move data", code=1), "is draining")
ctl(f"instance activate {instance(0)}")

step("it fails over, and the old host keeps its newer files")
snapshot()
shell("echo four >/data/note")
lost = files()
fault("power_off", 1)
wait_for_health("down")
contains(ctl("status", code=None), "ctl volume failover data")
contains(ctl("volume snapshots data"), "(disconnected)")
contains(ctl("volume failover data --yes"), "s old", "Later writes will be missing")
fault("power_on", 1)
wait_for_agent(1)
assert (host_of(), shell("cat /data/note"), (lost / "note").read_text()) == (0, "three", "four\n")
contains(ctl("audit --action StartVolumeJob"), "(snapshot)", "(restore)", "(move)", "(failover)")

step("a drain warns if the volume cannot move")
contains(ctl(f"instance drain {instance(1)} {instance(0)}"), "warning: volume data", "has not moved")
ctl("volume configure data --move-on-drain off")
contains(ctl(f"instance drain {instance(0)}"), "warning: volume data stays")
ctl(f"instance activate {instance(0)} {instance(1)}")

step("a deleted volume can be recovered with its snapshots")
ctl("service update counter --desired-count 0")
eventually(lambda: not volume().get("taskArns"))
snapshots, kept = ctl("volume snapshots data"), files()
contains(ctl("volume delete data"), f"ctl volume use data {kept.name}")
contains(ctl("volume list"), "note: volume data is deleted")
contains(ctl(f"volume delete data --copy {kept.name}", code=1), "--purge")
ctl(f"volume use data {kept.name}")
assert (files(), ctl("volume snapshots data")) == (kept, snapshots)

step("a new volume of the same name starts empty")
ctl("volume delete data")
ctl("service update counter --desired-count 1")
eventually(lambda: shell("test -e /data/note || echo empty", code=None) == "empty")
assert (kept / "note").read_text() == "three\n"
ctl("service update counter --desired-count 0")
eventually(lambda: not volume().get("taskArns"))

step("a purge asks first, and destroys all copies and snapshots")
contains(ctl("volume delete data --purge", code=1), "--yes")
ctl("volume delete data --purge --yes")
eventually(lambda: not kept.exists())
contains(ctl("volume delete data --purge --yes", code=1), "no deleted volume data")
assert volume()
ctl("volume delete data")
ctl("volume delete data --purge --yes")
eventually(lambda: not [path for host in (0, 1) for pattern in ("shared/*/*", "snapshots/*", "jobs/*") for path in volumes_directory(host).glob(pattern)])
