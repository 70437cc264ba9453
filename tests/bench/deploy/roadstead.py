"""A cluster as `ctl cluster bootstrap` installs it: three hosts, each with a server, an agent and a load balancer."""

import json
from pathlib import Path
from typing import Any

from .engine import Engine
from .network import Machine, Network
from .process import Process, retry, wait_for

SITE = "site-web"


class Cluster:
    def __init__(self, name: str, binary: Path, network: Network, developer: Machine) -> None:
        self.name = name
        self.binary = binary
        self.developer = developer
        self.version = developer.run(binary, "--version").removeprefix("ctl ")
        self.hosts = [network.add_machine(f"{name}-host{number}") for number in (1, 2, 3)]
        self.endpoint = f"https://{self.hosts[0].address}:7443"
        self.context = developer.folder / name / "context.toml"
        # The commit of the site's latest release.
        self.deployed: str | None = None

        self.start_servers()
        for host in self.hosts:
            self.start_agent(host, "default")
            self.join(host, "load-balancer", "load-balancer", "join", "--data-dir", "lb")
            host.start(binary, "load-balancer", "run", "--data-dir", host.folder / "lb", log="lb")

        self.start("join", "--server", self.endpoint, stdin=self.administer("token", "create", "--role", "operator")).wait()
        self.wait_for_agents("default", len(self.hosts))

    def administer(self, *arguments: str) -> str:
        """Runs `ctl` on the first host, through its server's socket."""
        first = self.hosts[0]
        return first.run(self.binary, "--endpoint", f"unix:{first.folder}/server/server.sock", *arguments)

    def join(self, host: Machine, role: str, *command: str, cluster: str | None = None) -> None:
        token = self.administer("token", "create", "--role", role, *(["--cluster", cluster] if cluster else []))
        host.run(self.binary, *command, "--server", self.endpoint, stdin=token)

    def start_servers(self) -> None:
        for count, host in enumerate(self.hosts, 1):
            if count == 1:
                host.run(self.binary, "server", "init", "--address", host.address, "--data-dir", "server")
            else:
                self.join(host, "server", "server", "join", "--address", host.address, "--data-dir", "server")
            host.start(self.binary, "server", "run", "--data-dir", host.folder / "server", "--aws-bind", "0.0.0.0:7480", log="server")
            self.wait_for_voters(count)
        self.administer("cluster", "create", "default")

    def wait_for_voters(self, count: int) -> None:
        retry(lambda: self.administer("cluster", "list"))
        wait_for("the servers", lambda: retry(lambda: self.administer("status", "-o", "json")).count('"voter": true') == count, 60, 0.2)

    def start_agent(self, host: Machine, cluster: str) -> Process:
        self.join(host, "agent", "agent", "join", "--data-dir", "agent", cluster=cluster)
        flags = ["--name", host.tag, "--address", host.address, "--cluster", cluster]
        return host.start(self.binary, "agent", "run", "--data-dir", host.folder / "agent", *flags, log="agent")

    def wait_for_agents(self, cluster: str, count: int) -> None:
        wait_for("the agents", lambda: self.ctl("instance", "list", "--cluster", cluster, "-o", "json").count("container-instance/") >= count, 60, 0.2)

    def start(self, *arguments: str, machine: Machine | None = None, folder: Path | None = None, log: str | None = None, stdin: str = "") -> Process:
        """Starts `ctl` as a user, by default on the developer's machine."""
        command = ["env", f"ROADSTEAD_CONTEXT={self.context}", str(self.binary), *arguments]
        return (machine or self.developer).start(*command, folder=folder, log=log and f"{self.name}-{log}", stdin=stdin)

    def ctl(self, *arguments: str, stdin: str = "") -> str:
        return self.start(*arguments, stdin=stdin).wait()

    def start_up(self, engine: Engine) -> Process:
        return self.start("up", "--builder", engine.name, machine=engine.machine, folder=engine.project, log="up")

    def describe(self, resource: str, name: str) -> Any:
        return json.loads(self.ctl(resource, "describe", name, "-o", "json"))[f"{resource}s"][0]

    def site_image(self) -> str:
        definition = json.loads(self.ctl("task-definition", "describe", self.describe("service", SITE)["taskDefinition"], "-o", "json"))
        return str(definition["taskDefinition"]["containerDefinitions"][0]["image"])

    def wait_until_stable(self, service: str) -> None:
        """Waits for the old tasks to stop, which can happen after a command has returned."""

        def is_stable() -> bool:
            description = self.describe("service", service)
            return len(description["deployments"]) == 1 and description["runningCount"] == description["desiredCount"]

        wait_for(f"the old tasks of {service} to stop", is_stable, interval=0.5)
