"""Sends each member of each request once, as far as this SDK knows it, and holds the answer against docs/reference/aws-compatibility.md: what is refused
there is refused by its name, and nothing else is. Every answer fits AWS's own model."""

import collections
import itertools
import os
import pathlib
import re

import boto3
from answers import watch
from botocore.config import Config
from botocore.exceptions import ClientError

PAGE = pathlib.Path(__file__).parents[3] / "docs/reference/aws-compatibility.md"
SERVICES = {"elasticfilesystem": "efs", "elasticloadbalancing": "elbv2", "monitoring": "cloudwatch"}
# Deeper are only messages that contain each other.
DEEPEST = 6
# What a request needs so that its other members are looked at.
KNOWN = {
    "taskDefinition": "members",
    "service": "members",
    "containerDefinitions": [{"name": "main", "image": "box:1", "memory": 64}],
    "ComparisonOperator": "GreaterThanThreshold",
    "MetricName": "errors",
    "desiredCount": 0,
}
# The values with which the page accepts an unsupported field.
NEUTRAL = dict(re.findall(r"^- `(\w+)`: (.*)", PAGE.read_text(), re.MULTILINE))
numbers = itertools.count()


def page():
    """Returns the operations that work, and the members of each that are refused."""
    served = collections.defaultdict(dict)
    text = PAGE.read_text()
    for line in text[text.index("## ecs\n") :].splitlines():
        if line.startswith("## "):
            service = line[3:]
        elif line.startswith("| ") and not line.lower().startswith("| operation |"):
            operation, refused = line.split(" | ")[:2]
            served[service][operation[2:]] = re.findall(r"`([\w.]+)`(?=[,:])", refused)
    return served


def value(shape, name="", depth=0):
    kind = shape.type_name
    if name in KNOWN:
        return KNOWN[name]
    if kind == "structure":
        needed = shape.required_members or list(shape.members)[:1]
        return {one: value(shape.members[one], one, depth + 1) for one in needed} if depth < DEEPEST else {}
    if kind == "list":
        return [value(shape.member, name, depth)]
    if kind == "map":
        return {"key": value(shape.value, "", depth)}
    if kind == "string":
        choices = [choice for choice in shape.enum if f"`{name}`" not in NEUTRAL.get(choice, "")]
        return choices[-1] if choices else f"x{next(numbers)}".ljust(shape.metadata.get("min", 0), "x")
    if kind == "boolean":
        return f"`{name}`" not in NEUTRAL["true"]
    return {"blob": b"x", "timestamp": 1, "double": 1.0, "float": 1.0}.get(kind, max(1, shape.metadata.get("min", 1)))


def requests(shape, is_ec2, depth=0):
    """Returns each member's path, with a request that has it and what AWS needs around it."""
    if shape.type_name == "list":
        yield from ((path, [one]) for path, one in requests(shape.member, is_ec2, depth))
    if shape.type_name != "structure" or depth > DEEPEST:
        return
    for name, member in shape.members.items():
        def around(one):
            needed = [other for other in shape.members if other in shape.required_members or other in KNOWN]
            return {**{other: value(shape.members[other], other) for other in needed}, name: one}

        own = member.serialization.get("name", name)
        own = own[0].upper() + own[1:] if is_ec2 else own
        yield (own,), around(value(member, name))
        yield from (((own, *path), around(one)) for path, one in requests(member, is_ec2, depth + 1))


config = Config(retries={"max_attempts": 1}, parameter_validation=False)


def client(service):
    return watch(boto3.client(SERVICES.get(service, service), endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=config))


ecs = client("ecs")
ecs.create_cluster()
ecs.register_task_definition(family="members", containerDefinitions=KNOWN["containerDefinitions"])
ecs.create_service(serviceName="members", taskDefinition="members", desiredCount=0)
sent, faults = collections.Counter(), []
for service, operations in page().items():
    asked = client(service)
    model = asked.meta.service_model
    for operation in sorted(set(operations) & set(model.operation_names), key=lambda one: (one.startswith("De") and "Describe" not in one, one)):
        shape = model.operation_model(operation).input_shape
        for path, request in requests(shape, service == "ec2") if shape else ():
            name = ".".join(path)
            if any(name.startswith(refused + ".") for refused in operations[operation]):
                continue
            refused = name in operations[operation]
            try:
                asked._make_api_call(operation, request)
                status, answer = 200, "done"
            except ClientError as error:
                status, answer = error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Message"]
            except AssertionError as error:
                status, answer = 500, str(error)
            sent[status] += 1
            # Other words are about the value.
            reasons = "" if refused else "(no such field|not supported)"
            by_name = re.search(rf"\b{path[-1]}: {reasons}", answer, re.IGNORECASE)
            if status >= 500 or refused != bool(by_name):
                faults.append(f"{service} {operation} {name} ({'refused' if refused else 'served'}): {answer}")
assert not faults, "\n".join(faults)
assert sent[200] > 200, "hardly any request was carried out"
print(f"{sum(sent.values())} members are taken and refused as the guide says")
