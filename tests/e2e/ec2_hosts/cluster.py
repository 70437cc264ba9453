"""Runs a server and an agent in the current directory."""

import contextlib
import json
import os
import shlex
import subprocess
from pathlib import Path

import cloud
from testkit import eventually, execute

SERVER = f"https://{cloud.HOST}:7443"
ENDPOINT = f"unix:{Path.cwd()}/server/server.sock"


def attempt(line, stdin="", code=None):
    return execute(f"ctl {line}", stdin, code, env={**os.environ, "ROADSTEAD_ENDPOINT": ENDPOINT})


def ctl(line, stdin=""):
    return attempt(line, stdin, code=0).stdout


def fails(line, *reasons, stdin=""):
    result = attempt(line, stdin)
    assert result.returncode != 0 and all(reason in " ".join((result.stdout + result.stderr).split()) for reason in reasons), result


@contextlib.contextmanager
def running(line, is_ready, **variables):
    """Runs a program for the duration of the block, and prints the end of its log after a failure. `is_ready` receives the log."""
    log = Path("-".join(line.split()[:2]) + ".log")
    environment = {**os.environ, "AWS_ENDPOINT_URL": cloud.ENDPOINT, **variables}
    with log.open("w") as file, subprocess.Popen(shlex.split(line), env=environment, stdout=file, stderr=file) as process:
        try:
            eventually(lambda: process.poll() is not None or is_ready(log.read_text()), 90, description=line)
            assert process.poll() is None, f"`{line}` exited with code {process.returncode}"
            yield
        except BaseException:
            print(f"---- {line} ----", *log.read_text().splitlines()[-15:], sep="\n")
            raise
        finally:
            process.terminate()


def server(metadata=None):
    if not Path("server").exists():
        ctl(f"server init --address {cloud.HOST} --data-dir server")
    flags = f"--ec2-metadata {metadata}" if metadata else ""
    line = f"ctl server run --data-dir server --aws-bind 127.0.0.1:7480 --agent-timeout 1m {flags}"
    return running(line, lambda _: attempt("cluster create default").returncode == 0)


def agent(flags, **variables):
    line = f"ctl agent run --data-dir agent --name {Path.cwd().name} --address {cloud.HOST} {flags}"
    return running(line, lambda log: "first set of tasks" in log, **variables)


def allow(group):
    ctl(f"setting set ec2-certificates '{cloud.certificate()}'")
    ctl(f"setting set ec2-join-groups {cloud.ACCOUNT}/{group}")


def join_command(metadata, directory="agent"):
    digest = json.loads(ctl("authority describe -o json"))["digest"]
    return f"agent join --server {SERVER} --ec2-metadata {metadata} --authority {digest} --data-dir {directory}"
