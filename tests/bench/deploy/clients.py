"""HTTP clients: a visitor with a browser, and the load of a spike."""

import contextlib
import dataclasses
import http.client
import itertools
import re
import threading
import time
from collections.abc import Callable, Iterator

BROWSER = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"


class Client:
    """Keeps its connection open between requests."""

    def __init__(self, address: str, port: int) -> None:
        self.connection = http.client.HTTPConnection(address, port, timeout=10)

    def get(self, path: str, headers: dict[str, str] | None = None) -> str | None:
        """Returns the body, or `None` if the request has failed."""
        is_reused = self.connection.sock is not None
        try:
            self.connection.request("GET", path, headers=headers or {})
            response = self.connection.getresponse()
            body = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            self.connection.close()
            # A browser repeats a request if the server has closed the idle connection.
            return self.get(path, headers) if is_reused and isinstance(error, ConnectionError) else None
        return body if response.status == 200 else None


@dataclasses.dataclass
class Counts:
    requests: int = 0
    failures: int = 0


@contextlib.contextmanager
def repeating(request: Callable[[], str | None], interval: float) -> Iterator[Counts]:
    counts = Counts()
    stop = threading.Event()

    def send() -> None:
        due = time.monotonic()
        while not stop.wait(max(0, due - time.monotonic())):
            counts.failures += request() is None
            counts.requests += 1
            due = max(due + interval, time.monotonic())

    thread = threading.Thread(target=send, daemon=True)
    thread.start()
    try:
        yield counts
    finally:
        stop.set()
        thread.join()


class Visitor:
    """Opens a page, loads the page's script, calls the API, and starts again.

    The script is what delays a deployment: old tasks stay for 30 s after a browser has loaded one from them. The load balancer
    recognises a browser by its address and User-Agent, and sets no cookie.
    """

    def __init__(self, address: str, port: int) -> None:
        self.client = Client(address, port)
        self.page_headers = {"User-Agent": BROWSER, "Accept": "*/*", "Referer": f"http://{address}:{port}/"}
        self.script = "/instance"
        self.steps = itertools.cycle([self.open_page, self.load_script, self.call_api])

    def request(self) -> str | None:
        return next(self.steps)()

    def open_page(self) -> str | None:
        page = self.client.get("/", {"User-Agent": BROWSER, "Accept": "text/html,application/xhtml+xml,*/*;q=0.8"})
        if script := re.search(r'src="(.+?)"', page or ""):
            self.script = script[1]
        return page

    def load_script(self) -> str | None:
        return self.client.get(self.script, self.page_headers)

    def call_api(self) -> str | None:
        return self.client.get("/instance", self.page_headers)
