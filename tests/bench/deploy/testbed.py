"""The machines and the state that all rows share."""

import os
import shutil
import time
from pathlib import Path

from . import engine, kamal
from .announcements import Announcement, Announcements
from .application import Application
from .engine import Engine
from .network import Machine, Network
from .process import Process, wait_for
from .roadstead import SITE, Cluster
from .settings import Settings
from .table import CURRENT, EARLIER, Results


class Testbed:
    def __init__(self, settings: Settings, downloads: Path, network: Network, results: Results) -> None:
        self.settings = settings
        self.network = network
        self.results = results
        self.announcements = Announcements()
        self.plain_registry = kamal.start_registry(network.add_machine("registry"))

        if settings.builder == "docker":
            engine.mount_docker_root(network.folder)
        self.developer = self.add_engine("developer")
        self.application = Application(settings.image, f"{self.plain_registry}/base:1", network.folder / "packages.tar")
        shutil.copy(downloads / "packages.tar", self.application.packages)
        self.publish_base(downloads / "base.tar")

        binaries = {CURRENT: settings.ctl, EARLIER: settings.baseline}
        self.clusters = [Cluster(name, binary, network, self.developer.machine) for name, binary in binaries.items() if binary]
        self.kamal = kamal.Kamal(network)
        self.built: str | None = None
        self.cached_build_seconds = 0.0

    def add_engine(self, name: str) -> Engine:
        return Engine(self.settings.builder, self.settings.store, self.network.add_machine(name), self.plain_registry)

    def publish_base(self, archive: Path) -> None:
        """Builds then pull the base image, as they would from a public registry."""
        self.developer.run("import", shutil.copy(archive, self.developer.machine.folder), self.application.base)
        self.developer.run("push", self.application.base)
        self.developer.run("rmi", self.application.base)

    @property
    def plain_image(self) -> str:
        return f"{self.plain_registry}/site:{self.application.version}"

    def build(self) -> None:
        """Builds the current commit on the developer's machine, and measures a build that finds everything in the cache."""
        self.application.check_out(self.developer.project)
        if self.built == self.application.version:
            return
        self.developer.build(self.plain_image)

        os.sync()
        start = time.time()
        self.developer.build(self.plain_image)
        self.cached_build_seconds = self.developer.build_seconds(since=start)
        self.built = self.application.version

    def deploy(self, cluster: Cluster) -> None:
        """Brings a cluster's site to the current commit, as the starting point of a row."""
        if cluster.deployed != self.application.version:
            self.build()
            cluster.start_up(self.developer).wait()
            cluster.deployed = self.application.version
        cluster.wait_until_stable(SITE)

    def deploy_with_kamal(self) -> None:
        if not self.announcements.find(self.kamal.machines, "site", self.application.version):
            self.build()
            self.developer.run("push", self.plain_image)
            self.kamal.deploy(self.plain_image)
            self.kamal.remove_old_containers()

    def settle(self) -> None:
        """Keeps earlier transfers and writes out of the next measurement."""
        self.network.wait_until_idle(1)
        os.sync()

    def wait_for_tasks(self, hosts: list[Machine], service: str, count: int, command: Process | None = None) -> list[Announcement]:
        """Waits until so many processes of the current commit are ready. Gives up if the command that deploys them fails."""

        def ready() -> list[Announcement] | None:
            if command:
                command.check()
            announcements = self.announcements.find(hosts, service, self.application.version)
            return announcements if len(announcements) >= count else None

        return wait_for(f"{count} ready tasks of {service}", ready, interval=0.02)
