"""Creates, changes, imports, clears and destroys every resource of resources.yaml with Terraform, and reports all failures at the end.

    check.py MIRROR [PATTERN]

MIRROR has one version of the AWS provider. PATTERN selects resources by address, with those that they refer to.
"""

import json
import os
import re
import subprocess
import sys
from fnmatch import fnmatchcase
from pathlib import Path

import yaml

HERE = Path(__file__).parent
RESOURCES = yaml.safe_load((HERE / "resources.yaml").read_text())
UNCHANGED = yaml.safe_load((HERE / "unchanged.yaml").read_text())
ARROW = re.compile(" [-=]> ")
REFERENCE = re.compile(r"\$(\w+\.\w+)\.(\w+)")
CREATE, CHANGE, CLEAR = "create", "change", "clear"
failures = []


def fail(step, text):
    failures.append(step)
    print(f"{step}: {text}", file=sys.stderr, flush=True)


def terraform(*arguments):
    return subprocess.run(["terraform", *arguments], capture_output=True, text=True, check=False)


def value_at(step, value):
    if isinstance(value, dict):
        return {value_at(step, key): value_at(step, item) for key, item in value.items()}
    if isinstance(value, list):
        return [value_at(step, item) for item in value]
    if not isinstance(value, str):
        return value
    text = ARROW.split(value)[0 if step == CREATE else -1]
    if text.isdigit() and text != value:
        return int(text)
    return None if text == "null" else REFERENCE.sub(r"${aws_\1.\2}", text)


def block_at(step, body, schema):
    """Returns a block in Terraform's JSON syntax. Arguments that this version of the provider lacks are left out."""
    result = {}
    for name, value in body.items():
        attribute, nested = schema.get("attributes", {}).get(name), schema.get("block_types", {}).get(name)
        rule = attribute or nested
        if not rule:
            continue
        stays = rule.get("required") or rule.get("min_items") or " => " in str(value) or name in body.get("_unclearable", "").split()
        if step == CLEAR and " -> " in str(value) and not stays:
            continue
        if nested:
            items = value if isinstance(value, list) else [value]
            result[name] = [block_at(step, item, nested["block"]) for item in items if step in item.get("_only", step)]
            continue
        value = value_at(step, value)
        match attribute["type"], value:
            case "string", dict() | list():
                value = json.dumps(value, sort_keys=True, separators=(",", ":"))
            case [_, ["object", fields]], list():
                value = [dict.fromkeys(fields) | item for item in value]
        result[name] = value
    return result


def listed(kind, reasons=UNCHANGED):
    return [name for reason in reasons for kinds, names in UNCHANGED[reason].items() if fnmatchcase(kind, kinds) for name in names.split()]


def arguments_of(schema, skipped, prefix=""):
    for name, rule in (schema.get("attributes", {}) | schema.get("block_types", {})).items():
        if any(fnmatchcase(prefix + name, pattern) for pattern in skipped):
            continue
        if "block" in rule:
            yield from arguments_of(rule["block"], skipped, f"{prefix}{name}.")
        elif rule.get("required") or rule.get("optional"):
            yield prefix + name


def values_of(resource, argument):
    values = [[resource]]
    for name in argument.split("."):
        values = [block.get(name) for blocks in values for block in blocks or []]
    return sorted(json.dumps(value, sort_keys=True) for value in values if value)


def kind_of(address):
    return address.split(".")[0]


class Project:
    def __init__(self, mirror, pattern="."):
        Path("terraform.rc").write_text(f'provider_installation {{\n filesystem_mirror {{ path = "{mirror}" }}\n}}\n')
        os.environ.update(TF_CLI_CONFIG_FILE="terraform.rc", CHECKPOINT_DISABLE="1", TF_IN_AUTOMATION="1", GOGC="400")
        Path("provider.tf").write_text('provider "aws" {\n region = "eu-west-1"\n max_retries = 2\n}\n')
        initialised = terraform("init")
        assert initialised.returncode == 0, initialised.stderr
        (provider,) = json.loads(terraform("providers", "schema", "-json").stdout)["provider_schemas"].values()
        self.schemas = {kind.removeprefix("aws_"): schema["block"] for kind, schema in provider["resource_schemas"].items()}
        version = int(re.search(r'version += "(\d+)', Path(".terraform.lock.hcl").read_text())[1])
        available = [address for address, body in RESOURCES.items() if body.get("_provider", 0) <= version]
        pending = [address for address in available if re.search(pattern, address)]
        self.kinds = sorted(set(map(kind_of, pending)))
        self.resources = {}
        while pending:
            address = pending.pop()
            self.resources[address] = {"tags": {"team": "a -> b", "old -> new": "yes"}} | RESOURCES[address]
            pending += [other for other, _ in REFERENCE.findall(str(RESOURCES[address])) if other not in self.resources]

    def write(self, step, state=None):
        """With a state, the configuration imports the resources of that state."""
        configuration = {"resource": {}, "import": []}
        for address, body in self.resources.items():
            kind, name = address.split(".")
            block = block_at(step, body, self.schemas[kind])
            block["depends_on"] = [f"aws_{other}" for other, _ in REFERENCE.findall(str(body))]
            ignored = body.get("_ignored", "").split()
            if state:
                identifier = body.get("_import", "{id}")
                if not identifier:
                    continue
                if address in state:
                    configuration["import"].append({"to": f"aws_{address}", "id": identifier.format(**state[address])})
                ignored += [name for name in listed(kind, ["only Terraform uses it"]) if name in self.schemas[kind]["attributes"]]
                ignored += body.get("_unreadable", "").split()
            block["lifecycle"] = {"ignore_changes": ignored}
            configuration["resource"].setdefault(f"aws_{kind}", {})[name] = block
        Path("main.tf.json").write_text(json.dumps({key: value for key, value in configuration.items() if value}, indent=1))

    def check_coverage(self, before, after):
        """Each argument must differ between the two states, or be listed in unchanged.yaml."""
        for kind in self.kinds:
            pairs = [(before[address], after[address]) for address in before.keys() & after.keys() if kind_of(address) == kind]
            arguments = arguments_of(self.schemas[kind], listed(kind))
            same = [name for name in arguments if all(values_of(old, name) == values_of(new, name) for old, new in pairs)]
            if same:
                fail("coverage", f"{kind}: neither changed nor listed in unchanged.yaml: {' '.join(same)}")


