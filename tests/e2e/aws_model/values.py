"""Example requests: generates their values from the model, edits them, and compares them with responses."""

import copy
import dataclasses
import datetime
import json

from model import element

ABSENT = object()


@dataclasses.dataclass
class Pair:
    """The value with which a field is created, and the value to which it is changed."""

    first: object
    second: object


def generate(shape):
    match shape.type_name:
        case "list":
            pair = generate(shape.member)
            return Pair([pair.first], [pair.second])
        case "map":
            return Pair({"a": "one"}, {"b": "two"})
        case "boolean":
            return Pair(True, False)
        case "string":
            return Pair(shape.enum[0], shape.enum[-1]) if shape.enum else Pair("one", "two")
        case "timestamp":
            return Pair(*(datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2080, 2081)))
        case "structure":
            return Pair({"a": "one"}, {"b": "two"}) if shape.is_document_type else {}
    low = max(shape.metadata.get("min", 0), 0)
    return Pair(low + 6, low + 7)


def first_values(example):
    if isinstance(example, dict):
        return {name: first_values(value) for name, value in example.items()}
    if isinstance(example, list):
        return [first_values(value) for value in example]
    return copy.deepcopy(example.first) if isinstance(example, Pair) else example


def walk(value, location=()):
    """Yields each nested value with its location, which consists of field names and list indexes."""
    children = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for step, child in children:
        yield (*location, step), child
        yield from walk(child, (*location, step))


def field_path(location):
    return tuple(step for step in location if isinstance(step, str))


def get(value, location):
    for step in location:
        try:
            value = value[step]
        except (LookupError, TypeError):
            return None
    return value


def replaced(request, location, value):
    request = copy.deepcopy(request)
    parent = get(request, location[:-1])
    if value is ABSENT:
        del parent[location[-1]]
    else:
        parent[location[-1]] = value
    return request


def add_field(examples, path, shapes):
    """Adds a field with generated values to the first example that has the most of its parent structures."""
    parents = [(field_path(location), value) for example in examples for location, value in [((), example), *walk(example)]]
    parents = [(start, value) for start, value in parents if isinstance(value, dict) and path[: len(start)] == start]
    start, parent = max(parents, key=lambda found: len(found[0]))
    for length in range(len(start) + 1, len(path)):
        shape, child = shapes[path[:length]], {}
        parent[path[length - 1]] = child if element(shape) is shape else [child]
        parent = child
    parent[path[-1]] = generate(shapes[path])


def parsed(value):
    """Policies are compared as JSON."""
    if isinstance(value, str) and value.startswith("{"):
        try:
            return json.loads(value)
        except ValueError:
            pass
    return value.decode() if isinstance(value, bytes) else value


def differences(sent, read, path=()):
    """Returns the fields of a request that a description lacks or has changed. The order of lists does not matter."""
    sent, read = parsed(sent), parsed(read)
    if isinstance(sent, dict) and isinstance(read or {}, dict):
        return [found for name, value in sent.items() for found in differences(value, (read or {}).get(name), (*path, name))]
    if isinstance(sent, list) and isinstance(read, list) and len(sent) == len(read):
        return [found for value in sent for found in min((differences(value, other, path) for other in read), key=len)]
    # Clients read an absent flag as false.
    return [] if sent == read or (sent is False and read is None) else [(path, sent, read)]
