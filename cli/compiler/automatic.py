"""Makes the compiled build before simulations that will repay it.

All estimates are CPU seconds on one machine. Only their ratios matter, so they hold on others too.
"""

import os
from collections.abc import Callable, Iterable
from statistics import fmean
from typing import TYPE_CHECKING

from roamcast import compiled
from roamcast.cli.compiler import build
from roamcast.cli.console import info

if TYPE_CHECKING:
    from roamcast.topologies.scenario.scenario import Scenario

type Progress = Callable[[int, int, int], None]  # numbers of finished, planned and failed runs

BUILD_TIME = 250.0  # Seconds that a build takes, on one processor.
SAVING = 0.5  # Share of a simulation's time that the build saves.
HOST_COST = 1e-3  # Seconds to simulate one idle host for one second.
EVENT_COST = 1.5e-4  # Seconds that one event adds per host.
FADING_FACTOR = 2.5  # Ratio of a run's time with a path loss model to that on the unit disk.


def run_time(scenarios: Iterable[Scenario]) -> float:
    """Estimate the mean time to simulate the scenarios in plain Python. Real-time worlds count as 0."""

    def estimate(scenario: Scenario) -> float:
        if scenario.run.world != "sim":
            return 0.0
        events = scenario.expected_events + len(scenario.logged_publications())
        seconds = len(scenario.names) * (HOST_COST * scenario.run.duration + EVENT_COST * events)
        return seconds if scenario.radio.model == "unit_disk" else FADING_FACTOR * seconds

    return fmean(map(estimate, scenarios))


def build_if_worthwhile(seconds: float) -> bool:
    """Build if that shortens a wait of `seconds`. Return whether new processes will now use the build.

    A problem only prints a line of advice.
    """
    if SAVING * seconds <= BUILD_TIME or compiled.is_turned_off() or compiled.is_active():
        return False
    try:
        if problems := build.missing_tools():
            info(f"a compiled build would halve the time, but {problems[0]}")
            return False
        if not build.has_failed():
            info("compiling the simulator first, which takes a few minutes once and halves the time of all runs")
            build.build()
            return True
    except build.BuildError, OSError:
        pass
    reason = f"{build.log_file()} has" if build.log_file().is_file() else "`roamcast compile` shows"
    info(f"the compiled build has failed, so this is plain Python; {reason} the reason")
    return False


def building_first(progress: Progress, seconds_per_run: float, jobs: int | None = None) -> Progress:
    """Return a `progress` callback that calls `build_if_worthwhile` at the first report, which precedes all runs.

    Only then is it known how many runs have no stored result. The workers start later, and so find the build.
    """
    is_first = True

    def report(done: int, planned: int, failed: int) -> None:
        nonlocal is_first
        if is_first and planned:
            is_first = False
            workers = min(jobs or _usable_cores(), planned)
            build_if_worthwhile(seconds_per_run * planned / workers)
        progress(done, planned, failed)

    return report


def _usable_cores() -> int:
    """Return the number of cores that this process may use. A Slurm job has only some of the machine's."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
