"""Ansible creates, changes and deletes a security group and a log group. A repeated run changes nothing."""

import json
import os
import subprocess
import sys
from pathlib import Path

from harness import ec2, logs

VPC = ec2.describe_vpcs()["Vpcs"][0]["VpcId"]


def play(security_group, log_group, **common):
    """Runs each module twice. Only the first run may report a change."""
    modules = {
        "amazon.aws.ec2_security_group": {"name": "web", "description": "web", "vpc_id": VPC, **security_group, **common},
        "amazon.aws.cloudwatchlogs_log_group": {"log_group_name": "/web", **log_group, **common},
    }
    tasks = [
        {module: arguments, "register": "result", "failed_when": f"result is failed or result.changed != {changed}"}
        for changed in (True, False)
        for module, arguments in modules.items()
    ]
    Path("playbook.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
    command = ["ansible-playbook", "--extra-vars", f"ansible_python_interpreter={sys.executable}", "playbook.yml"]
    environment = {**os.environ, "LC_ALL": "C.UTF-8", "ANSIBLE_REMOTE_TMP": str(Path("tmp").resolve())}
    subprocess.run(command, stdin=subprocess.DEVNULL, env=environment, timeout=300, check=True)


def describe_groups():
    security_groups = ec2.describe_security_groups(Filters=[{"Name": "group-name", "Values": ["web"]}])["SecurityGroups"]
    return security_groups + logs.describe_log_groups(logGroupNamePrefix="/web")["logGroups"]


for port, days, tags in [(80, 7, {"team": "shop", "stage": "test"}), (443, 30, {"team": "web", "owner": "ada"})]:
    rules = [
        {"proto": "tcp", "ports": [port], "cidr_ip": "0.0.0.0/0"},
        {"proto": "tcp", "ports": [9000], "group_name": "web", "rule_desc": f"peers of {tags['team']}"},
    ]
    play({"rules": rules}, {"retention": days}, tags=tags)
    security_group, log_group = describe_groups()
    assert {rule["FromPort"] for rule in security_group["IpPermissions"]} == {port, 9000}, security_group
    assert {tag["Key"]: tag["Value"] for tag in security_group["Tags"]} == tags, security_group
    assert log_group["retentionInDays"] == days, log_group
    assert logs.list_tags_for_resource(resourceArn=log_group["logGroupArn"])["tags"] == tags

play({}, {}, state="absent")
assert describe_groups() == []
