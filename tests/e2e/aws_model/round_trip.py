"""Creates a resource, and then changes and clears each of its fields. Reads the resource back after every step."""

import dataclasses
import fnmatch
import re

import jmespath
import model
from botocore.exceptions import ClientError
from values import (
    ABSENT,
    Pair,
    add_field,
    differences,
    field_path,
    first_values,
    get,
    replaced,
    walk,
)

EMPTY = {"string": "", "list": [], "map": {}}
# Idempotency tokens and switches of one request are not settings. The server's own tests cover the tags of every resource.
NOT_SETTINGS = re.compile(
    "(client|clientrequest|idempotency|lock)token|.*requestid|force.*|bypass.*|registryid|tags|tagspecifications", re.IGNORECASE
)


def names(patterns, path):
    return any(fnmatch.fnmatchcase(".".join(path), pattern) for group in patterns for pattern in group.split())


def matches(patterns, path):
    """Returns whether a pattern names the field or a structure around it."""
    return any(names(patterns, path[: length + 1]) for length in range(len(path)))


@dataclasses.dataclass
class Resource:
    """One entry in a file of `resources/`. Expressions are JMESPath. The last three tables map field patterns to reasons."""

    service: str
    create: str
    # Requests, with the fields that need particular values. Every other accepted field is added from the model.
    examples: list
    # Selects, from the request and its response, the fields that identify the resource in the other operations.
    key: str
    # For each operation, an expression that gives the resource's fields under the names of the request.
    read: dict
    delete: str = ""
    # Operations that change only the fields that they are given, and operations that replace all of their fields.
    patch: list = dataclasses.field(default_factory=list)
    put: list = dataclasses.field(default_factory=list)
    # Operations without values, each with the fields that it leaves. They run in this order.
    toggles: dict = dataclasses.field(default_factory=dict)
    # Fields of updates that have another name in the examples.
    aliases: dict = dataclasses.field(default_factory=dict)
    # Whether an update can turn each example into the next.
    convertible: bool = False
    # Whether the resource can still be described after its deletion.
    lingers: bool = False
    not_sent: dict = dataclasses.field(default_factory=dict)
    not_read: dict = dataclasses.field(default_factory=dict)
    not_cleared: dict = dataclasses.field(default_factory=dict)

    def operations(self):
        return {self.create, self.delete, *self.patch, *self.put, *self.toggles}

    def fields(self, operation):
        return {(self.aliases.get(path[0], path[0]), *path[1:]): shape for path, shape in model.fields(self.service, operation).items()}

    def complete_examples(self):
        identifiers = re.findall(r"(\w+):", self.key)
        given = {field_path(location) for example in self.examples for location, _ in walk(first_values(example))}
        for operation in [self.create, *self.patch, *self.put]:
            shapes = self.fields(operation)
            for path, shape in shapes.items():
                is_setting = path[0] not in identifiers and not NOT_SETTINGS.fullmatch(path[0])
                if model.is_leaf(shape) and is_setting and path not in given and not matches(self.not_sent, path):
                    add_field(self.examples, path, shapes)
                    given.add(path)


