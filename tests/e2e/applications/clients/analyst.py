"""Queries PostgreSQL through its published port, with TCP keep-alive."""

import contextlib
import os
from functools import partial

import psycopg2
from operations import serve

# Longer than a TCP listener's idle timeout of 350 s.
QUIET_SECONDS = 365


def query(attempt, seconds):
    connection = psycopg2.connect(host=os.environ["DOMAIN"], user="postgres", password="correct-horse", keepalives_idle=60)
    with contextlib.closing(connection), connection.cursor() as cursor:
        log = "DO $$ BEGIN RAISE LOG 'handled %%', %s; END $$"
        cursor.execute(f"{log}; SELECT current_setting('cluster_name') FROM pg_sleep(%s)", [attempt, seconds])
        return cursor.fetchone()[0]


serve({"short-query": partial(query, seconds=0), "long-query": partial(query, seconds=60), "quiet-query": partial(query, seconds=QUIET_SECONDS)})
