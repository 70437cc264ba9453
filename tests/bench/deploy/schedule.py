"""Runs the selected rows in order, and continues after one of them fails."""

import contextlib
import functools
import sys
import threading
import traceback
from collections.abc import Callable, Iterator

from . import image_rows, kamal, waiting_rows
from .process import BenchmarkError
from .roadstead import Cluster
from .testbed import Testbed

Measurement = Callable[[Testbed, Cluster], dict[str, float]]

WAITING_ROWS: list[tuple[str, Measurement]] = [
    ("spike", waiting_rows.load_spike),
    ("health", waiting_rows.health_check),
    ("worker", waiting_rows.three_workers),
    ("worker", waiting_rows.one_worker),
    ("crash", waiting_rows.first_crash),
]


@contextlib.contextmanager
def reporting_failure(testbed: Testbed, row: str, *sides: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:  # noqa: BLE001 - the table reports any failure
        testbed.results.failures.update((row, side) for side in sides)
        report = [f"\n{row} failed for {', '.join(sides)}: {error if isinstance(error, BenchmarkError) else traceback.format_exc()}"]

        logs = sorted(testbed.network.logs.iterdir(), key=lambda log: log.stat().st_mtime)
        for log in logs[-6:]:
            report += [f"==> {log.name}", *(line[:300] for line in log.read_text(errors="replace").splitlines()[-5:])]
        print("\n".join(report), file=sys.stderr)


def measure(testbed: Testbed, row: str, side: str, measurement: Callable[[], dict[str, float]]) -> None:
    with reporting_failure(testbed, row, side):
        testbed.results.add(row, side, measurement())


def measure_clusters(testbed: Testbed, row: str, measurement: Measurement) -> None:
    for cluster in testbed.clusters:
        measure(testbed, row, cluster.name, functools.partial(measurement, testbed, cluster))


def compare(
    testbed: Testbed, row: str, ours: Measurement, theirs: Callable[[Testbed], dict[str, float]], commit: Callable[[], None] | None = None
) -> None:
    """Measures all sides in each round, and starts each round with another side."""
    sides = {cluster.name: functools.partial(ours, testbed, cluster) for cluster in testbed.clusters}
    sides[kamal.NAME] = functools.partial(theirs, testbed)
    order = list(sides)

    for _ in range(testbed.settings.rounds):
        for cluster in testbed.clusters:
            with reporting_failure(testbed, row, cluster.name):
                testbed.deploy(cluster)
        with reporting_failure(testbed, row, kamal.NAME):
            testbed.deploy_with_kamal()
        if commit:
            with reporting_failure(testbed, row, *order):
                commit()
                testbed.build()

        for side in order:
            if (row, side) not in testbed.results.failures:
                measure(testbed, row, side, sides[side])
        order = [*order[1:], order[0]]


def run_waiting_rows(testbed: Testbed) -> None:
    rows = [(row, measurement) for row, measurement in WAITING_ROWS if row in testbed.settings.rows]
    for cluster in testbed.clusters:
        if rows and not cluster.deployed:
            with reporting_failure(testbed, rows[0][0], cluster.name):
                testbed.deploy(cluster)
    testbed.settle()

    # The rows start a few seconds apart, so that their applications do not compete for the CPU while they start.
    threads: list[threading.Timer] = []
    for row, measurement in rows:
        for cluster in testbed.clusters:
            arguments = [testbed, row, cluster.name, functools.partial(measurement, testbed, cluster)]
            threads.append(threading.Timer(3 * len(threads), measure, arguments))
    for thread in threads:
        thread.daemon = True
        thread.start()
    for thread in threads:
        thread.join()


def run(testbed: Testbed) -> None:
    rows = testbed.settings.rows
    # This row needs hosts without images, so it comes first.
    if "spare" in rows:
        measure_clusters(testbed, "spare", image_rows.spare_host)
    if "dependency" in rows:
        compare(testbed, "dependency", image_rows.release, image_rows.release_with_kamal, testbed.application.change_dependency)
    if "cold" in rows:
        compare(testbed, "cold", image_rows.cold_host, image_rows.cold_host_with_ctr)
    if "line" in rows:
        compare(testbed, "line", image_rows.release, image_rows.release_with_kamal, testbed.application.change_line)
    if "ci" in rows:
        measure_clusters(testbed, "ci", image_rows.fresh_runner)
    run_waiting_rows(testbed)
