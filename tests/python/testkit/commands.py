"""Runs `ctl` and other programs, and checks their output."""

import json
import shlex
import subprocess


def execute(command, stdin="", code=0, timeout=240, env=None):
    """Runs a list of arguments or a command line, without a shell. The exit code must be `code`, unless that is None."""
    arguments = shlex.split(command) if isinstance(command, str) else command
    result = subprocess.run(arguments, input=stdin, env=env, capture_output=True, text=True, timeout=timeout, check=False)
    assert code in (None, result.returncode), f"`{command}` exited with code {result.returncode}:\n{result.stderr}{result.stdout}"
    return result


def run(command, stdin="", **options):
    """Like `execute`, but returns standard error followed by standard output."""
    result = execute(command, stdin, **options)
    return result.stderr + result.stdout


def output(command, stdin="", **options):
    """Like `execute`, but returns standard output."""
    return execute(command, stdin, **options).stdout


def try_output(command):
    """Returns standard output, even if the command fails."""
    return output(command, code=None, timeout=60)


def ctl(line, stdin="", **options):
    """Runs `ctl`, and returns standard error followed by standard output."""
    return run(f"ctl {line}", stdin, **options)


def query(line):
    """Runs `ctl`, and returns its parsed JSON output."""
    return json.loads(output(f"ctl {line} -o json"))


def contains(text, *parts):
    missing = [part for part in parts if part not in text]
    assert not missing, f"{missing} not found in:\n{text}"
