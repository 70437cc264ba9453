"""Polls until a condition holds."""

import time

from .commands import try_output


def attempts(seconds, interval):
    """Yields immediately, and then after each interval until the timeout has passed."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        time.sleep(interval)
        yield


def eventually(condition, seconds=60, *, description="the condition", interval=0.1, retry_on=()):
    """Returns the first true result of `condition`. An exception of a type in `retry_on` counts as a false result."""
    for _ in attempts(seconds, interval):
        try:
            if result := condition():
                return result
        except retry_on as error:
            result = error

    raise AssertionError(f"timed out after {seconds} s waiting for {description}; the last result was {result!r}")


def eventually_contains(source, expected):
    """Waits until `expected` is in the standard output of a command line, or in the result of a function."""
    for _ in attempts(seconds=60, interval=0.2):
        result = source() if callable(source) else try_output(source)
        if expected in result:
            return

    raise AssertionError(f"timed out waiting for {expected!r} from `{source}`; the last result was {result!r}")
