"""Sends metrics to statsd, and waits for the receipts of its backend."""

import itertools
import queue
import socket
import threading

from operations import serve
from statsd import StatsClient

RECEIPT_PORT = 9125

# Each client resolves the name once, and keeps one socket. With several clients, each replica is likely to have one.
clients = itertools.cycle([StatsClient("statsd") for _ in range(4)])
receipts = {}


def read_receipts(listener):
    while True:
        version, name = listener.recv(512).decode().partition(":")[0].split()
        receipts[name].put(version)


def send_metric(name):
    receipts[name] = queue.SimpleQueue()
    next(clients).incr(name)
    return receipts[name].get()


listener = socket.socket(type=socket.SOCK_DGRAM)
listener.bind(("", RECEIPT_PORT))
threading.Thread(target=read_receipts, args=(listener,), daemon=True).start()
serve({"metric": send_metric})
