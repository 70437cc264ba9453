"""Reads CPU time and memory from /proc, which shows only the processes of the system under test and of the benchmark."""

import contextlib
import itertools
import os
import time
from pathlib import Path


def read(path: str) -> str:
    """Returns an empty string for a process that has exited."""
    try:
        return Path("/proc", path).read_text(errors="replace")
    except OSError:
        return ""


def all_pids() -> list[int]:
    return sorted(int(entry) for entry in os.listdir("/proc") if entry.isdigit())


def named(name: str) -> list[int]:
    return [pid for pid in all_pids() if read(f"{pid}/comm").strip() == name]


def role(pid: int) -> str:
    """Returns the name of the binary, and for `ctl` also its subcommand."""
    binary, *arguments = read(f"{pid}/cmdline").split("\0")
    name = Path(binary).name
    subcommand = itertools.takewhile(lambda word: word[:1].isalpha(), arguments) if name == "ctl" else ()
    return " ".join([name, *subcommand])


def cpu_seconds(pid: int) -> float:
    """Includes the children that the process has reaped. The benchmark's own time does not count, but that of its `ctl` calls does."""
    fields = read(f"{pid}/stat").rpartition(")")[2].split()
    seconds = sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")

    # /proc counts in ticks of 10 ms, which is too coarse for an idle process. This is the clock of clock_getcpuclockid(3).
    if pid != os.getpid():
        with contextlib.suppress(OSError):
            seconds += time.clock_gettime(~pid << 3 | 2)
    return seconds


def total_cpu_seconds() -> float:
    return sum(map(cpu_seconds, all_pids()))


def sum_fields(path: str, *names: str) -> int:
    lines = (line.partition(":") for line in read(path).splitlines())
    return sum(int(value.split()[0]) for name, _, value in lines if name in names)


def memory_mib(pids: list[int], field: str = "Pss") -> float:
    return sum(sum_fields(f"{pid}/smaps_rollup", field) for pid in pids) / 1024


def context_switches(pid: int) -> dict[str, int]:
    """Returns a count for each thread, because the count of a thread is lost when it exits."""
    paths = map(str, Path(f"/proc/{pid}/task").glob("*/status"))
    return {path: sum_fields(path, "voluntary_ctxt_switches", "nonvoluntary_ctxt_switches") for path in paths}


class Profile:
    """What each kind of process has used since this object was created."""

    def __init__(self, pids: list[int]) -> None:
        self.cpu_before = {pid: cpu_seconds(pid) for pid in pids}
        self.switches_before = {thread: count for pid in pids for thread, count in context_switches(pid).items()}

    def by_role(self, pids: list[int]) -> dict[str, dict[str, float]]:
        usage = {}
        for name, group in itertools.groupby(sorted(pids, key=role), key=role):
            members = list(group)
            switches = (count - self.switches_before.get(thread, 0) for pid in members for thread, count in context_switches(pid).items())
            usage[name] = {
                "Processes": len(members),
                "CPU time, ms": 1000 * sum(cpu_seconds(pid) - self.cpu_before.get(pid, 0) for pid in members),
                "Context switches": sum(switches),
                "PSS, MiB": memory_mib(members),
                "Anonymous PSS, MiB": memory_mib(members, "Pss_Anon"),
            }
        return usage
