"""Deploys the application, network, scheduled and queue patterns of aws-ecs-patterns."""

import json
import os
import re
from pathlib import Path

import boto3
from harness import ADDRESS, cdk, ecs, get, inventory, output, run, write_image
from testkit import eventually

write_image("v1")
# A function's code is far above the size limit of staged files.
Path("function").mkdir()
Path("function/bootstrap").write_bytes(os.urandom(8 << 20))
cdk("bootstrap -c stack=Queue")
role = boto3.client("iam").create_role(
    RoleName="worker",
    AssumeRolePolicyDocument=json.dumps(
        {"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ecs-tasks.amazonaws.com"}}]}
    ),
)["Role"]
before = inventory()


def scheduled_exit_codes(cluster):
    arns = ecs.list_tasks(cluster=cluster, desiredStatus="STOPPED")["taskArns"]
    tasks = ecs.describe_tasks(cluster=cluster, tasks=arns)["tasks"] if arns else []
    return [task["containers"][0].get("exitCode") for task in tasks if "Scheduled" in task["taskDefinitionArn"]]


for kind in ("Fargate", "Ec2"):
    cdk(f"deploy -c stack={kind} --require-approval never")
    assert get(output(kind, "ApplicationLoadBalancerDNS")).startswith("v1 ")
    assert get(output(kind, "NetworkLoadBalancerDNS"), 8081).startswith("v1 ")
    cluster = output(kind, "ClusterName")
    eventually(lambda cluster=cluster: 0 in scheduled_exit_codes(cluster), 120, description="a scheduled run")

    # The repository's custom resource must delete this image first.
    run(f"docker build --quiet --tag {ADDRESS}/images:1 app && ctl registry login && docker push {ADDRESS}/images:1")
    cdk(f"destroy -c stack={kind} --force")
    assert inventory() == before, (kind, before, inventory())

# The queues, the role that reads them and the function stay in AWS. The rejection names all of them, and leaves nothing.
rejection = cdk("deploy -c stack=Queue --require-approval never", code=1)
unbound = dict(re.findall(r"- (\w+) \((AWS::[\w:]+)\)", rejection))
assert sorted(unbound.values()) == ["AWS::IAM::Policy", "AWS::IAM::Role", "AWS::Lambda::Function", "AWS::SQS::Queue", "AWS::SQS::Queue"], rejection
assert inventory() == before

for name, kind in unbound.items():
    values = {
        "AWS::IAM::Role": f"--ref worker --attribute Arn={role['Arn']}",
        "AWS::Lambda::Function": "--ref producer",
        "AWS::SQS::Queue": "--attribute QueueName=jobs --attribute Arn=arn:aws:sqs:eu-west-1:123456789012:jobs",
    }
    run(f"ctl stack bind Queue {name} {values.get(kind, '')}")
cdk("deploy -c stack=Queue --require-approval never")

arn = output("Queue", "Service")
[service] = ecs.describe_services(cluster=arn.split("/")[1], services=[arn])["services"]
definition = ecs.describe_task_definition(taskDefinition=service["taskDefinition"])["taskDefinition"]
assert service["runningCount"] == 1 and definition["taskRoleArn"] == role["Arn"], service
assert {"name": "QUEUE_NAME", "value": "jobs"} in definition["containerDefinitions"][0]["environment"]

cdk("destroy -c stack=Queue --force")
assert inventory() == before, (before, inventory())
