"""Stores each system's raw figures as JSON, and prints them as Markdown tables."""

import dataclasses
import json
import statistics
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

ROADSTEAD = ("roadstead", "roadstead-awsvpc")
FOOTER = """
Repeated measurements show the median, with the range in brackets. A ratio is Roadstead's figure divided by that of the best peer in this run.
A goal is the highest acceptable ratio. Idle figures include Roadstead's load balancer, but not the peers' Traefik.
Roadstead runs without its minimum ready time, and the peers run without theirs."""


class Results:
    def __init__(self, folder: Path, system: str) -> None:
        self.system = system
        self.path = folder / f"{system}.json"
        self.values: dict[str, list[Any]] = json.loads(self.path.read_text()) if self.path.exists() else {}

    def add(self, key: str, value: object) -> None:
        """Saves at once, so that an interrupted run keeps its figures."""
        self.values.setdefault(key, []).append(value)
        self.path.write_text(json.dumps(self.values, indent=1) + "\n")
        if not isinstance(value, dict):
            print(f"{self.system}: {key}: {number(value) if isinstance(value, float) else value}", file=sys.stderr)


@dataclasses.dataclass
class Row:
    key: str
    title: str
    goal: float | None = None
    goal_applies_to: tuple[str, ...] = ROADSTEAD
    # Replaces the median. Such a row has no ratio.
    summary: Callable[[list[Any]], Any] | None = None


ROWS = [
    Row("version", "Version", summary=max),
    Row("load_average", "Load average before the run", summary=max),
    Row("boot", "Empty host until the first answer, s"),
    Row("idle_0.cpu", "Idle without tasks: CPU, % of a core", goal=0.5),
    Row("idle_0.memory", "Idle without tasks: PSS with containerd, MiB", goal=0.6),
    Row("idle_0.anonymous", "Idle without tasks: anonymous PSS, MiB"),
    Row("idle_0.traefik", "Idle without tasks: Traefik's PSS, MiB", summary=max),
    Row("idle_30.cpu", "Idle with 30 tasks: CPU, % of a core", goal=1.0),
    Row("idle_30.memory", "Idle with 30 tasks: PSS with containerd, MiB"),
    Row("idle_30.anonymous", "Idle with 30 tasks: anonymous PSS, MiB"),
    Row("idle_30.traefik", "Idle with 30 tasks: Traefik's PSS, MiB", summary=max),
    Row("start_1.listen", "Start 1 task: it listens, s"),
    Row("start_1.answer", "Start 1 task: it answers, s"),
    Row("start_30.listen", "Start 30 tasks: all listen, s"),
    Row("start_30.answer", "Start 30 tasks: all answer, s", goal=0.25),
    Row("start_30.cpu", "Start 30 tasks: CPU time, s"),
    Row("kill.listen", "Kill 1 of 30 tasks: its replacement listens, s"),
    Row("kill.answer", "Kill 1 of 30 tasks: its replacement answers, s", goal=0.4),
    Row("rollout.answer", "Roll out 10 tasks: only the new ones answer, s"),
    Row("rollout.gone", "Roll out 10 tasks: the old processes are gone, s", goal=0.2, goal_applies_to=("roadstead-awsvpc",)),
    Row("rollout.slowest", "Rollouts: slowest request, ms"),
    Row("rollout.min_processes", "Rollouts: fewest task processes", summary=min),
    Row("rollout.max_processes", "Rollouts: most task processes", summary=max),
    Row("rollout.requests", "Rollouts: requests", summary=sum),
    Row("rollout.failures", "Rollouts: failed requests", summary=sum),
    Row("dropped", "Packets to other hosts, all dropped", summary=max),
    Row("outcome", "Result", summary=max),
]


def number(value: float) -> str:
    return f"{value:.0f}" if value >= 100 else f"{value:.3g}"


def figure_cell(row: Row, values: list[Any] | None) -> str:
    if not values:
        return ""
    if row.summary:
        summary = row.summary(values)
        return summary if isinstance(summary, str) else number(summary)
    spread = f" ({number(min(values))} to {number(max(values))})" if len(values) > 1 else ""
    return number(statistics.median(values)) + spread


def ratio_cell(row: Row, system: str, figures: dict[str, list[Any]]) -> str:
    peers = [statistics.median(values) for name, values in figures.items() if name not in ROADSTEAD] if not row.summary else []
    if system not in figures or not peers or min(peers) <= 0:
        return ""
    ratio = statistics.median(figures[system]) / min(peers)
    if row.goal is None or system not in row.goal_applies_to:
        return f"{ratio:.2f}"
    return f"{ratio:.2f}, {'met' if ratio <= row.goal else 'missed'}"


def print_table(header: list[str], rows: list[list[str]]) -> None:
    for cells in [header, ["---"] * len(header), *rows]:
        print(f"| {' | '.join(cells)} |")


def print_report(folder: Path, systems: list[str]) -> None:
    results = {system: Results(folder, system).values for system in systems}
    compared = [system for system in systems if system in ROADSTEAD]

    rows = []
    for row in ROWS:
        figures = {system: values[row.key] for system, values in results.items() if row.key in values}
        goal = str(row.goal or "") + ("" if row.goal_applies_to == ROADSTEAD else f" for {', '.join(row.goal_applies_to)}")
        if figures:
            cells = [figure_cell(row, figures.get(system)) for system in systems]
            rows.append([row.title, *cells, *(ratio_cell(row, system, figures) for system in compared), goal])
    print_table(["Measurement", *systems, *(f"Ratio of {system}" for system in compared), "Goal for the ratio"], rows)
    print(FOOTER)

    for system in compared:
        for key, title in ("idle_0.profile", "without tasks"), ("idle_30.profile", "with 30 tasks"):
            for profile in results[system].get(key, []):
                print()
                header = [f"{system}, idle for 10 s {title}", *next(iter(profile.values()))]
                print_table(header, [[name, *map(number, usage.values())] for name, usage in profile.items()])
