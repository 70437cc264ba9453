"""A web server that takes orders, a worker that ships them, and their migration.

Each response shows the version, the log level, the payment key and the number of shipped orders. Use only made-up keys.
"""

import contextlib
import os
import select
import sys

import psycopg2

VERSION = "v1"
KEY = os.environ.get("PAYMENT_KEY") or "none"
assert KEY == "none" or KEY.startswith("pay_"), "the payment provider rejects the key"


@contextlib.contextmanager
def database():
    with contextlib.closing(psycopg2.connect(os.environ["DATABASE_URL"])) as connection:
        connection.autocommit = True
        yield connection.cursor()


def serve(request, respond):
    with database() as cursor:
        if request["PATH_INFO"] == "/order":
            cursor.execute("INSERT INTO orders VALUES (false); NOTIFY orders")
        cursor.execute("SELECT count(*) FROM orders WHERE is_shipped")
        shipped = cursor.fetchone()[0]

    respond("200 OK", [])
    return [f"{VERSION} {os.environ.get('LOG_LEVEL', 'info')} {KEY} {shipped}".encode()]


def migrate(cursor):
    cursor.execute("CREATE TABLE IF NOT EXISTS orders (is_shipped boolean)")


def work(cursor):
    cursor.execute("LISTEN orders")
    while True:
        cursor.execute("UPDATE orders SET is_shipped = true")
        select.select([cursor.connection], [], [], 1)


if __name__ == "__main__":
    with database() as main_cursor:
        {"migrate": migrate, "work": work}[sys.argv[1]](main_cursor)
