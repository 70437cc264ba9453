"""Checks that identical create requests have the same outcome whether they arrive together or in sequence.

    race.py [SERVICE...]

The requests are the first example of each entry in `resources/`. An outcome is the number of successes, the error codes, and the number
of distinct values of each identifier in the responses. SHOW=1 prints the outcome of each sequence.
"""

import collections
import os
import re
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import jmespath
import model
import yaml
from botocore.exceptions import ClientError
from main import HERE, Fixtures, Report, prepare_server
from round_trip import Resource, RoundTrip
from values import field_path, walk

CLIENTS = 4
ROUNDS = 3
BARRIER_TIMEOUT_SECONDS = 60
CREATE_OPERATION = re.compile("Create|Register|Request|Allocate|Import")
IDENTIFIER = re.compile("(id|arn|version|versionnumber|revision)s?$", re.IGNORECASE)
TOKEN = re.compile("(client|idempotency)token", re.IGNORECASE)
# These differ between two responses about the same resource.
VOLATILE_FIELDS = {"ResponseMetadata", "events"}
# Each round deletes its resources.
OVERRIDES = {"deletionProtectionEnabled": False}
NOT_RACED = {
    "autoscaling:CreateOrUpdateTags ec2:CreateTags": "they overwrite tags and create no resource",
    "codedeploy:CreateDeployment": "it needs a running service",
    "ecs:RunTask ecs:StartTask ecs:PutAttributes": "they need a host",
}


class Clients:
    """Clients of one service, each with its own connection. A sequence opens the connections for the races that follow it."""

    def __init__(self, service):
        self.clients, self.barrier = [model.new_client(service) for _ in range(CLIENTS)], None
        for client in self.clients:
            # Waiting after the request is signed keeps Python's own work from spreading the requests out.
            client.meta.events.register("before-send", self.wait)

    def wait(self, **_):
        if self.barrier:
            self.barrier.wait(BARRIER_TIMEOUT_SECONDS)

    def send(self, operation, request, together):
        def call(client):
            try:
                return client._make_api_call(operation, dict(request))
            except ClientError as error:
                if error.response["ResponseMetadata"]["HTTPStatusCode"] >= 500:
                    raise
                return error.response

        self.barrier = threading.Barrier(CLIENTS) if together else None
        with ThreadPoolExecutor(CLIENTS if together else 1) as pool:
            return list(pool.map(call, self.clients))


def outcome(responses):
    counts = collections.Counter(response["Error"]["Code"] if "Error" in response else "successes" for response in responses)
    identifiers = collections.defaultdict(set)
    for location, value in walk([response for response in responses if "Error" not in response]):
        path = field_path(location)
        if isinstance(value, str | int) and IDENTIFIER.search(path[-1]) and VOLATILE_FIELDS.isdisjoint(path):
            identifiers[".".join(path)].add(value)
    counts.update({f"distinct {path}": len(values) for path, values in identifiers.items()})
    return counts


def run_round(resource, clients, together, shared_tokens):
    """Sends the request from every client, deletes the new resources, and returns the outcome."""
    trip = RoundTrip(resource, resource.examples[0], Report())
    request = trip.request(resource.create, trip.settings | OVERRIDES) | {name: uuid.uuid4().hex for name in shared_tokens}
    responses = clients.send(resource.create, request, together)
    keys = [jmespath.search(resource.key, trip.settings | response) for response in responses if "Error" not in response]
    if not keys:
        raise ClientError(responses[0], resource.create)
    for key in {repr(key): key for key in keys}.values():
        trip.key = key
        trip.send_delete()
    return outcome(responses)


def race(resource, clients, shared_tokens):
    """Returns how a race differs from a sequence, if it does."""
    expected = run_round(resource, clients, False, shared_tokens)
    if os.environ.get("SHOW"):
        print(f"{resource.service}:{resource.create}", *shared_tokens, dict(expected))
    for _ in range(ROUNDS):
        found = run_round(resource, clients, True, shared_tokens)
        if changed := [name for name in expected | found if expected[name] != found[name]]:
            return "; ".join(f"{name}: {expected[name]} in sequence, {found[name]} in a race" for name in changed)
    return None


def test(resource, clients):
    """Races separate callers, for which the SDK generates different idempotency tokens, and then retries of one call."""
    resource.complete_examples()
    fields = model.fields(resource.service, resource.create)
    tokens = [path[0] for path, shape in fields.items() if shape.metadata.get("idempotencyToken") or TOKEN.fullmatch(path[0])]
    for shared_tokens in [[], tokens] if tokens else [[]]:
        try:
            fault = race(resource, clients, shared_tokens)
        except ClientError as error:
            fault = str(error)
        if fault:
            yield f"{resource.service}:{resource.create}{' with one token' if shared_tokens else ''}: {fault}"


def main(selected):
    prepare_server()
    fixtures, raced = Fixtures(), set()
    exempt = {action for group in NOT_RACED for action in group.split()}
    served = {f"{service}:{name}" for service, names in model.served().items() for name in names}
    faults = [f"{action} is in NOT_RACED, but is not supported" for action in exempt - served]
    for service in selected or model.served():
        clients = Clients(service)
        for entry in yaml.safe_load((HERE / f"resources/{service}.yaml").read_text())["resources"]:
            if (action := f"{service}:{entry['create']}") not in exempt:
                faults += test(Resource(service, **fixtures.expand(entry)), clients)
                raced.add(action)
        required = {f"{service}:{name}" for name in model.served()[service] if CREATE_OPERATION.match(name)}
        faults += [f"{action} needs an entry in resources/{service}.yaml or in NOT_RACED" for action in required - raced - exempt]
    print(f"operations: {len(raced)} raced")
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main(sys.argv[1:])
