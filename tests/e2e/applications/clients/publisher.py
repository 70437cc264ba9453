"""Publishes persistent messages to RabbitMQ, with confirmations."""

import contextlib
import time

import pika
from operations import serve
from pika.exceptions import AMQPError

BACKLOG = [str(number).encode() for number in range(25)]
PERSISTENT = pika.BasicProperties(delivery_mode=2)
# The longest wait for a release to stop the broker.
RESTART_TIMEOUT = 150


@contextlib.contextmanager
def open_queue(name):
    """Waits for the broker, and yields a channel to it."""
    while True:
        try:
            connection = pika.BlockingConnection(pika.ConnectionParameters("broker"))
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare(name, durable=True)
            break
        except (AMQPError, OSError):
            time.sleep(1)

    try:
        yield channel
    finally:
        with contextlib.suppress(AMQPError):
            connection.close()


def broker_version(channel):
    # Pika's blocking connection has no public accessor for the server's properties.
    return channel.connection._impl.server_properties["cluster_name"].removeprefix("v")


def job(attempt):
    with open_queue("invoices") as channel:
        try:
            channel.basic_publish("", "invoices", attempt, PERSISTENT, mandatory=True)
        except pika.exceptions.AMQPConnectionError as error:
            raise ConnectionError("closed before the confirmation") from error
        return broker_version(channel)


def backlog(attempt):
    """Fills a queue that has no consumer, and reads it after the broker has restarted."""
    with open_queue(attempt) as channel:
        for message in BACKLOG:
            channel.basic_publish("", attempt, message, PERSISTENT, mandatory=True)
        with contextlib.suppress(AMQPError):
            channel.connection.sleep(RESTART_TIMEOUT)

    with open_queue(attempt) as channel:
        messages = list(iter(lambda: channel.basic_get(attempt, auto_ack=True)[2], None))
        assert messages == BACKLOG, f"the queue has {len(messages)} messages instead of the {len(BACKLOG)} that were confirmed"
        return broker_version(channel)


serve({"job": job, "backlog": backlog})
