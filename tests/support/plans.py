"""The parts of a real-time run without hosts, in a time that the test controls."""

import time
from pathlib import Path

from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.plan import Backend, Plan
from roamcast.emulation.worlds.netns import taps
from tests.support.inputs.scenarios import chain


def chain_plan(path: Path, overrides: dict | None = None) -> Plan:
    """Return the plan of three hosts in a row, of which only the neighbors are in range."""
    scenario = chain({"radio.range": 150} | (overrides or {}))
    (path / "captures").mkdir(exist_ok=True)
    return Plan(Backend(list, lambda plan, host: -1, taps.carrier), scenario, scenario.movement(), path, path)


def overdue_scheduler() -> RealTimeScheduler:
    """Return a scheduler that is 1000 s late, so that `advance(t)` goes to the time t at once."""
    scheduler = RealTimeScheduler()
    scheduler.began = time.monotonic() - 1000
    return scheduler
