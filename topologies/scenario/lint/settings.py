"""Warnings about the tables [run] and [node]."""

from collections.abc import Iterator

from roamcast.diagnostics import Diagnostic
from roamcast.node.schema import config_warnings, stabilization
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio


def check(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield the warnings about [run] and [node]."""
    yield from _check_window(scenario)
    values = scenario.node.model_dump()
    for key, message in (
        *config_warnings.check(values, roaming=bool(scenario.workload.roam)),
        *stabilization.lease_warnings(values, len(scenario.brokers)),
    ):
        yield Diagnostic("node-setting", f"node.{key}", message)
    for key, message, hint in _node_conflicts(scenario):
        yield Diagnostic("node-setting", f"node.{key}", message, hint)


def _check_window(scenario: Scenario) -> Iterator[Diagnostic]:
    run = scenario.run
    (start, end) = run.window
    latest = run.duration - run.deadline
    if run.is_short:
        yield Diagnostic(
            "short-run",
            "run.duration",
            f"no delivery is expected: subscriptions count after run.grace = {run.grace:g} s, but no event after "
            f"{run.last_measured:g} s is measured",
            "use a longer run",
        )
    elif start < latest < end - 1e-9:  # with a longer deadline, the end of the run is evidently meant as the limit
        message = f"events after {latest:g} s have less than run.deadline, and are lost unless they arrive in the run"
        yield Diagnostic("window-mismatch", "run.window", message, "use a longer run or a shorter window")
    elif scenario.generated and (start != run.warm_up or end < latest - 1e-9):
        message = f"the saved window [{start:g}, {end:g}] does not follow run.duration, warm_up and deadline"
        yield Diagnostic("window-mismatch", "run.window", message, f"use [{run.warm_up:g}, {latest:g}]")


def _node_conflicts(scenario: Scenario) -> Iterator[tuple[str, str, str]]:
    """Yield (key, message, hint) for the values of [node] that do not suit the run or the radio."""
    node = scenario.node
    radio = scenario.radio
    run = scenario.run
    discovery = node.hello_interval * node.time_scale * node.hello_up if node.force_beacons else 0.0
    if node.time_scale > 1 and discovery > max(run.window[0], run.grace):
        message = f"neighbor discovery takes {discovery:g} s, but events are measured from {run.window[0]:g} s"
        hint = f"use run.warm_up = {10 * node.time_scale:g}, and scale run.duration, deadline and grace too"
        yield "time_scale", message, hint
    elif discovery >= run.duration and not run.is_short:
        yield "hello_interval", f"neighbor discovery takes {discovery:g} s, the whole run", "use a shorter interval"
    if stabilization.bound(node.model_dump(), len(scenario.brokers)) and radio.delay >= node.hop_delay_max:
        message = f"every hop takes over radio.delay = {radio.delay:g} s, so the stabilization time does not hold"
        yield "hop_delay_max", message, "raise the value"
    lifetime = node.carry_lifetime * node.time_scale
    has_lifetimes = any(table.lifetime for table in scenario.workload.sources.values())
    if node.carry != "none" and lifetime < run.deadline and not has_lifetimes:
        message = f"events are carried for {lifetime:g} s, but expected for run.deadline = {run.deadline:g} s"
        yield "carry_lifetime", message, "raise the value, or shorten the deadline"
    if scenario.mininet and scenario.mininet.script:  # which has a propagation model of its own
        return
    makes_before_break = getattr(node, "make_before_break", "off") != "off"  # keys of an extension may be missing
    if isinstance(radio, LogDistanceRadio):
        if makes_before_break and node.weak_signal <= radio.unicast_sensitivity:
            message = f"links break at {radio.unicast_sensitivity:g} dBm, before their signal counts as weak"
            yield "weak_signal", message, f"use about {radio.unicast_sensitivity + 3:g}"
        return
    hint = 'use radio.model = "log_distance"'
    if makes_before_break:
        yield "make_before_break", "unit-disk links do not fade, so no break is predicted", hint
    if getattr(node, "optimize", "none") == "mst" and not radio.loss and scenario.link_table() is None:
        yield "optimize", 'lossless unit-disk links all cost the same, so "mst" finds no better tree', hint
