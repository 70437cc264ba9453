"""Checks that every accepted field of AWS's API reads back, and can be changed and cleared.

    main.py [SERVICE...]

The fields come from AWS's model and the compatibility page, so a newly accepted field is tested without a change here. A file in
`resources/` describes how each resource of a service is read, and gives the values that cannot be generated. An operation that writes
must be part of a resource, or be listed under `actions` with a reason. SHOW=1 prints the response fields that are never set, and UPDATE=1
writes them to the source of the compatibility page.
"""

import collections
import json
import os
import pathlib
import re
import subprocess
import sys

import jmespath
import model
import yaml
from botocore.exceptions import ClientError
from responses import Responses
from round_trip import Resource, RoundTrip
from testkit import query
from values import Pair

HERE = pathlib.Path(__file__).parent
SETTINGS = {"accept-differences": "network-acl-filters,subscription-filters,vpc-endpoint-policies", "encrypted-disks": "true", "load-balancer-domain": "lb.example"}
TAG_OPERATION = re.compile("^(Tag|Untag)|Tags")
yaml.SafeLoader.add_constructor("!pair", lambda loader, node: Pair(*loader.construct_sequence(node, deep=True)))


class Report:
    def __init__(self):
        self.faults, self.fields, self.edited = {}, collections.defaultdict(set), set()

    def fault(self, resource, path, text):
        self.faults.setdefault(f"{resource.service}:{resource.create} {'.'.join(path)}", text)

    def count(self, step, resource, operation, *paths):
        self.fields[step] |= {(resource.service, operation, path) for path in paths}

    def is_new(self, resource, *edit):
        """Several examples can have a field, which needs only one test."""
        edit = (id(resource), *edit)
        is_new = edit not in self.edited
        self.edited.add(edit)
        return is_new


class Fixtures(dict):
    """The values of `$name` in examples. Each is created when it is first used."""

    definitions = yaml.safe_load((HERE / "fixtures.yaml").read_text())

    def __missing__(self, name):
        match self.expand(self.definitions[name]):
            case [action, request, expression]:
                self[name] = jmespath.search(expression, request | model.call(*action.split(":"), request))
            case {"shell": command}:
                self[name] = subprocess.check_output(command, shell=True, text=True, stderr=subprocess.DEVNULL)
            case document:
                self[name] = json.dumps(document)
        return self[name]

    def expand(self, value):
        match value:
            case dict():
                return {name: self.expand(item) for name, item in value.items()}
            case list():
                return [self.expand(item) for item in value]
            case Pair(first, second):
                return Pair(self.expand(first), self.expand(second))
            case str():
                return re.sub(r"\$([a-z]\w+)", lambda found: self[found[1]], value)
        return value


def test(resource, report, responses):
    resource.complete_examples()
    for index, example in enumerate(resource.examples):
        trip = RoundTrip(resource, example, report)
        try:
            trip.create()
            if index == 0:
                responses.explore(resource.service, trip.key)
            trip.edit(resource.examples[(index + 1) % len(resource.examples)])
            trip.delete()
        except (ClientError, jmespath.exceptions.JMESPathError) as error:
            report.fault(resource, (f"example {index + 1}",), str(error))


def rejected_defaults(service):
    """Sends each unsupported flag with its default value. The request may fail, but not because of the flag."""
    for operation in model.served()[service]:
        shapes = model.fields(service, operation)
        for path, shape in model.fields(service, operation, rejected=True).items():
            if shape.type_name != "boolean":
                continue
            request = {path[-1]: bool(re.search("default value is (<code>)?true", shape.documentation))}
            for length in reversed(range(1, len(path))):
                request = {path[length - 1]: [request] if shapes[path[:length]].type_name == "list" else request}
            if ("HostedZoneId",) in shapes:
                request["HostedZoneId"] = "Z1"
            try:
                model.call(service, operation, request)
            except ClientError as error:
                if f"{path[-1]}:" in str(error):
                    yield f"{service}:{operation} rejects the default of {'.'.join(path)}"


def prepare_server():
    os.environ.update(query("aws env"))
    for setting in SETTINGS.items():
        subprocess.run(["ctl", "setting", "set", *setting], check=True, stdout=subprocess.DEVNULL)


def main(selected):
    prepare_server()
    report, fixtures, responses, conditional, faults = Report(), Fixtures(), Responses(), {}, []
    for service in selected or model.served():
        file = yaml.safe_load((HERE / f"resources/{service}.yaml").read_text())
        conditional[service] = file.get("conditional_responses", {})
        covered = {operation for group in file.get("actions", {}) for operation in group.split()}
        for entry in file["resources"]:
            resource = Resource(service, **fixtures.expand(entry))
            test(resource, report, responses)
            covered |= resource.operations()
        fixtures.expand(file.get("more_responses"))
        faults += rejected_defaults(service)
        missing = [name for name in model.served()[service] if not (name in covered or model.is_read(name) or TAG_OPERATION.search(name))]
        faults += [f"{service}:{name} is not in resources/{service}.yaml" for name in missing]
    faults += [f"{field}: {text}" for field, text in report.faults.items()]
    faults += responses.check(conditional)
    print("fields:", ", ".join(f"{len(fields)} {step}" for step, fields in report.fields.items()))
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main(sys.argv[1:])