def apply(step, action, *flags):
    """Applies a plan that may contain only this action, and returns the state."""
    result = terraform("apply", "-json", "-auto-approve", "-parallelism=100", "-refresh=false", *flags)
    for event in map(json.loads, result.stdout.splitlines()):
        if event["type"] == "planned_change" and event["change"]["action"] != action:
            fail(step, event["@message"])
        elif event["@level"] == "error":
            fail(step, " ".join(event["diagnostic"].get(field, "") for field in ["address", "summary", "detail"]))
        elif event["type"] == "change_summary":
            print(event["@message"], flush=True)
    if result.returncode:
        fail(step, f"Terraform exited with code {result.returncode} {result.stderr}")
    resources = json.loads(Path("terraform.tfstate").read_text())["resources"]
    return {f"{item['type'].removeprefix('aws_')}.{item['name']}": instance["attributes"] for item in resources for instance in item["instances"]}


def expect_no_changes(step, *flags):
    result = terraform("plan", "-no-color", "-parallelism=100", "-compact-warnings", *flags)
    if result.returncode or not re.search("No changes|to import, 0 to add, 0 to change, 0 to destroy", result.stdout):
        changes = []
        for title, body in re.findall(r"^  # (aws_.*?)\n(.*?)^    }", result.stdout, re.MULTILINE | re.DOTALL):
            if "be imported" not in title:
                changes += [title, *re.findall(r"^   +[-+~] .*" if "updated" in title else ".*forces replacement", body, re.MULTILINE)]
        fail(f"plan after {step}", "\n".join(["", *changes, result.stderr]))


def expect_no_announced_stop():
    """`ctl plan terraform` must not warn of anything that the apply gets past. This control plane has no hosts."""
    result = terraform("plan", "-no-color", "-refresh=false", "-parallelism=100", "-out=plan.bin")
    assert result.returncode == 0, result.stderr
    plan = terraform("show", "-json", "plan.bin").stdout
    report = subprocess.run(["ctl", "plan", "terraform", "-", "-o", "json"], input=plan, capture_output=True, text=True, check=False)
    assert report.stdout, report.stderr
    for finding in json.loads(report.stdout)["findings"]:
        if finding["outcome"] not in ["NO_EFFECT", "NO_HOST", "UNKNOWN"]:
            fail("check", json.dumps(finding))


def main():
    Path("project").mkdir()
    os.chdir("project")
    for name in "ab":
        request = f"-newkey rsa:2048 -nodes -subj /CN=shop.example -addext subjectAltName=DNS:shop.example -keyout {name}.key -out {name}.pem"
        subprocess.run(["openssl", "req", "-x509", *request.split()], check=True, capture_output=True)
    accepted = "accept-differences network-acl-filters,subscription-filters"
    for setting in [accepted, "efs-assume encrypted-storage,backed-up", "encrypted-disks true", "load-balancer-domain lb.example"]:
        subprocess.run(["ctl", "setting", "set", *setting.split()], check=True, stdout=subprocess.DEVNULL)
    project = Project(*sys.argv[1:])
    states = {}
    for step, action in [(CREATE, "create"), (CHANGE, "update"), (CLEAR, "update")]:
        project.write(step)
        if step == CREATE:
            expect_no_announced_stop()
        states[step] = apply(step, action)
        expect_no_changes(step)
        if step == CHANGE:
            project.check_coverage(states[CREATE], states[CHANGE])
            project.write(step, states[step])
            expect_no_changes("import", "-state=empty.tfstate")
    apply("destroy", "delete", "-destroy")
    assert not failures, f"failed: {', '.join(dict.fromkeys(failures))}"


if __name__ == "__main__":
    main()
