"""The life of a load-balanced Fargate service with a Docker asset. No request may fail, and nothing may be left."""

import json

import boto3
from harness import (
    cdk,
    ecs,
    events,
    get,
    inventory,
    output,
    run,
    stack,
    traffic,
    write_image,
)
from testkit import eventually

DEPLOY = "deploy -c stack=Web --require-approval never"

write_image("v1")
# This application has stacks in two regions, and CDK bootstraps both.
cdk("bootstrap -c stack=Shared")
assert "no changes" in cdk("bootstrap -c stack=Web")
before = inventory()

cdk("deploy -c stack=Shared --all --require-approval never")
for name, region in (("Near", "eu-west-1"), ("Far", "us-west-2")):
    assert boto3.client("cloudformation", region).describe_stacks(StackName=name)["Stacks"]
    assert boto3.client("ssm", region).get_parameter(Name=f"/{name}")["Parameter"]["Value"] == output("Shared", "Logs")
cdk("destroy -c stack=Shared --all --force")

cdk(DEPLOY)
host = output("Web", "LoadBalancerDNS")
assert get(host).startswith("v1 "), get(host)
assert "There were no differences" in cdk("diff -c stack=Web")

cdk("deploy -c stack=Lookup --require-approval never")
assert output("Lookup", "Subnets") == "2 public, 2 private"
assert len(output("Lookup", "Zones").split(",")) >= 2
cdk("destroy -c stack=Lookup --force")

write_image("v2")
difference = cdk("diff -c stack=Web")
assert "AWS::ECS::TaskDefinition" in difference and "replace" in difference and "Could not" not in difference, difference

with traffic(host) as answers:
    cdk(DEPLOY)
    assert get(host).startswith("v2 ")

    write_image("crash", '["/sample-service", "--no-such-flag"]')
    failure = cdk(DEPLOY, code=1)
    assert stack("Web")["StackStatus"] == "UPDATE_ROLLBACK_COMPLETE"
    [cause] = [event["ResourceStatusReason"] for event in events("Web") if event["ResourceStatus"] == "UPDATE_FAILED"]
    assert "exit" in cause and cause[:60] in failure, (cause, failure)
    assert "Web" in [problem["name"] for problem in json.loads(run("ctl status -o json", code=None))["problems"]]
    assert get(host).startswith("v2 ")

    write_image("v3")
    assert "hotswapped" in cdk(f"{DEPLOY} --hotswap")
    eventually(lambda: all(get(host).startswith("v3 ") for _ in range(10)), 120, description="the swapped version")
    assert stack("Web")["StackStatus"] == "UPDATE_ROLLBACK_COMPLETE"

assert {answer.split()[0] for answer in answers} == {"v1", "v2", "v3"}

# As in AWS, the stack does not know the revision that the swap has registered.
cdk("destroy -c stack=Web --force")
[swapped] = ecs.list_task_definitions()["taskDefinitionArns"]
ecs.deregister_task_definition(taskDefinition=swapped)
assert inventory() == before, (before, inventory())
