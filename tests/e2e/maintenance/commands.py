"""`ctl` for the stories beside this file."""
import contextlib
import json
import os
import shlex
import subprocess
import time

CTL = os.environ["CTL"]


def attempt(line, given="", **variables):
    return subprocess.run([CTL, *shlex.split(line)], input=given, capture_output=True, text=True, timeout=120, env=os.environ | variables)


def ctl(line, given="", **variables):
    done = attempt(line, given, **variables)
    assert done.returncode == 0, f"ctl {line}: {done.stderr}"
    return done.stdout


def told(line, **variables):
    return json.loads(ctl(f"{line} -o json", **variables))


def refused(line, reason, given="", **variables):
    done = attempt(line, given, **variables)
    assert done.returncode != 0 and reason in done.stderr, f"ctl {line}: {done.returncode} {done.stdout} {done.stderr}"


def eventually(what, condition, seconds=60):
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        assert time.monotonic() < deadline, f"gave up on {what}"
        time.sleep(0.1)
    return found


@contextlib.contextmanager
def running(line, wrapper=""):
    """Runs a role, and shows the end of its log when the story fails."""
    with open("role.log", "w") as log:
        role = subprocess.Popen([*wrapper.split(), CTL, *shlex.split(line)], stdout=log, stderr=log)
    try:
        eventually(line, lambda: attempt("cluster list").returncode == 0)
        yield
    except BaseException:
        print(*open("role.log").readlines()[-40:], sep="")
        raise
    finally:
        role.terminate()
        role.wait(60)
