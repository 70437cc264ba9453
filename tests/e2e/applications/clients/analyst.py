"""Queries PostgreSQL through its published port, with TCP keep-alive."""

import contextlib
import os

import psycopg2
from operations import serve

# Longer than a TCP listener's idle timeout of 350 s.
QUIET_SECONDS = 365


def query(seconds):
    connection = psycopg2.connect(host=os.environ["DOMAIN"], user="postgres", password="correct-horse", keepalives_idle=60)
    with contextlib.closing(connection), connection.cursor() as cursor:
        cursor.execute("SELECT current_setting('cluster_name') FROM pg_sleep(%s)", [seconds])
        return cursor.fetchone()[0]


serve({"short-query": lambda: query(0), "long-query": lambda: query(60), "quiet-query": lambda: query(QUIET_SECONDS)})
