"""How a script describes an application and its clients."""

from dataclasses import dataclass, field
from pathlib import Path

FOLDER = Path(__file__).parents[1]
EXAMPLES = Path(__file__).parents[4] / "docs/examples"
# The clients' tasks mount FOLDER here.
MOUNT = "/applications"
DOMAIN = "shop.example"
VERSIONS = OLD, NEW, BAD = "1", "2", "3"
# The scenarios of an application that tests only the verdict on a release.
RELEASES = ("release", "bad-release")


@dataclass(frozen=True)
class Program:
    """A program of the folder `clients`. It runs in a task of `image`, or else on the host outside the cluster."""

    command: str
    image: str | None = None

    @property
    def service(self):
        return "client-" + self.image.split(":")[0]


@dataclass(frozen=True)
class Client:
    """Repeats one operation of a program. Times are in seconds."""

    program: Program
    operation: str
    interval: float = 0.5
    timeout: float = 30
    # The client continues for this many attempts after the last old task has stopped.
    final_attempts: int = 6
    # An attempt takes so long that it is in flight when a task stops.
    slow: bool = False
    # An attempt starts only after the previous one has ended.
    sequential: bool = False
    # The client must not return to a version that it has left.
    monotonic: bool = False
    # Parts of the error messages that only the application can prevent. `ctl` must report such a loss instead.
    unavoidable_errors: tuple[str, ...] = ()
    # Parts of the error messages that every version returns at times. These errors are counted separately.
    background_errors: tuple[str, ...] = ()
    # The client stays on a page that only its own version can serve. Its errors after the old tasks have stopped are counted separately.
    open_page: bool = False
    # An attempt is queued work, which even a bad release must not lose.
    durable: bool = False
    # The server logs `handled ID` for each attempt, so a successful attempt without that line was lost.
    logged: bool = True


@dataclass(frozen=True)
class Application:
    name: str
    # Contains compose.yaml, and for the way `service` a task definition SERVICE.task.yaml for each service.
    folder: str
    # The service that is released, scaled and drained.
    service: str
    clients: list[Client]
    replicas: int = 2
    # The project in EXAMPLES that supplies compose.yaml instead. The files of `folder` are added to it.
    example: str | None = None
    # The Compose service that serves DOMAIN, and its port.
    web_service: str | None = None
    web_port: int = 80
    # `ctl` commands that precede `ctl service create`, and that command's additional flags.
    setup: tuple[str, ...] = ()
    create_flags: str = ""
    # The files' variables besides VERSION and REPLICAS, and the values that differ in the bad release.
    variables: dict[str, str] = field(default_factory=dict)
    bad_variables: dict[str, str] = field(default_factory=dict)
    scenarios: tuple[str, ...] = ("release", "rollback", "bad-release", "drain", "scale-in")
    ways: tuple[str, ...] = ("up", "service")
    # The bad release outlasts the minimum ready time, so its command may succeed. It must be rolled back and reported all the same.
    crashes_after_verdict: bool = False

    @property
    def programs(self):
        return {client.program for client in self.clients}

    def environment(self, version):
        return {"VERSION": version, **self.variables, **(self.bad_variables if version == BAD else {})}
