"""The client's side of the protocol in suite/traffic.py."""

import json
import os
import sys
import threading


def serve(operations):
    """Performs the operations named on standard input. Each takes the attempt's ID, and returns the server's version or raises."""
    for line in sys.stdin:
        attempt, name = line.split()
        threading.Thread(target=perform, args=(attempt, operations[name]), daemon=True).start()


def perform(attempt, operation):
    try:
        reply = {"version": operation(attempt)}
    except Exception as error:  # noqa: BLE001 - any exception is a failed attempt
        reply = {"error": repr(error)}

    # A single write keeps concurrent replies apart.
    os.write(sys.stdout.fileno(), f"{json.dumps({'id': attempt, **reply})}\n".encode())
