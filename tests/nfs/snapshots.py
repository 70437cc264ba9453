"""A snapshot pauses a running task with the freezer of cgroup v2."""

import re

from guest import ctl, on_guest, shell, start, stop

VOLUME = {"dockerVolumeConfiguration": {"scope": "shared", "autoprovision": True}}
TRACING = "/sys/kernel/tracing"

print("a snapshot pauses and resumes the task")
task = start(VOLUME, script="for i in $(seq 3000); do echo >>/data/first; echo >>/data/second; sleep 0.2; done")
shell(task, "echo before >/data/note")
on_guest(f"echo 1 >{TRACING}/events/cgroup/cgroup_notify_frozen/enable")
print(ctl("volume snapshot data"))
trace = on_guest(f"cat {TRACING}/trace")
assert re.findall(rf"/{task.split('/')[-1]} val=(\d)", trace) == ["1", "0"], trace
shell(task, "echo after >/data/note; rm /data/first; until [ -e /data/first ]; do sleep 0.2; done")

print("a restore returns the files to the time of the snapshot")
stop(task)
ctl("volume restore data --snapshot latest --yes")
task = start(VOLUME)
note, first, second = shell(task, "cat /data/note; wc -l </data/first; wc -l </data/second").split()
assert note == "before" and int(first) - int(second) in (0, 1), (note, first, second)
stop(task)
