"""Tasks exhaust the guest's memory, processes and connection table. A database within its reservation and the agent survive."""

import json
import os
import re
from pathlib import Path

from guest import WAIT, ctl, ecs, on_guest, output, shell, stop
from testkit import eventually

INSTANCE = ecs.list_container_instances()["containerInstanceArns"][0]
GROUP = "/sys/fs/cgroup/roadstead"
# The guest is emulated, and the tasks overload it.
SLOW_POLLING = {"seconds": 240, "interval": 0.5}


def host():
    return ecs.describe_container_instances(containerInstances=[INSTANCE], include=["CONTAINER_INSTANCE_HEALTH"])["containerInstances"][0]


def has_problem(text):
    return any(text in problem["reason"] for problem in json.loads(ctl("status -o json"))["problems"])


def describe(task):
    return ecs.describe_tasks(tasks=[task])["tasks"][0]


def start(script, reserved=16, **size):
    """Starts a task once the host has recovered. Its script runs after the signal of `trigger`."""
    command = ["sh", "-c", f"trap : USR1; trap exit TERM; sleep 900 & wait; {script}"]
    container = {"name": "main", "image": "shell:v1", "memoryReservation": reserved, "command": command, "stopTimeout": 2}
    ecs.register_task_definition(family="shell", containerDefinitions=[container], **size)
    eventually(lambda: host()["healthStatus"]["overallStatus"] == "OK", **SLOW_POLLING)
    task = ecs.run_task(taskDefinition="shell")["tasks"][0]["taskArn"]
    ecs.get_waiter("tasks_running").wait(tasks=[task], WaiterConfig=WAIT)
    return task


def trigger(task):
    shell(task, "kill -USR1 1")
    return task


def number(file):
    return int(on_guest(f"cat {file}"))


def allocate(mib):
    """dd fills its buffer, and then blocks on the pipe."""
    return f"dd if=/dev/zero bs={mib}M count=1 iflag=fullblock | sleep 900"


def ends(task, cause):
    eventually(lambda: describe(task)["lastStatus"] == "STOPPED", **SLOW_POLLING)
    reason = f"{describe(task)['stoppedReason']}: {describe(task)['containers'][0].get('reason')}"
    print(reason)
    assert re.search(cause, reason)
    assert describe(database)["lastStatus"] == "RUNNING" and database_is_whole() and host()["agentConnected"]


def database_is_whole():
    return number(f"{GROUP}/{database[-32:]}/memory.current") > 400 << 20


on_guest("sysctl -w kernel.pid_max=1200")
offered = next(resource["integerValue"] for resource in host()["registeredResources"] if resource["name"] == "MEMORY")
total = int(on_guest("awk '/MemTotal/ {print $2}' /proc/meminfo")) // 1024
assert offered == total - total // 4, (offered, total)

print("A container sees its task's limits, and a kill at its own limit does not blame the host")
database = trigger(start(allocate(400), reserved=450))
eventually(database_is_whole, **SLOW_POLLING)
assert number(f"{GROUP}/memory.max") == offered << 20
limited = start("dd if=/dev/zero of=/dev/null bs=100M count=1", cpu="512", memory="64")
assert shell(limited, "cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max").split() == [str(64 << 20), "50000", "100000"]
ends(trigger(limited), "due to memory usage$")

print("Cache is not use")
reader = start("true")
shell(reader, "dd if=/dev/zero of=/file bs=1M count=400 2>&1; cat /file /file >/dev/null")
assert describe(reader)["lastStatus"] == "RUNNING" and not has_problem("Its memory")
stop(reader)

print("The agent ends a slow leak")
ends(trigger(start(f"for i in $(seq 60); do {allocate(10)} & sleep 1; done; wait")), "Evicted: the host ran out of memory")
assert ecs.run_task(taskDefinition="shell")["failures"][0]["detail"] == "it is low on memory"

print("The kernel ends a leak that is smaller than the database, while the agent is paused")
leak = start("dd if=/dev/zero of=/dev/null bs=380M count=1")
processes = f"{GROUP}/{leak[-32:]}/*/cgroup.procs"
on_guest(f"kill -STOP $(cat /run/agent.pid); kill -USR1 $(sort -n {processes})")
eventually(lambda: not on_guest(f"cat {processes}"), **SLOW_POLLING)
on_guest("kill -CONT $(cat /run/agent.pid)")
ends(leak, "because the host ran out of memory")
eventually(lambda: has_problem("Its memory is nearly used up"), **SLOW_POLLING)

print("A fork bomb")
ends(trigger(start("bomb() { while :; do (sleep 900 &); done; }; bomb & bomb & sleep 900")), "Evicted: the host ran out of processes")

print("A full connection table")
flood = start("for i in $(seq 150); do sleep 900 | nc 10.77.9.2 111 & done; wait", reserved=200)
on_guest("sysctl -w net.netfilter.nf_conntrack_max=100")
trigger(flood)
eventually(lambda: has_problem("connection tracking table"), **SLOW_POLLING)
eventually(lambda: "the task that filled it" in Path(os.environ["GUEST_SSH_CONFIG"]).with_name("guest-agent.log").read_text(), **SLOW_POLLING)
output("ssh", "-F", os.environ["GUEST_SSH_CONFIG"], "-o", "ControlPath=none", "guest", "true")
assert host()["agentConnected"] and database_is_whole()
