"""Runs commands with a deadline, and logs their output with timestamps."""

import collections
import dataclasses
import datetime
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")
TIMEOUT_SECONDS = 300
MAX_LINES = 10_000


class BenchmarkError(Exception):
    pass


@dataclasses.dataclass(frozen=True)
class Line:
    printed_at: float
    text: str


class Process:
    """A command that has started. It ends with the benchmark's PID namespace at the latest."""

    def __init__(
        self, command: Sequence[str | Path], log: Path, *, environment: dict[str, str], folder: Path, stdin: str, logs_stdout: bool
    ) -> None:
        self.description = shlex.join(map(str, command))
        self.log = log
        self.stdout: collections.deque[Line] = collections.deque(maxlen=MAX_LINES)
        self.stderr: collections.deque[Line] = collections.deque(maxlen=MAX_LINES)
        self.started_at = time.time()
        self.ended_at = float("inf")
        self.write_log(Line(self.started_at, f"$ {self.description}"))

        pipe = subprocess.PIPE
        self.child = subprocess.Popen(command, env=environment, cwd=folder, stdin=pipe, stdout=pipe, stderr=pipe, text=True, errors="replace")
        self.threads = [
            threading.Thread(target=self.reap, args=[stdin], daemon=True),
            threading.Thread(target=self.read, args=[self.child.stdout, self.stdout, logs_stdout], daemon=True),
            threading.Thread(target=self.read, args=[self.child.stderr, self.stderr, True], daemon=True),
        ]
        for thread in self.threads:
            thread.start()

    def write_log(self, line: Line) -> None:
        moment = datetime.datetime.fromtimestamp(line.printed_at, datetime.UTC)
        with self.log.open("a") as log:
            print(moment.time().isoformat("milliseconds"), line.text, file=log)

    def reap(self, stdin: str) -> None:
        assert self.child.stdin
        with self.child.stdin:
            self.child.stdin.write(stdin)
        self.child.wait()
        self.ended_at = time.time()

    def read(self, stream: Iterable[str], lines: collections.deque[Line], is_logged: bool) -> None:
        for text in stream:
            line = Line(time.time(), text.rstrip())
            lines.append(line)
            if is_logged:
                self.write_log(line)

    def lines(self) -> list[Line]:
        return sorted([*self.stdout.copy(), *self.stderr.copy()], key=lambda line: line.printed_at)

    def error(self, problem: str) -> BenchmarkError:
        return BenchmarkError("\n".join([f"{self.description} {problem}", *(line.text for line in self.lines()[-15:])]))

    def check(self) -> None:
        """Raises an error if the command has failed."""
        if self.child.returncode:
            raise self.error(f"exited with code {self.child.returncode}")

    def wait(self, seconds: float = TIMEOUT_SECONDS) -> str:
        """Returns the standard output of a command that succeeds."""
        deadline = time.monotonic() + seconds
        for thread in self.threads:
            thread.join(max(0, deadline - time.monotonic()))
            if thread.is_alive():
                self.stop()
                raise self.error(f"did not finish in {seconds:.0f} s")
        self.check()
        return "\n".join(line.text for line in self.stdout)

    def stop(self) -> None:
        self.child.terminate()
        self.threads[0].join(10)
        self.child.kill()


def poll(condition: Callable[[], T | None], seconds: float, interval: float) -> T | None:
    """Returns the first true value of the condition, or `None` after the timeout."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > deadline:
            return None
        time.sleep(interval)
    return value


def wait_for(subject: str, condition: Callable[[], T | None], seconds: float = TIMEOUT_SECONDS, interval: float = 0.05) -> T:
    value = poll(condition, seconds, interval)
    if value is None:
        raise BenchmarkError(f"timed out after {seconds:.0f} s while waiting for {subject}")
    return value


def retry(action: Callable[[], T], seconds: float = 60) -> T:
    """Repeats an action until the daemon that it needs has started."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return action()
        except BenchmarkError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)
