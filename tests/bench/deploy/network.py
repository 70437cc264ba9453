"""Machines are network namespaces on one bridge. Each link carries 1 Gbit/s in both directions, and no route leads out."""

import os
import subprocess
import time
from pathlib import Path

from .process import Process, poll

SUBNET = "198.51.100"
# The benchmark's own address, from which the visitor connects.
OBSERVER = f"{SUBNET}.1"
SHAPING = "root tbf rate 1gbit burst 2mb latency 20ms"
# Heartbeats, logs and metrics stay far below this rate.
IDLE_BYTES_PER_SECOND = 1_000_000


def configure(*commands: str) -> None:
    for command in commands:
        subprocess.run(command.split(), check=True)


class Machine:
    def __init__(self, network: "Network", name: str, number: int) -> None:
        self.name = name
        self.address = f"{SUBNET}.{number}"
        self.link = f"link{number}"
        self.logs = network.logs
        # Names control groups, which the whole kernel shares. isolate.sh removes those that start with the name of the folder.
        self.tag = f"{network.folder.name}{number}"
        self.folder = network.folder / str(number)
        (self.folder / "tmp").mkdir(parents=True)
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "TMPDIR": str(self.folder / "tmp")}
        self.environment["ROADSTEAD_LOG"] = os.environ.get("ROADSTEAD_LOG", "")

        configure(
            f"ip netns add {self.link}",
            f"ip link add {self.link} master switch up type veth peer name eth0 netns {self.link}",
            f"ip -netns {self.link} link set lo up",
            f"ip -netns {self.link} address add {self.address}/24 dev eth0",
            f"ip -netns {self.link} link set eth0 up",
            f"ip -netns {self.link} route add default via {OBSERVER}",
            f"tc qdisc add dev {self.link} {SHAPING}",
            f"tc -netns {self.link} qdisc add dev eth0 {SHAPING}",
        )

    def start(self, *command: str | Path, log: str | None = None, folder: Path | None = None, stdin: str = "") -> Process:
        """Only a command with a log of its own has its standard output logged. Others print tokens and long JSON documents."""
        return Process(
            ["nsenter", f"--net=/run/netns/{self.link}", *command],
            self.logs / f"{self.name}.{log or 'commands'}.log",
            environment=self.environment,
            folder=folder or self.folder,
            stdin=stdin,
            logs_stdout=log is not None,
        )

    def run(self, *command: str | Path, stdin: str = "") -> str:
        return self.start(*command, stdin=stdin).wait()

    # The counters are those of the bridge's end of the link.
    def bytes_received(self) -> int:
        return int(Path(f"/sys/class/net/{self.link}/statistics/tx_bytes").read_text())

    def bytes_sent(self) -> int:
        return int(Path(f"/sys/class/net/{self.link}/statistics/rx_bytes").read_text())


class Network:
    def __init__(self, folder: Path, logs: Path) -> None:
        self.folder = folder
        self.logs = logs
        self.machines: list[Machine] = []

        configure("ip link add switch up type bridge", f"ip address add {OBSERVER}/24 dev switch")
        Path("/proc/sys/net/ipv4/ip_forward").write_text("0")

    def add_machine(self, name: str) -> Machine:
        self.machines.append(Machine(self, name, len(self.machines) + 2))
        return self.machines[-1]

    def wait_until_idle(self, idle_seconds: float, max_seconds: float = 90) -> None:
        def is_idle() -> bool:
            before = sum(machine.bytes_received() for machine in self.machines)
            time.sleep(idle_seconds)
            return sum(machine.bytes_received() for machine in self.machines) - before < IDLE_BYTES_PER_SECOND * idle_seconds

        poll(is_idle, max_seconds, interval=0)
