"""Usage: python3 -m peers measure FOLDER SYSTEM, or python3 -m peers table FOLDER SYSTEM..."""

import os
import sys
import traceback
from pathlib import Path

from . import table
from .kubernetes import Kubernetes
from .measurements import Benchmark
from .nomad import Nomad
from .roadstead import Roadstead, RoadsteadAwsvpc
from .swarm import Swarm
from .system import Host, System

SYSTEMS: dict[str, type[System]] = {
    "roadstead": Roadstead, "roadstead-awsvpc": RoadsteadAwsvpc, "swarm": Swarm, "nomad": Nomad, "kubernetes": Kubernetes,
}


def measure(folder: Path, name: str) -> int:
    # The measurements signal and count every process that they can see.
    if os.getppid() != 1 or b"--inside" not in Path("/proc/1/cmdline").read_bytes():
        sys.exit("the measurements need their own namespaces: run tests/bench/peers.sh")

    host = Host(name, folder, os.environ["ADDRESS"], os.environ["TAG"])
    results = table.Results(folder, name)
    profile = os.environ["PROFILE"] == "1" and name in table.ROADSTEAD
    try:
        Benchmark(SYSTEMS[name](host), results, profile).run(int(os.environ["ROUNDS"]))
        outcome = "failed: tried to pull an image" if host.logged_failed_pull() else "complete"
    except Exception as error:  # noqa: BLE001 - the table reports any failure, with the figures up to it
        traceback.print_exc()
        outcome = "failed: " + " ".join(str(error).replace("|", " ").split())[:120]

    results.add("dropped", host.dropped_packets())
    results.add("outcome", outcome)
    return 0 if outcome == "complete" else 1


match sys.argv[1:]:
    case ["measure", folder, name]:
        sys.exit(measure(Path(folder), name))
    case ["table", folder, *names]:
        table.print_report(Path(folder), names)
    case _:
        sys.exit(__doc__)
