"""Warnings about the movement of the hosts, including those of its trace or model."""

import math
from collections.abc import Iterator

import numpy as np

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import FORMATS, Movement, Trajectory
from roamcast.mobility.lint import check_tail
from roamcast.mobility.models import Model
from roamcast.mobility.statistics import period
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.mobility import PluginModel, Trace

# A host may be absent for this share of the measured time without a warning, as when a logger starts a little late.
MAX_ABSENT_SHARE = 0.02


def check(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield the warnings about [mobility]. Raises mobility.TraceError."""
    table = scenario.mobility
    run = scenario.run
    count = max(scenario.followers, default=0) + 1
    if scenario.mininet and scenario.mininet.attached:  # the script moves the stations
        return
    for name, group in scenario.groups.items():
        if isinstance(group.mobility, Model):
            yield from group.mobility.warnings(f"groups.{name}.mobility")
    if isinstance(table, Model):
        yield from table.warnings()
    elif isinstance(table, PluginModel):
        yield from table.movement(count, run.duration, run.seed).warnings
    elif isinstance(table, Trace) and (trace := scenario.trace()) is not None:
        yield from trace.warnings
        yield from check_tail(trace, "run.duration", table.start, table.start + run.duration)
        if not run.is_short:
            yield from _check_replayed_part(scenario, trace)
            yield from _check_absences(scenario, table, trace)


def _check_absences(scenario: Scenario, table: Trace, trace: Movement) -> Iterator[Diagnostic]:
    """Warn if the trace takes hosts out of the delivery ratio, unless the user has asked for that."""
    has_chosen_gaps = table.gaps or table.max_gap or table.teleports or table.max_speed
    if scenario.generated or table.absent == "down" or (table.absent == "stay" and has_chosen_gaps):
        return
    if all(trajectory.always_present for trajectory in trace.trajectories):
        return
    start = scenario.run.window[0]
    end = scenario.run.due(scenario.run.last_measured)
    shares = []
    for trajectory in scenario.movement().trajectories:
        present = np.diff(trajectory.presence.clip(start, end)).sum()
        shares.append(1 - present / (end - start))
    absent = [host for host, share in enumerate(shares) if share > MAX_ABSENT_SHARE]
    if not absent:
        return
    message = (
        f"the trace has no position of {scenario.naming.describe_all(absent)} for up to {100 * max(shares):.0f} % of "
        "the measured time; such a host is down, and the delivery ratio leaves it out"
    )
    if table.absent == "stay" or trace.open_ended or not FORMATS[table.format].takes("absent"):
        hint = 'if that is meant, add "absent-hosts" to run.ignore_warnings'
    else:
        hint = 'set mobility.absent = "down" if hosts do come and go, or "stay" to keep them at the ends of their paths'
    yield Diagnostic("absent-hosts", "mobility.trace", message, hint)


def _check_replayed_part(scenario: Scenario, trace: Movement) -> Iterator[Diagnostic]:
    """Warn if the run misses all movement of the trace. A trace without any movement is a valid placement."""
    start = min(map(_first_move, trace.trajectories[: len(scenario.names)]))
    # A trace whose pause lasts to its end is the classic point without movement.
    if start < period(trace)[1] and min(map(_first_move, scenario.movement().trajectories)) == math.inf:
        hint = f"use mobility.start = {start:.15g}, where the movement begins"
        yield Diagnostic("no-movement", "mobility.start", "no host moves in the replayed part of the trace", hint)


def _first_move(trajectory: Trajectory) -> float:
    """Return the time (s) at which a host starts to move, or infinity."""
    moves = np.flatnonzero((trajectory.points[1:] != trajectory.points[:-1]).any(axis=1))
    return float(trajectory.times[moves[0]]) if len(moves) else math.inf
