"""`ctl drill installation` on a sound cluster, on a faulty one, and when it is interrupted."""

import json
import re
import signal

from cluster import import_busybox, instance, on, start, step
from testkit import contains, ctl, eventually, query, run

DRILL = "drill installation --image busybox:1"
LISTS = ["ps --all", "volume copies", *(f"{kind} list" for kind in ("service", "task-definition", "load-balancer", "target-group", "volume"))]


def leftovers():
    return [line for line in LISTS if "roadstead-drill" in json.dumps(query(line))]


def drill(line, code, result):
    """Returns the output, and the checks with this result."""
    output = ctl(line, code=code, timeout=400)
    print(output)
    eventually(lambda: not leftovers())
    return output, re.findall(rf"^(\w+) +{result}", output, re.MULTILINE)


def interrupt(number):
    with start(f"ctl {DRILL}") as process:
        output = ""
        for line in process.stdout:
            output += line
            if "checking network" in line:
                process.send_signal(number)
        return output


import_busybox()
contains(ctl("drill task --image busybox:1", code=1), "belong to")
contains(ctl(f"{DRILL} --dry-run"), "18080")

step("an interrupted drill cleans up, and the next drill cleans up after a killed one")
contains(interrupt(signal.SIGINT), "interrupted")
eventually(lambda: not leftovers())
interrupt(signal.SIGKILL)
assert leftovers()
output, passed = drill(DRILL, 0, "passed")
assert passed == ["tasks", "network", "DNS", "rollout", "snapshot", "limits", "cleanup"]
contains(output, "6 paths", "through a load balancer")
contains(ctl("status"), "installation", "passed in")
assert "roadstead-drill" not in json.dumps(query("status")["problems"])

step("a host drops large packets, and a role is unknown")
run(on(2, "nft 'table ip test { chain large { type filter hook forward priority -10; tcp sport 8080 meta length > 1200 drop; }; }'"))
output, failed = drill(f"{DRILL} --aws-role arn:aws:iam::111111111111:role/none", 1, "FAILED")
run(on(2, "nft delete table ip test"))
contains(output, "check the MTU", instance(2)[:8], "failed checks: network, task role")

step("the image is missing")
output, failed = drill("drill installation --image localhost:9/none --limit 30s", 1, "FAILED")
assert failed == ["tasks"]
contains(output, "the tasks did not start", "CannotPullContainerError")
