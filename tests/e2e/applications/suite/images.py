"""Adds an application's files to a runtime image. Unlike a Dockerfile build, this does not unpack the runtime."""

import json
import os
import tempfile

from cluster import import_images, step
from harness import ROOT
from testkit import run

from .application import FOLDER, VERSIONS

ARCHIVES = dict(json.loads(os.environ["ARCHIVES"]))


def load(*runtimes):
    step(f"importing {', '.join(runtimes)}")
    import_images([ARCHIVES[runtime] for runtime in runtimes])


def build(name, runtime, files):
    """Imports the runtime, and NAME:VERSION for each version. `files` maps sources, which may contain `{version}`, to destinations."""
    step(f"building {name}")
    with tempfile.TemporaryDirectory(dir=ROOT) as work:
        layout = f"{work}/layout"
        os.mkdir(layout)
        run(f"tar --extract --file {ARCHIVES[runtime]} --directory {layout}")
        base = run(f"umoci list --layout {layout}").strip()

        for version in VERSIONS:
            tag = f"{name}:{version}"
            run(f"umoci config --image {layout}:{base} --tag {tag} --config.env VERSION={version} --config.workingdir /app")
            for source, destination in files.items():
                run(f"umoci insert --image {layout}:{tag} {FOLDER / source.format(version=version)} {destination}")

        run(f"tar --create --file {work}/images.tar --directory {layout} .")
        import_images([f"{work}/images.tar"])
