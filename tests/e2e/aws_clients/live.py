"""Helpers for the scripts that use AWS's SDK against a cluster with a host."""

import json
import subprocess
import time

import boto3
from botocore.exceptions import ClientError

ENV = json.loads(subprocess.check_output(["ctl", "aws", "env", "-o", "json"]))


def client(name, key=ENV["AWS_ACCESS_KEY_ID"], secret=ENV["AWS_SECRET_ACCESS_KEY"]):
    return boto3.client(name, "eu-west-1", endpoint_url=ENV["AWS_ENDPOINT_URL"], aws_access_key_id=key, aws_secret_access_key=secret)


def run(command):
    return subprocess.run(command.split(), capture_output=True, text=True, timeout=60, check=False).stdout


def eventually(command, expected):
    """Waits until the output of a command line or function contains the expected text."""
    deadline = time.monotonic() + 60
    while expected not in (output := command() if callable(command) else run(command)):
        assert time.monotonic() < deadline, f"`{command}` printed {output!r}, not {expected!r}"
        time.sleep(0.2)


def rejected(call, expected, **request):
    try:
        call(**request)
    except ClientError as error:
        assert expected in str(error), error
    else:
        raise AssertionError(f"{request} was accepted")