class RoundTrip:
    """The life of one example."""

    def __init__(self, resource, example, report):
        self.resource, self.example, self.report = resource, example, report
        self.settings, self.key = first_values(example), {}

    def request(self, operation, settings):
        values = settings | self.key
        fields = {path[0]: self.resource.aliases.get(path[0], path[0]) for path in model.fields(self.resource.service, operation)}
        return {name: values[own] for name, own in fields.items() if own in values}

    def call(self, operation, settings):
        response = model.call(self.resource.service, operation, self.request(operation, settings))
        if "NextLockToken" in response:
            self.key["LockToken"] = response["NextLockToken"]
        if response.get("FailedEntries"):
            raise ClientError(response | {"Error": {"Message": response["FailedEntries"]}}, operation)
        return response

    def required(self, operation, values):
        return {name: values[name] for name in model.input_shape(self.resource.service, operation).required_members if name in values}

    def read(self):
        description = {}
        for operation, expression in self.resource.read.items():
            name, *arguments = operation.split()
            request = self.required(name, description) | dict(argument.split("=") for argument in arguments)
            try:
                description |= jmespath.search(expression, self.call(name, request)) or {}
            except ClientError as error:
                if not re.search("not ?found|nosuch|not ?exist|nonexistent", str(error), re.IGNORECASE):
                    raise
        return description

    def differences(self, expected):
        found = differences({name: value for name, value in expected.items() if name not in self.key}, self.read())
        return [(path, sent, read) for path, sent, read in found if not matches(self.resource.not_read, path)]

    def verify(self, step, expected=None):
        for path, sent, read in self.differences(expected or self.settings):
            self.report.fault(self.resource, path, f"after {step}, expected {sent!r} but read {read!r}")

    def update(self, operation, settings, field):
        if operation in self.resource.patch:
            settings = self.required(operation, settings) | {field: settings[field]}
        # An update's structure can have fewer fields than the one that creates the resource.
        shapes = self.resource.fields(operation)
        for location, _ in reversed(list(walk(settings))):
            path = field_path(location)
            if isinstance(location[-1], str) and path not in shapes and path[:-1] in shapes and not model.is_leaf(shapes[path[:-1]]):
                settings = replaced(settings, location, ABSENT)
        self.call(operation, settings)

    def create(self):
        resource = self.resource
        self.key = jmespath.search(resource.key, self.settings | self.call(resource.create, self.settings))
        for operation in resource.patch + resource.put:
            for name in self.settings:
                if (name,) in resource.fields(operation) and (name,) not in resource.fields(resource.create):
                    self.update(operation, self.settings, name)
        self.verify(resource.create)
        self.report.count("written", resource, resource.create, *(field_path(location) for location, _ in walk(self.settings)))

    def swap(self, operation, location, pair):
        changed = replaced(self.settings, location, pair.second if get(self.settings, location) == pair.first else pair.first)
        self.update(operation, changed, location[0])
        self.settings = changed

    def change(self, operation, location, pair):
        self.swap(operation, location, pair)
        self.verify(f"{operation} of {'.'.join(field_path(location))}")
        self.report.count("changed", self.resource, operation, field_path(location))

    def survives(self, operation, location, empty):
        """Returns whether a request to clear a field succeeds, but leaves the value."""
        try:
            self.update(operation, replaced(self.settings, location, empty), location[0])
        except ClientError as error:
            if error.response["ResponseMetadata"]["HTTPStatusCode"] >= 500:
                raise
            self.verify(f"a rejected {operation}")
            return False
        is_unchanged = not differences(get(self.settings, location), get(self.read(), location))
        self.update(operation, self.settings, location[0])
        self.report.count("cleared", self.resource, operation, field_path(location))
        return is_unchanged

    def clear(self, operation, location, value):
        shape, path = self.resource.fields(operation)[field_path(location)], field_path(location)
        # EC2's protocol cannot express an empty list.
        has_empty = shape.type_name in EMPTY and not shape.metadata.get("min") and not shape.metadata.get("enum")
        if has_empty and (self.resource.service, shape.type_name) != ("ec2", "list"):
            empty = EMPTY[shape.type_name]
        elif operation in self.resource.put and isinstance(value, Pair):
            empty = ABSENT
        else:
            return
        if names(self.resource.not_cleared, path) or not self.survives(operation, location, empty):
            return
        # The value may be the default.
        if isinstance(value, Pair):
            self.swap(operation, location, value)
            if value.first == value.second or not self.survives(operation, location, empty):
                return
        self.report.fault(self.resource, path, f"{operation} accepts a request to clear it, but keeps the value")

    def edit_each_field(self, operation):
        for location, value in walk(self.example):
            path = field_path(location)
            if path not in self.resource.fields(operation) or path[0] in self.key or isinstance(location[-1], int):
                continue
            if not self.report.is_new(self.resource, operation, path, isinstance(value, Pair)):
                continue
            try:
                if isinstance(value, Pair):
                    self.change(operation, location, value)
                self.clear(operation, location, value)
            except ClientError as error:
                self.report.fault(self.resource, path, str(error))

    def convert(self, example):
        operation = (self.resource.patch + self.resource.put)[0]
        self.settings = {name: value for name, value in first_values(example).items() if (name,) in self.resource.fields(operation)}
        self.call(operation, self.settings)
        self.verify(f"{operation} to the next example")

    def edit(self, next_example):
        for operation in self.resource.patch + self.resource.put:
            self.edit_each_field(operation)
        for operation, expected in self.resource.toggles.items():
            self.call(operation, {})
            self.verify(operation, expected)
        if self.resource.convertible:
            self.convert(next_example)

    def send_delete(self):
        if self.resource.delete:
            self.call(self.resource.delete, self.required(self.resource.delete, self.read()) | self.settings)

    def delete(self):
        self.send_delete()
        if self.resource.delete and not self.resource.lingers and any(self.read().values()):
            self.report.fault(self.resource, (), f"it still exists after {self.resource.delete}")
