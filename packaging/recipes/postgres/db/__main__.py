"""Runs and restores a PostgreSQL database with Patroni and pgBackRest."""

import argparse
import os
import sys

import membership
import psycopg2
import restore
import server
from common import WARNINGS, CommandError


def main() -> None:
    parser = argparse.ArgumentParser(prog="db", description=__doc__)
    commands = parser.add_subparsers(required=True)
    commands.add_parser("serve", help="run a replica").set_defaults(action=server.serve)
    commands.add_parser("drill", help="restore the newest backup, and check it").set_defaults(action=restore.drill)
    command = commands.add_parser("restore", help="restore an earlier state as a new database")
    command.add_argument("when", help="such as '5 minutes ago' or '2027-03-01 14:05+01'; the default time zone is UTC")
    command.add_argument("--database", default="app", help="the database to restore (default: app)")
    command.add_argument("--table", dest="tables", action="append", default=[], help="put only this dropped table back into the live database")
    command.set_defaults(action=restore.copy_back)
    command = commands.add_parser("promote-alone", help="make this replica the primary after the others are gone for good")
    command.set_defaults(action=membership.request_reset)
    arguments = vars(parser.parse_args())
    os.umask(0o077)
    WARNINGS.mkdir(parents=True, exist_ok=True)
    try:
        arguments.pop("action")(**arguments)
    except (CommandError, psycopg2.Error) as error:
        sys.exit(f"error: {error}".strip())


main()
