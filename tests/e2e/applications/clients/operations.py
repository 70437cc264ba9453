"""The client's side of the protocol in suite/traffic.py."""

import json
import os
import sys
import threading


def serve(operations):
    """Performs the operations named on standard input. Each returns the server's version, or raises an exception."""
    for line in sys.stdin:
        number, name = line.split()
        threading.Thread(target=perform, args=(number, operations[name]), daemon=True).start()


def perform(number, operation):
    try:
        reply = {"version": operation()}
    except Exception as error:  # noqa: BLE001 - any exception is a failed attempt
        reply = {"error": repr(error)}

    # A single write keeps concurrent replies apart.
    os.write(sys.stdout.fileno(), f"{json.dumps({'id': number, **reply})}\n".encode())
