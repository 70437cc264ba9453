"""What a system must do for the measurements, and the isolated host on which it runs."""

import abc
import contextlib
import dataclasses
import http.client
import json
import string
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

Json = dict[str, Any]

TIMEOUT_SECONDS = 300
FRONT_PORT = 8000
TASK_PORT = 8080
TASK_MEMORY_MIB = 32


@dataclasses.dataclass
class Host:
    system_name: str
    log_folder: Path
    address: str
    # Unique on the machine, for names that no namespace covers: those of control groups.
    tag: str
    home: Path = dataclasses.field(default_factory=Path.home)

    def start(self, *command: str) -> None:
        """Starts a daemon, which ends with the process namespace."""
        with (self.log_folder / f"{self.system_name}.{Path(command[0]).name}.log").open("w") as log:
            subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)

    def write(self, name: str, content: str | Json) -> str:
        path = self.home / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return str(path)

    def write_template(self, name: str) -> str:
        template = string.Template(Path(__file__).with_name(name).read_text())
        return self.write(name, template.substitute(home=self.home, address=self.address))

    def logged_failed_pull(self) -> bool:
        """A system that waits for a registry would look slower than it is."""
        logs = (path.read_text(errors="replace").lower() for path in self.log_folder.glob(f"{self.system_name}.*.log"))
        return any("pull" in line and "fail" in line for log in logs for line in log.splitlines())

    def dropped_packets(self) -> str:
        entries = json.loads(run("nft", "--json", "list", "table", "ip", "closed"))["nftables"]
        count = sum(entry["counter"]["packets"] for entry in entries if "counter" in entry)
        destinations = [address for entry in entries for address in entry.get("set", {}).get("elem", [])]
        return f"{count} to {', '.join(destinations)}" if count else "0"


class System(abc.ABC):
    """Runs one service at a time, behind a load balancer on FRONT_PORT. A rollout replaces two tasks at a time."""

    # The number of containerd shims that run without any task.
    idle_shims = 0

    def __init__(self, host: Host) -> None:
        self.host = host

    @abc.abstractmethod
    def boot(self) -> str:
        """Starts the daemons, imports the image, and returns the system's version."""

    @abc.abstractmethod
    def create(self, service: str, count: int, version: str) -> None: ...

    @abc.abstractmethod
    def update(self, service: str, count: int, version: str) -> None: ...

    @abc.abstractmethod
    def remove(self, service: str) -> None: ...


def run(*command: str, stdin: str = "") -> str:
    process = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
    if process.returncode != 0:
        raise RuntimeError(f"{' '.join(command[:3])}: {process.stderr[-400:]}")
    return process.stdout


def request(connection: http.client.HTTPConnection, method: str, path: str, body: Json | bytes | None, **headers: str) -> Any:
    """Calls an API, and closes the connection. Returns the decoded JSON, or else the bytes."""
    with contextlib.closing(connection):
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, {"Content-Type": "application/json", **headers})
        response = connection.getresponse()
        content = response.read()

    if response.status >= 300:
        raise RuntimeError(f"{method} {path}: {response.status} {content[:300]!r}")
    try:
        return json.loads(content)
    except ValueError:
        return content


def wait_for(subject: str, condition: Callable[[], object], interval: float = 0.1) -> None:
    """An error counts as "not yet", because a daemon that is starting rejects requests."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    cause = ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except (OSError, RuntimeError, LookupError, http.client.HTTPException) as error:
            cause = f": {error}"
        time.sleep(interval)
    raise TimeoutError(f"timed out waiting for {subject}{cause}")
