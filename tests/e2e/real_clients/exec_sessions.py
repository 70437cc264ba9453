"""`aws ecs execute-command` with AWS's Session Manager plugin, whose first ping races with its token."""

import os
import pty
import subprocess

from harness import container, describe, register, start
from testkit import eventually

SESSIONS = 31


def session(command, typed=""):
    """Returns the output of a session. The plugin needs a terminal."""
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, typed.encode())
        line = ["aws", "ecs", "execute-command", "--task", task, "--interactive", "--command", command]
        return subprocess.check_output(line, stdin=terminal, stderr=subprocess.STDOUT, text=True, timeout=120)
    finally:
        os.close(keyboard)
        os.close(terminal)


task = start(register("idle", container(["sleep", "infinity"])), enableExecuteCommand=True)
eventually(lambda: describe(task)["lastStatus"] == "RUNNING", 180, description="the task to run")
failures = [output for number in range(SESSIONS) if f"<{number}>" not in (output := session(f"printf '<%s>' {number}"))]
assert not failures, f"{len(failures)} of {SESSIONS} sessions failed, the first with: {failures[0]}"

output = session("sh", typed="echo answer=$((6 * 7)); exit\n")
assert "answer=42" in output, output

# Wrappers around the command wait for this agent.
[agent] = describe(task)["containers"][0]["managedAgents"]
assert (agent["name"], agent["lastStatus"]) == ("ExecuteCommandAgent", "RUNNING"), agent
