"""Checks of [mobility] against the hosts, the run's duration and the radio."""

from collections.abc import Iterator

import numpy as np

from roamcast import mobility
from roamcast.mobility import plugins
from roamcast.mobility.io.trace import unsupported_options
from roamcast.mobility.models import Model, ParameterError
from roamcast.topologies.scenario.errors import Finding, show, suggest
from roamcast.topologies.scenario.groups import assign_nodes
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.inputs.traces import read_trace, start_in
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.mobility import PluginModel, Static, Trace
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check positions, a built-in model or a plug-in model."""
    table = scenario.mobility
    count = len(scenario.names)
    if isinstance(table, Static):
        if not len(scenario.followers) <= len(table.positions) <= count:
            yield "mobility.positions", f"{len(table.positions)} for {count} hosts", "expected one per host"
        if len({len(position) for position in table.positions}) > 1:
            yield (
                "mobility.positions",
                "positions with two and with three coordinates",
                "expected the same number for all",
            )
    elif isinstance(table, PluginModel):
        yield from _check_plugin(scenario, table)
    elif isinstance(table, Model):
        yield from check_model(table, max(scenario.followers, default=0) + 1, scenario.run.duration)


def check_model(table: Model, count: int, duration: float) -> Iterator[Finding]:
    """Check a model's parameters for `count` hosts and `duration` s."""
    try:
        table.check(count, duration)
    except ParameterError as error:
        yield f"mobility.{error.key}", error.found, error.hint


def _check_plugin(scenario: Scenario, table: PluginModel) -> Iterator[Finding]:
    """Check that a plug-in model exists and accepts its parameters."""
    try:
        known = plugins.models()
        if table.name not in known:
            found = f"{show(table.name)}, which is not an installed plug-in model"
            yield (
                "mobility.name",
                found,
                suggest(table.name, known)
                if known
                else "install its package, or name its file in ROAMCAST_MOBILITY_PLUGINS",
            )
        else:
            source_names = scenario.base_movement().names
            yield from _check_name_order(scenario, source_names, "model", "give the names in the model's order")
    except (plugins.PluginError, mobility.TraceError) as error:
        found, _, hint = str(error).rpartition("; ")
        yield "mobility.name", found or str(error), hint


def check_trace(scenario: Scenario, trace: mobility.Movement) -> Iterator[Finding]:
    """Check that a trace fits the scenario's options, hosts and duration."""
    table = scenario.mobility
    count = len(scenario.followers)
    assert isinstance(table, Trace)
    if count > len(trace):
        key = "hosts.names" if scenario.hosts.names else "hosts.count"
        yield (
            key,
            f"{count} hosts, but the trace has {len(trace)}",
            f"use at most {len(trace)}, or another trace",
        )
    for key, hint in unsupported_options(table.format, table):
        yield f"mobility.{key}", f"{show(getattr(table, key))} for a trace in {table.format}", hint
    yield from _check_name_order(scenario, trace.names, "trace", "leave hosts.names out to use the trace's names")
    yield from _check_duration(scenario, trace, table)


def check_group_trace(scenario: Scenario, key: str, table: Trace, size: int) -> Iterator[Finding]:
    """Check that a group's trace has positions for its `size` members throughout the run."""
    trace = read_trace(table.model_dump())
    for option, hint in unsupported_options(table.format, table):
        yield f"{key}.{option}", f"{show(getattr(table, option))} for a trace in {table.format}", hint
    if trace.links is not None or trace.link_table is not None:
        yield f"{key}.trace", "contacts or links", "give a trace of positions"
    elif size > len(trace):
        yield f"{key}.trace", f"{len(trace)} hosts for a group of {size}", "give fewer members, or another trace"
    else:
        try:
            start = start_in(table, scenario.trace_axis)
        except InputError as error:
            yield f"{key}.trace", error.found, error.hint
        else:
            yield from _check_duration(scenario, trace, table.model_copy(update={"start": start}), key)


def _check_name_order(scenario: Scenario, source_names: list[str], source: str, hint: str) -> Iterator[Finding]:
    """Refuse a name in hosts.names that the trace or model uses for another host."""
    if scenario.hosts.names is not None and source_names != [str(k) for k in range(len(source_names))]:
        for host, node in assign_nodes(scenario.followers, len(source_names)).items():
            name = scenario.hosts.names[host]
            source_name = source_names[node]
            if name != source_name and name in source_names:
                found = f'"{name}" for the {source}\'s host "{source_name}", but the {source} has another host "{name}"'
                yield "hosts.names", found, f"{hint}, or give others"
                break


def check_contact_trace(
    scenario: Scenario, movement: mobility.Movement, table: mobility.LinkTable | None
) -> Iterator[Finding]:
    """Refuse settings that need positions if the movement has only contacts."""
    if movement.links is None:
        return
    radio = scenario.radio
    without = f"with a {'link table' if table and table.complete else 'contact trace'}, which has no positions"
    if scenario.mininet:
        yield "mininet", f"a script or the prompt {without}", "leave out one of the two"
    if not isinstance(radio, UnitDiskRadio) and not (table and table.has_path_loss):
        yield "radio.model", f"{show(radio.model)} {without}", "leave it out, and use radio.links for lossy links"
    elif radio.range is not None and radio.range != type(radio).model_fields["range"].default:
        yield "radio.range", f"{radio.range:g} {without}", "leave it out, because the trace says who is in range"


def _check_duration(
    scenario: Scenario, trace: mobility.Movement, table: Trace, key: str = "mobility"
) -> Iterator[Finding]:
    """Check that the trace lasts as long as the run, unless it says how its hosts go on."""
    start = table.start
    needed = scenario.run.duration
    moves = any(len(trajectory.times) > 1 for trajectory in trace.trajectories)
    if trace.link_table is not None and not any(np.ptp(path.points, axis=0).any() for path in trace.trajectories):
        return  # the last row of each link holds from then on
    remaining = max(trace.duration, trace.end + trace.end_margin) - start
    if trace.final_velocities or (trace.open_ended and remaining > 0):
        return
    if (moves or trace.duration > 0) and remaining < needed - 1e-6:
        if remaining <= 0:
            yield f"{key}.start", f"{start:g} in a trace of {trace.duration:g} s", "expected a time within the trace"
        else:
            after = f" from {key}.start = {start:g} on" if start else ""
            name = "the trace" if key == "mobility" else f"{key}.trace"
            can_stay = mobility.FORMATS[table.format].takes("absent") and trace.links is None
            stay = ' absent = "stay" to keep the hosts where they end,' if can_stay else ""
            yield (
                "run.duration",
                f"{needed:g}, but {name} lasts {remaining:g} s{after}",
                f"use at most {remaining:g},{stay} or a longer trace"
                + (f" (its duration comes {trace.duration_source})" if trace.duration_source else ""),
            )
