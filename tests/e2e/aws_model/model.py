"""AWS's API model, limited to the operations and fields that the compatibility page lists as accepted."""

import functools
import os
import pathlib
import re

import boto3
from botocore.config import Config

ROOT = pathlib.Path(__file__).parents[3]
SDK_NAMES = {"elasticfilesystem": "efs", "elasticloadbalancing": "elbv2", "monitoring": "cloudwatch"}
# WAF's statements contain each other, so they count as one value.
OPAQUE_SHAPES = {"Statement"}


@functools.cache
def served():
    """Returns the rejected fields of each supported operation, by service."""
    services = {}
    page = (ROOT / "docs/reference/aws-compatibility.md").read_text()
    for line in page[page.index("## ecs\n") :].splitlines():
        if line.startswith("## "):
            operations = services[line[3:]] = {}
        elif line.startswith("| ") and not line.startswith("| Operation |"):
            operation, rejected = line[2:].split(" | ")[:2]
            operations[operation] = set(re.findall(r"`([\w.]+)`(?=[,:])", rejected))
    # A stack's fields take effect over time, so tests/e2e/stacks and the server's tests cover them.
    del services["cloudformation"]
    return services


def new_client(service):
    config = Config(retries={"total_max_attempts": 1}, parameter_validation=False)
    return boto3.client(SDK_NAMES.get(service, service), endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=config)


client = functools.cache(new_client)


def call(service, operation, request):
    return client(service)._make_api_call(operation, request)


def input_shape(service, operation):
    return client(service).meta.service_model.operation_model(operation).input_shape


def is_read(operation):
    return operation.startswith(("Describe", "List", "Get", "BatchGet", "BatchCheck", "Filter", "Test"))


def element(shape):
    return element(shape.member) if shape.type_name == "list" else shape


def is_leaf(shape):
    inner = element(shape)
    return inner.type_name != "structure" or not inner.members or inner.name in OPAQUE_SHAPES


def wire_name(service, name, shape):
    name = shape.serialization.get("name", name) if service in ("ec2", "route53") else name
    return shape.serialization.get("queryName", name[0].upper() + name[1:]) if service == "ec2" else name


@functools.cache
def fields(service, operation, rejected=False):
    """Returns the shape of each accepted (or rejected) field by its path. A structure comes before its fields."""
    found = {}

    def visit(shape, path, wire_path):
        for name, member in element(shape).members.items():
            on_wire = (*wire_path, wire_name(service, name, member))
            is_rejected = ".".join(on_wire) in served()[service][operation]
            if is_rejected == rejected:
                found[(*path, name)] = member
            if not is_rejected and not is_leaf(member):
                visit(member, (*path, name), on_wire)

    if shape := input_shape(service, operation):
        visit(shape, (), ())
    return found
