#!/usr/bin/env python3
"""Writes the software bill of materials (CycloneDX) and the third-party licences of one package.

    inventory.py TARGET SBOM LICENSES
"""

import dataclasses
import json
import re
import subprocess
import sys
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
NOTICE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)(?!.*\.rs$)", re.IGNORECASE)


@dataclasses.dataclass
class Component:
    kind: str
    name: str
    version: str
    license: str
    texts: list[str]


def output(*command: str) -> str:
    return subprocess.check_output(command, cwd=REPOSITORY, text=True)


def crates(target: str) -> Iterator[Component]:
    """`cargo metadata` alone would include the tests' dependencies and features. The demo's two programs are in roadstead-tests."""
    selection = "--package=roadstead-tests" if "linux" in target else "--no-default-features"
    tree = output("cargo", "tree", "--locked", "--package=roadstead-cli", selection, "--target", target, "--edges=normal,no-proc-macro", "--prefix=none")
    linked = set(re.findall(r"^(\S+) v(\S+)", tree, re.MULTILINE))
    for crate in json.loads(output("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", target))["packages"]:
        if crate["source"] and (crate["name"], crate["version"]) in linked:
            files = sorted(path for path in Path(crate["manifest_path"]).parent.rglob("*") if NOTICE.match(path.name) and path.is_file())
            texts = [path.read_text("utf-8", "replace") for path in files]
            credit = f"This crate has no licence file. Its authors: {', '.join(crate['authors']) or crate['repository']}"
            yield Component("cargo", crate["name"], crate["version"], re.sub(" ?/ ?", " OR ", crate["license"]), texts or [credit])


def others(target: str) -> Iterator[Component]:
    yield Component("generic", "rust-std", output("rustc", "--version").split()[1], "MIT OR Apache-2.0", ["Copyright (c) The Rust Project Contributors"])
    if "linux" not in target:
        return
    package = "libc6-dev" if target.startswith(output("uname", "-m").strip()) else "libc6-dev-arm64-cross"
    texts = [Path(path).read_text("utf-8") for path in (f"/usr/share/doc/{package}/copyright", "/usr/share/common-licenses/LGPL-2.1")]
    yield Component("generic", "glibc", output("dpkg-query", "--show", "--showformat=${Version}", package), "LGPL-2.1-or-later", texts)
    for section in (REPOSITORY / "controlplane/console/web/vendor/LICENSES.txt").read_text("utf-8").split("==== ")[1:]:
        title, text = section.split("\n", 1)
        name, version = title.rsplit("@", 1)
        known = {"Apache License": "Apache-2.0", "Permission is hereby granted, free of charge": "MIT"}
        [identifier] = [identifier for phrase, identifier in known.items() if phrase in text]
        yield Component("npm", name, version, identifier, [text])


def bill_of_materials(components: list[Component]) -> str:
    version = re.findall(r'^version = "(.*)"', (REPOSITORY / "Cargo.toml").read_text(), re.MULTILINE)[0]
    entries = [
        {
            "type": "library", "name": part.name, "version": part.version, "licenses": [{"expression": part.license}],
            "purl": f"pkg:{part.kind}/{urllib.parse.quote(part.name)}@{urllib.parse.quote(part.version)}",
        }
        for part in components
    ]
    product = {"type": "application", "name": "roadstead", "version": version}
    return json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": product}, "components": entries}, indent=2)


def licenses(components: list[Component]) -> str:
    """Lists each text once, below the components that have it."""
    titles: dict[str, list[str]] = {}
    for part in components:
        for text in part.texts:
            titles.setdefault(text.strip(), []).append(f"==== {part.name} {part.version} ({part.license})\n")
    return "".join(f"{''.join(names)}\n{text}\n\n" for text, names in titles.items())


def main(target: str, sbom: str, notices: str) -> None:
    components = [*others(target), *crates(target)]
    Path(sbom).write_text(bill_of_materials(components) + "\n", "utf-8")
    Path(notices).write_text(licenses(components), "utf-8")


if len(sys.argv) != 4:
    sys.exit(__doc__)
main(*sys.argv[1:])
