"""The application of migration.tf. Each request reads a DynamoDB table, and adds an order to PostgreSQL."""

import http.server
import os
import socket

import boto3


def message(kind, body):
    return kind + (len(body) + 4).to_bytes(4, "big") + body


def add_order():
    # The image has no PostgreSQL client.
    with socket.create_connection((os.environ["PGHOST"], 5432), 30) as database:
        login = message(b"", b"\0\3\0\0user\0shop\0database\0postgres\0\0") + message(b"p", os.environ["PGPASSWORD"].encode() + b"\0")
        database.sendall(login + message(b"Q", b"INSERT INTO orders DEFAULT VALUES\0") + message(b"X", b""))
        response = database.makefile("rb").read()
    assert b"INSERT 0 1" in response, response


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/health":
            boto3.client("dynamodb", endpoint_url=os.environ["DYNAMODB"]).scan(TableName="carts")
            add_order()
        self.send_response(200)
        self.end_headers()


http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
