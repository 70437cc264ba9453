"""Finds the response fields that are never set, for the compatibility page."""

import contextlib
import os

import model
from botocore.exceptions import ClientError

UNSET = model.ROOT / "controlplane/server/src/front/aws/compatibility/unset.txt"
PAGING = {"nexttoken", "marker", "nextmarker", "istruncated", "truncated"}


class Responses:
    def __init__(self):
        self.unset = {}
        for service in model.served():
            model.client(service).meta.events.register("after-call", lambda service=service, **event: self.record(service, event))

    def record(self, service, event):
        if event["http_response"].status_code < 300 and (shape := event["model"].output_shape):
            self.visit(service, shape, event["parsed"])

    def visit(self, service, shape, value):
        if shape.type_name == "list":
            for item in value:
                self.visit(service, shape.member, item)
        elif shape.type_name == "structure":
            unset = self.unset.setdefault((service, shape.name), {name for name in shape.members if name.lower() not in PAGING})
            for name in shape.members.keys() & value:
                unset.discard(name)
                self.visit(service, shape.members[name], value[name])

    def explore(self, service, key):
        """Calls each read operation for which a resource's key has the required fields."""
        for operation in filter(model.is_read, model.served()[service]):
            shape = model.input_shape(service, operation)
            if not shape or set(shape.required_members) <= key.keys():
                with contextlib.suppress(ClientError):
                    model.call(service, operation, {name: key[name] for name in (shape.members if shape else ()) if name in key})

    def never_set(self, conditional):
        """`conditional` lists, by service, the fields that are set only in situations which these tests do not create."""
        found = {}
        for service, exceptions in conditional.items():
            # A data type that requests share is returned as it was written.
            written = {model.element(shape).name for name in model.served()[service] for shape in model.fields(service, name).values()}
            for (owner, shape), fields in sorted(self.unset.items()):
                if owner == service and shape not in written:
                    found[f"{service} {shape}"] = " ".join(sorted(fields - {"tags", "Tags", *exceptions.get(shape, "").split()}))
        return found

    def check(self, conditional):
        found = self.never_set(conditional)
        text = "".join(f"{shape} {fields}\n" for shape, fields in found.items() if fields)
        if os.environ.get("SHOW"):
            print(text)
        if conditional.keys() != model.served().keys():
            return []
        if os.environ.get("UPDATE"):
            UNSET.write_text(text)
        listed = {f"{service} {shape}": fields for service, shape, fields in (line.split(" ", 2) for line in UNSET.read_text().splitlines())}
        # Some data types appear only if a task has started in time, so only the listed ones are compared.
        changed = {shape: fields for shape, fields in found.items() if fields != listed.get(shape, fields)}
        return [f"{UNSET.name} is out of date (run with UPDATE=1): {shape} lacks [{fields}]" for shape, fields in changed.items()]
