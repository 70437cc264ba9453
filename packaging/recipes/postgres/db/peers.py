"""The replicas' names, and the generation that each one announces.

A generation starts when a database is created, and at `db promote-alone`. A replica of an older one has outdated data.
"""

import contextlib
import os
import socket
import threading

from common import LOCAL, VOLUME, CommandError, derive, write_durably

GENERATION = VOLUME / "generation"
EMPTY = 0
PORT = 2382
MAX_REPLICAS = 5


def host(number: int) -> str:
    name, domain = os.environ["ROADSTEAD_REPLICA_HOST"].split(".", 1)
    return f"{name.rsplit('-', 1)[0]}-{number}.{domain}"


def others(count: int = MAX_REPLICAS) -> list[str]:
    return [host(number) for number in range(count) if number != int(os.environ["ROADSTEAD_REPLICA"])]


def dsn(peer: str) -> str:
    return f"{LOCAL} host={peer} password={derive('postgres')}"


def listens(peer: str, port: int) -> bool:
    with contextlib.suppress(OSError), socket.create_connection((peer, port), timeout=2):
        return True
    return False


def own_generation() -> int:
    return int(GENERATION.read_text()) if GENERATION.exists() else EMPTY


def set_generation(number: int) -> None:
    write_durably(GENERATION, str(number))


def generation_of(peer: str) -> int | None:
    with contextlib.suppress(OSError, ValueError), socket.create_connection((peer, PORT), timeout=2) as connection:
        return int(connection.recv(20))
    return None


def announce() -> None:
    listener = socket.create_server(("", PORT))

    def serve() -> None:
        while True:
            with contextlib.suppress(OSError), listener.accept()[0] as connection:
                connection.sendall(str(own_generation()).encode())

    threading.Thread(target=serve, daemon=True).start()


def require_current() -> None:
    """Two outdated replicas would otherwise form a majority, and elect a second primary."""
    own, marker = own_generation(), VOLUME / "outdated"
    if own != EMPTY and any((generation_of(peer) or EMPTY) > own for peer in others()):
        marker.touch()
    if marker.exists():
        raise CommandError("this replica's volume is from before `db promote-alone`; lower REPLICAS, delete the volume, and raise it again")
