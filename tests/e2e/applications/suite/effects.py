"""Counts how often the servers handled each attempt.

A server logs `handled ID` when it performs a request or a job. Logs outlive their tasks, so the count includes replaced tasks.
"""

import re
import time
from collections import Counter

from testkit import ctl

# How long a queued job may take to run, and its line to reach the cluster's logs.
TIMEOUT = 30


def count(id_prefix, attempts):
    """Returns the count for each ID. `attempts` maps each client to its attempts."""
    deadline = time.monotonic() + TIMEOUT
    while True:
        # A repeated request may have run on another host, whose lines arrive later.
        time.sleep(3)
        logs = ctl(f"logs '*' --filter 'handled {id_prefix}'")
        counts = Counter(re.findall(rf"handled ({id_prefix}-\d+)", logs))
        if time.monotonic() > deadline or not any(lost(client, attempts[client], counts) for client in attempts):
            return counts


def lost(client, attempts, counts):
    """Returns the attempts that succeeded at the client, although no server handled them."""
    return [attempt for attempt in attempts if client.logged and not attempt.error and not counts[attempt.id]]
