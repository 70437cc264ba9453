"""What a restricted user sets up has no more rights than that user, and the operator is told about it."""

import json

from testkit import contains, ctl, eventually_contains
from testkit.aws import client, rejected

ecs, iam, secrets = map(client, ["ecs", "iam", "secretsmanager"])
CLUSTER = ecs.list_clusters()["clusterArns"][0]


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def definition(family, **fields):
    return {"family": family, "containerDefinitions": [{"name": "app", "image": "sample:v1", "memory": 32, **fields}]}


def start(family, **request):
    return ecs.run_task(taskDefinition=family, **request)["tasks"][0]["taskArn"]


def wait(task, status):
    eventually_contains(lambda: ecs.describe_tasks(tasks=[task])["tasks"][0]["lastStatus"], status)
    return ecs.describe_tasks(tasks=[task])["tasks"][0]


iam.create_user(UserName="alice")
allow = {"Effect": "Allow", "Action": ["ecs:*", "events:*"], "Resource": "*"}
iam.put_user_policy(UserName="alice", PolicyName="own", PolicyDocument=policy(allow))
key = iam.create_access_key(UserName="alice")["AccessKey"]
her_ecs, her_events = (client(name, key["AccessKeyId"], key["SecretAccessKey"]) for name in ("ecs", "events"))


def mount_options_need_use_host():
    options = {"type": "none", "o": "bind", "device": "../../../../etc"}
    volumes = [{"name": "v", "dockerVolumeConfiguration": {"driverOpts": options}}]
    rejected(her_ecs.register_task_definition, "it is needed for driverOpts of volume v", volumes=volumes, **definition("job"))


def a_rule_runs_as_its_author():
    her_ecs.register_task_definition(**definition("job"))
    her_events.put_rule(Name="nightly", ScheduleExpression="rate(1 day)")
    her_events.put_targets(Rule="nightly", Targets=[{"Id": "1", "Arn": CLUSTER, "EcsParameters": {"TaskDefinitionArn": "job"}}])
    name = json.loads(ctl("schedule list -o json"))["schedules"][0]["name"]
    ecs.register_task_definition(volumes=[{"name": "etc", "host": {"sourcePath": "/etc"}}], **definition("job"))
    contains(ctl(f"schedule run {name}", code=1), "its author alice may not run it", "roadstead:UseHost")
    contains(ctl("status"), "its author alice may not run it")
    contains(ctl("operator delete alice"), f"schedule default/{name}", "ctl operator take-over alice")
    contains(ctl("operator take-over alice"), f"schedule default/{name}")
    assert "its author" not in ctl("status")
    ctl(f"schedule run {name}")
    contains(ctl("audit --action RunSchedule"), "task-definition/job:2")


def a_denial_of_the_execution_role_stops_the_task():
    trust = {"Effect": "Allow", "Principal": {"Service": "ecs-tasks.amazonaws.com"}, "Action": "sts:AssumeRole"}
    role = iam.create_role(RoleName="execution", AssumeRolePolicyDocument=policy(trust))["Role"]["Arn"]
    secret = secrets.create_secret(Name="password", SecretString="hunter2")["ARN"]
    deny = {"Effect": "Deny", "Principal": {"AWS": role}, "Action": "secretsmanager:GetSecretValue", "Resource": "*"}
    secrets.put_resource_policy(SecretId=secret, ResourcePolicy=policy(deny))
    ecs.register_task_definition(executionRoleArn=role, **definition("reader", secrets=[{"name": "PASSWORD", "valueFrom": secret}]))
    task = wait(start("reader"), "STOPPED")
    assert "explicit deny in a resource-based policy" in task["stoppedReason"] and "startedAt" not in task, task


def a_shell_needs_enable_execute_command():
    closed, opened = start("job:1"), start("job:1", enableExecuteCommand=True)
    for task in closed, opened:
        wait(task, "RUNNING")
    contains(ctl(f"exec {closed} -- /sample-service --help", code=1), "execute command was not enabled")
    ctl(f"exec {opened} -- /sample-service --help")


mount_options_need_use_host()
a_rule_runs_as_its_author()
a_denial_of_the_execution_role_stops_the_task()
a_shell_needs_enable_execute_command()
