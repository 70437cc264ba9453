"""Collects the figures, and prints them as Markdown tables."""

import collections
import dataclasses
import statistics
import sys

from . import kamal

CURRENT = "current"
EARLIER = "earlier"


class MoreThan(float):
    """The limit of a wait that timed out."""


@dataclasses.dataclass(frozen=True)
class Figure:
    row: str
    key: str
    title: str
    # A figure without a unit is a count, and shows the sum of all rounds.
    unit: str = "s"
    goal: str = ""


HEADLINES = [
    Figure("dependency", "answer", "A changed dependency, until all hosts answer with it", goal="0.5 of Kamal's steps"),
    Figure("dependency", "return", "The same, until `ctl up` returns"),
    Figure("cold", "start", "A cold host pulls and starts the image", goal="0.5 of `ctr`"),
    Figure("line", "return", "One changed line, until `ctl up` returns", goal="the application's start and 7 s"),
    Figure("line", "application_start", "The application's own start"),
    Figure("line", "answer", "One changed line, until all hosts answer with it"),
    Figure("worker", "return1", "`ctl service update` of a worker", goal="12 s"),
    Figure("worker", "return3", "The same for three, one at a time", goal="20 s"),
    Figure("health", "late", "A ready application passes its container health check", goal="2 s"),
    Figure("spare", "received", "Scale-out to a host that never ran the service: pulled", "MB", goal="no pull"),
    Figure("spare", "start", "The same, until the task runs"),
    Figure("ci", "rebuilt", "One changed line on a fresh CI runner: dependency steps rebuilt", "", goal="0"),
    Figure("ci", "sent", "The same: sent", "MB", goal="no dependency layer"),
    Figure("spike", "added", "A load spike, until an added task runs", goal="40 s"),
    Figure("crash", "shown", "A broken first release shows its cause", goal="15 s"),
]


def release_details(row: str, title: str) -> list[Figure]:
    return [
        Figure(row, "extra_build", f"{title}: `ctl up` builds for longer than a cached build"),
        Figure(row, "pushed", f"{title}: pushed, and the deployment begins"),
        Figure(row, "first_task", f"{title}: the first task runs"),
        Figure(row, "last_task", f"{title}: the last task runs"),
        Figure(row, "all_ready", f"{title}: all tasks listen"),
        Figure(row, "stable", f"{title}: the old tasks have stopped"),
        Figure(row, "sent", f"{title}: sent by the developer", "MB"),
        Figure(row, "requests", f"{title}: the visitor's requests", ""),
        Figure(row, "failures", f"{title}: the visitor's failed requests", ""),
    ]


DETAILS = [
    *release_details("dependency", "Dependency"),
    Figure("cold", "received", "Cold host: pulled", "MB"),
    *release_details("line", "Line"),
    Figure("worker", "ready1", "One worker: the new task is ready"),
    Figure("worker", "ready3", "Three workers: the last new task is ready"),
    Figure("ci", "received", "CI runner: received", "MB"),
    Figure("ci", "return", "CI runner: `ctl up` with its build"),
]


def number(value: float) -> str:
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}"


class Results:
    def __init__(self) -> None:
        self.values: dict[tuple[str, str, str], list[float]] = collections.defaultdict(list)
        self.failures: set[tuple[str, str]] = set()

    def add(self, row: str, side: str, figures: dict[str, float]) -> None:
        for key, value in figures.items():
            self.values[row, key, side].append(value)
        print(f"{row}, {side}:", ", ".join(f"{key} {number(value)}" for key, value in figures.items()), file=sys.stderr)

    def cell(self, figure: Figure, side: str) -> str:
        values = self.values[figure.row, figure.key, side]
        has_failed = (figure.row, side) in self.failures
        if not values:
            return "failed" if has_failed else ""

        if not figure.unit:
            text = f"{sum(values):.0f}"
        elif isinstance(values[0], MoreThan):
            text = f"more than {values[0]:.0f} {figure.unit}"
        else:
            spread = f" ({number(min(values))} to {number(max(values))})" if len(values) > 1 else ""
            text = f"{number(statistics.median(values))} {figure.unit}{spread}"
        return f"{text}, and a failure" if has_failed else text

    def ratio(self, figure: Figure, side: str) -> str:
        own = self.values[figure.row, figure.key, CURRENT]
        other = self.values[figure.row, figure.key, side]
        if not (figure.unit and own and other) or isinstance(own[0], MoreThan) or statistics.median(other) < 0.05:
            return ""
        return f"{'less than ' if isinstance(other[0], MoreThan) else ''}{statistics.median(own) / statistics.median(other):.2f}"

    def print_tables(self, versions: dict[str, str]) -> None:
        """`versions` has the version of each cluster's `ctl`."""
        titles = {side: f"ctl {version}" if side == CURRENT else f"baseline {version}" for side, version in versions.items()}
        titles[kamal.NAME] = kamal.NAME
        others = [side for side in titles if side != CURRENT]
        columns = [*titles.values(), *(f"Ratio to {titles[side]}" for side in others)]

        for header, figures in (["Work, after the build", *columns, "Goal"], HEADLINES), (["Breakdown", *columns], DETAILS):
            rows = []
            for figure in figures:
                cells = [self.cell(figure, side) for side in titles]
                if any(cells):
                    rows.append([figure.title, *cells, *(self.ratio(figure, side) for side in others), figure.goal][: len(header)])
            if rows:
                print("".join(f"\n| {' | '.join(cells)} |" for cells in [header, ["---"] * len(header), *rows]))
