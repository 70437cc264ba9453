"""Runs the selected cells. It writes score.md, and a log for each cell, to the current folder."""

import ctypes
import os
import subprocess
import sys
import textwrap
import traceback

from cluster import step
from harness import CLONE_NEWNS, HOSTS, ROOT
from testkit import ctl, run

from . import score, tasks
from .application import DOMAIN
from .scenarios import SCENARIOS, Scenarios
from .ways import WAYS

# A failed command or an expired wait fails its cell, and the other cells still run.
CELL_ERRORS = (AssertionError, subprocess.SubprocessError)


def main(*applications):
    scenarios = selected("SCENARIOS", SCENARIOS)
    applications = [application for application in selected_applications(*applications) if set(application.scenarios) & set(scenarios)]
    ways = [WAYS[name](application) for name in selected("WAYS", WAYS) for application in applications if name in application.ways]
    if not ways:
        print("skipped: this script has none of the selected ways and scenarios")
        return

    resolve_domain()
    import_certificate()

    rows = []
    for previous, way in zip([None, *ways], ways):
        for row in run_cells(way, [name for name in scenarios if name in way.application.scenarios], previous):
            step(score.row(row))
            rows.append(row)
            (ROOT / "score.md").write_text(score.table(rows))

    print(f"\n{score.table(rows)}")
    sys.exit(any(row[score.COLUMNS.index("result")] != "pass" for row in rows))


def selected_applications(*applications):
    names = selected("APPLICATIONS", [application.name for application in applications])
    return [application for application in applications if application.name in names]


def selected(variable, names):
    selection = os.environ.get(variable, "").replace(",", " ").split() or names
    assert set(selection) <= set(names), f"{variable} accepts {', '.join(names)}"
    return [name for name in names if name in selection]


def resolve_domain():
    """Points DOMAIN at the load balancer, for this script and its children only."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
    run("mount --make-rslave /")
    (ROOT / "hosts").write_text(f"127.0.0.1 localhost\n{HOSTS[0]['address']} {DOMAIN}\n")
    run(f"mount --bind {ROOT}/hosts /etc/hosts")


def import_certificate():
    names = f"-subj /CN={DOMAIN} -addext subjectAltName=DNS:{DOMAIN}"
    run(f"openssl req -x509 -days 90 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc {names} -keyout site.key -out site.pem")
    ctl("certificate import --certificate site.pem --private-key site.key")


def run_cells(way, names, previous):
    """Replaces the previous deployment, and yields a row for each scenario."""
    step(f"{way.application.name} {way.name}: deploying")
    try:
        if previous:
            previous.delete()
            tasks.wait_for("an empty cluster", lambda: not tasks.live())
        way.create()
    except CELL_ERRORS as error:
        yield error_row([way.application.name, way.name, "deploy"], error)
        return

    scenarios = Scenarios(way)
    for name in names:
        cell = [way.application.name, way.name, name]
        step(" ".join(cell))
        try:
            result = SCENARIOS[name](scenarios)
        except CELL_ERRORS as error:
            yield error_row(cell, error)
            continue

        if result.must_fail:
            step(f"  {result.bad_release_cost()}")
        if result.problems():
            print(textwrap.indent(result.details(), "    "))
        write_log(cell, result.details() + "\nContainer logs:\n" + ctl(f"logs {way.service} --tail 20", code=None))
        yield cell + result.columns()


def error_row(cell, error):
    details = traceback.format_exc() + ctl("task list", code=None)
    print(textwrap.indent(details, "    "))
    write_log(cell, details)
    empty_columns = [""] * (len(score.COLUMNS) - len(cell) - 2)
    return [*cell, "ERROR", *empty_columns, str(error).partition("\n")[0]]


def write_log(cell, text):
    (ROOT / f"{'-'.join(cell)}.log").write_text(text)
