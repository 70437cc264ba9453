"""Times the creation of a stack, from its change set on, against its service alone. tests/bench/stacks.sh runs it."""

import json
import statistics
import time
from pathlib import Path

from harness import cdk, cloudformation, ecs, stack, write_image
from testkit import eventually

ROUNDS = 3


def timed(start, is_done):
    began = time.monotonic()
    start()
    eventually(is_done, 120, description="the end of a round")
    return time.monotonic() - began


def create_stack():
    names = {"StackName": "Web", "ChangeSetName": "first"}
    cloudformation.create_change_set(**names, ChangeSetType="CREATE", TemplateBody=template, Capabilities=["CAPABILITY_IAM"])
    cloudformation.execute_change_set(**names)


def service_alone():
    """Replaces the stack's service with an equal one, behind the same target group."""
    resources = cloudformation.describe_stack_resources(StackName="Web")["StackResources"]
    [arn] = [resource["PhysicalResourceId"] for resource in resources if resource["ResourceType"] == "AWS::ECS::Service"]
    cluster, name = arn.split("/")[1:]

    def describe():
        return ecs.describe_services(cluster=cluster, services=[name])["services"][0]

    fields = ("taskDefinition", "desiredCount", "loadBalancers", "networkConfiguration", "healthCheckGracePeriodSeconds", "launchType")
    request = {field: describe()[field] for field in fields}
    ecs.delete_service(cluster=cluster, service=name, force=True)
    eventually(lambda: describe()["status"] == "INACTIVE", 120, description="the service's deletion")

    return timed(
        lambda: ecs.create_service(cluster=cluster, serviceName=name, **request),
        lambda: describe()["deployments"][0]["rolloutState"] == "COMPLETED",
    )


# The first deployment pushes and pulls the image.
write_image("v1")
cdk("bootstrap -c stack=Web")
cdk("deploy -c stack=Web --require-approval never")
template = json.dumps(json.loads(Path("cdk.out/Web.template.json").read_text()))

stacks, services = [], []
for _ in range(ROUNDS):
    identifier = stack("Web")["StackId"]
    cloudformation.delete_stack(StackName="Web")
    eventually(lambda identifier=identifier: stack(identifier)["StackStatus"] == "DELETE_COMPLETE", 120, description="the stack's deletion")

    stacks.append(timed(create_stack, lambda: stack("Web")["StackStatus"] == "CREATE_COMPLETE"))
    services.append(service_alone())

whole, alone = statistics.median(stacks), statistics.median(services)
print(f"{len(json.loads(template)['Resources'])} resources: {whole:.1f} s; the service alone: {alone:.1f} s; the goal: {2 * alone + 5:.1f} s")
