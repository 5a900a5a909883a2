"""Checks of [churn]."""

import math
from collections.abc import Iterator

from roamcast.mobility import TraceError
from roamcast.topologies.scenario.errors import Finding
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.churn import Churn
from roamcast.topologies.scenario.schema.faults import scripted_hosts
from roamcast.topologies.scenario.validation.groups import check_group_name
from roamcast.topologies.scenario.validation.hosts import check_id

MIN_PARETO_SHAPE = 1.1  # the mean is infinite at 1, and residual times overflow close to 1
MAX_RESTARTS = 100_000  # expected in one run; the schedule is held in memory


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check the shape, the hosts and the size of the schedule."""
    if (churn := scenario.churn) is None:
        return
    if churn.phase is not None and churn.distribution != "fixed" and churn.trace is None:
        hint = 'leave it out, or set churn.distribution to "fixed"'
        yield "churn.phase", f"{churn.phase:g} for the {churn.distribution} distribution", hint
    if churn.shape is not None and churn.distribution in ("exponential", "fixed"):
        hint = 'leave it out, or set churn.distribution to "weibull" or "pareto"'
        yield "churn.shape", f"{churn.shape:g} for the {churn.distribution} distribution", hint
    if churn.shape is not None and churn.distribution == "pareto" and churn.shape < MIN_PARETO_SHAPE:
        yield "churn.shape", f"{churn.shape:g} for the Pareto distribution", f"expected at least {MIN_PARETO_SHAPE}"
    for name in churn.together or ():
        yield from check_group_name("churn.together", name, scenario)
    scripted = scripted_hosts(scenario.faults)
    for host in churn.hosts or ():
        yield from check_id("churn.hosts", host, len(scenario.names))
        if host in scripted:
            found = f"{scenario.naming.describe(host)}, which also has [[faults]]"
            yield "churn.hosts", found, "remove the host here, or remove its faults"
    yield from _check_means(scenario, churn) if churn.trace is None else _check_trace(scenario, churn)


def _check_trace(scenario: Scenario, churn: Churn) -> Iterator[Finding]:
    try:
        replay = scenario.churn_replay()
    except TraceError as error:
        reworded = InputError.of_file(error, "churn")
        yield "churn.trace", reworded.found, reworded.hint
        return
    except InputError as error:
        yield "churn.trace", error.found, error.hint
        return
    if not replay.sessions:
        yield "churn.trace", "no session of a host under [churn]", "add rows for these hosts, or change churn.hosts"
    elif not any(replay.uptime(host, scenario.run.duration) for host in replay.sessions):
        span = f"{replay.trace.first:.15g} to {replay.trace.last:.15g} s"
        yield "churn.trace", "no session within the run", f"set churn.start or time_scale; the trace lasts from {span}"


def _check_means(scenario: Scenario, churn: Churn) -> Iterator[Finding]:
    if churn.uptime == math.inf:
        return
    if churn.uptime is None or churn.downtime is None:
        key = "churn.uptime" if churn.uptime is None else "churn.downtime"
        yield key, "nothing", "give the mean uptime and downtime in s, or churn.trace"
        return
    restarts = len(scenario.churning_hosts) * scenario.run.duration / (churn.uptime + churn.downtime)
    if restarts > MAX_RESTARTS:
        hint = f"expected at most {MAX_RESTARTS:,}; raise uptime or downtime, which are in seconds"
        yield "churn", f"about {restarts:,.0f} restarts", hint
