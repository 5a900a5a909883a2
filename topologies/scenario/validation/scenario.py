"""Runs all checks that involve several keys, and defines those of [run], [radio] and [parts]."""

from collections.abc import Callable, Collection, Iterator
from itertools import islice
from pathlib import Path

from roamcast.mobility import LinkTable, Movement, TraceError
from roamcast.mobility.models import Model
from roamcast.node.schema import config
from roamcast.node.schema.plugins import PARTS
from roamcast.topologies.scenario.errors import Finding, format_problem, show
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.lint.radio import half_range, unicast_shortfall
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.mobility import NoPositions, PluginModel, Trace
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio
from roamcast.topologies.scenario.validation import (
    churn,
    density,
    faults,
    groups,
    hosts,
    imported,
    mobility,
    node,
    stabilization,
    workload,
    worlds,
)
from roamcast.topologies.scenario.validation.hosts import check_id

MAX_FINDINGS = 1000  # per check, to bound time and memory


def find_problems(
    path: Path, scenario: Scenario, read_trace: Callable[[], Movement], broken: Collection[str] = ()
) -> list[str]:
    """Return one line per problem. Checks that need one of the `broken` tables are skipped."""
    findings = [
        finding
        for check, needed in _CHECKS
        if not needed & set(broken)
        for finding in islice(check(scenario), MAX_FINDINGS)
    ]
    if "mobility" not in broken and {"hosts", "run"} & set(broken):
        if isinstance(scenario.mobility, Model) and scenario.mobility.speeds():
            findings += mobility.check_model(scenario.mobility, 0, 0.0)  # errors independent of hosts and duration
    if not {"mobility", "hosts", "groups", "run"} & set(broken) and isinstance(scenario.mobility, Trace):
        findings += mobility.check_trace(scenario, read_trace())
    if not findings and not broken:
        is_computed = isinstance(scenario.mobility, PluginModel | NoPositions)
        source = scenario.base_movement() if is_computed else scenario.trace()
        findings += groups.check_overrides(scenario, source)
        try:
            table = None if findings else scenario.link_table()
        except (TraceError, InputError) as error:
            return [f"{path}: radio.links: {error}"]
        if source is not None and not findings:
            findings += mobility.check_contact_trace(scenario, source, table)
        if table is not None:
            findings += _check_link_table(scenario, table)
            findings += worlds.check_script_links(scenario)
        if not findings:
            findings += density.check(scenario)
    return [format_problem(path, *finding) for finding in findings]


def find_obstacle_problems(path: Path, scenario: Scenario) -> list[str]:
    """Return the problems of [radio.obstacles]. This needs the movement, so the other tables must be valid."""
    if scenario.obstacles is None:
        return []
    try:
        problem = scenario.obstacles.problem(scenario.movement())
    except TraceError as error:
        problem = str(error)
    return [f"{path}: radio.obstacles: {problem}"] if problem else []


def _check_run(scenario: Scenario) -> Iterator[Finding]:
    run = scenario.run
    low, high = run.window
    if run.warm_up >= run.duration:
        yield "run.warm_up", f"{run.warm_up:g} in a run of {run.duration:g} s", "expected less than run.duration"
    elif not low < high and (low, high) != (run.warm_up, run.duration - run.deadline):
        yield "run.window", f"[{low:g}, {high:g}], which is empty", "expected the start first, then the end"
    elif run.deadline >= run.duration and (low, high) == (run.warm_up, run.duration - run.deadline):
        yield (
            "run.deadline",
            f"{run.deadline:g} in a run of {run.duration:g} s",
            f"expected less than run.duration; both are in s, and run.window = [{low:g}, {run.duration:g}] counts "
            "each event until the run ends",
        )
    elif not low < high:
        yield (
            "run.window",
            f"[{low:g}, {high:g}], which is empty",
            "use a run longer than warm_up + deadline, or give a window",
        )
    elif low < 0 or high > run.duration:
        yield "run.window", f"[{low:g}, {high:g}]", f"expected a span within the run, [0, {run.duration:g}]"


def _check_radio(scenario: Scenario) -> Iterator[Finding]:
    if getattr(scenario.radio, "range", None) and "tx_power" in scenario.radio.model_fields_set:
        yield "radio.tx_power", "radio.range as well, which sets the power", "give one of the two"
    if isinstance(scenario.radio.links, str):  # the name of a file
        return
    count = len(scenario.names)
    seen = set()
    for k, link in enumerate(scenario.radio.links):
        yield from check_id(f"radio.links[{k}].from", link.from_, count)
        yield from check_id(f"radio.links[{k}].to", link.to, count)
        if link.from_ == link.to:
            yield (
                f"radio.links[{k}]",
                f"{scenario.naming.describe(link.to)} at both ends",
                "expected two different hosts",
            )
        if (link.from_, link.to) in seen:
            pair = " to ".join(scenario.naming.describe(host).removeprefix("host ") for host in (link.from_, link.to))
            yield f"radio.links[{k}]", f"{pair} a second time", "give each direction once"
        seen.add((link.from_, link.to))


def _check_carrier_sense_range(scenario: Scenario) -> Iterator[Finding]:
    radio = scenario.radio
    if not isinstance(radio, LogDistanceRadio) or radio.carrier_sense_range is None:
        return
    sensitivity = min(radio.broadcast_sensitivity, radio.unicast_sensitivity)
    reception_range = round(half_range(radio, sensitivity), 2)
    if radio.carrier_sense_range < reception_range - 0.01:
        found = f"{radio.carrier_sense_range:g} m, but frames are received up to {reception_range:g} m"
        yield "radio.carrier_sense_range", found, "use at least that distance; ns-2 has 2.2 times as much"


def _check_stated_range(scenario: Scenario) -> Iterator[Finding]:
    """Refuse a radio whose unicasts fall short of its `range` or `sensitivity`. Without these keys, lint warns."""
    radio = scenario.radio
    if not isinstance(radio, LogDistanceRadio) or scenario.generated:  # a stored run can be repeated as it was
        return
    is_stated = radio.range is not None or radio.sensitivity != radio.phy.sensitivity
    if is_stated and (shortfall := unicast_shortfall(radio)):
        found, remedy = shortfall
        yield "radio.data_rate", f"that {found}", remedy


def _check_link_table(scenario: Scenario, table: LinkTable) -> Iterator[Finding]:
    if table.has_path_loss and scenario.radio.model == "unit_disk":
        hint = (
            'leave it out to use "log_distance", or drop the path loss (`roamcast trace convert` keeps only positions)'
        )
        yield "radio.model", '"unit_disk", which cannot apply the path loss of the links', hint


def _check_plugins(scenario: Scenario) -> Iterator[Finding]:
    """Check that the installed plug-ins have the SHA-256 that the scenario records."""
    choices = [choice for key in config.PLUGIN_KEYS for choice in config.keys()[key].choices.values()]
    known = {choice.name: choice for choice in choices}
    known |= {choice.name: choice for choice in choices if choice.plugin}  # another key may have a built-in namesake
    for name, digest in scenario.parts.items():
        part = known[name].plugin if name in known else None
        hint = f"name the copy in the run's parts folder, or that file, in {PARTS[1]}"
        if name in known and part is None:
            yield f"parts.{name}", "a built-in part", "list only plug-ins here"
        elif part is None:
            yield f"parts.{name}", "a plug-in that is not installed", hint
        elif part.sha256 != digest:
            yield (
                f"parts.{name}",
                f"the SHA-256 {show(digest[:12])}, but that of {part.source} begins with {part.sha256[:12]}",
                hint,
            )


_CHECKS = (  # each check with the tables that it reads
    (_check_run, {"run"}),
    (hosts.check, {"hosts", "run", "netns"}),
    (groups.check_groups, {"groups", "hosts", "run", "mobility"}),
    (mobility.check, {"mobility", "hosts", "groups", "run"}),
    (_check_radio, {"radio", "hosts"}),
    (_check_carrier_sense_range, {"radio"}),
    (_check_stated_range, {"radio"}),
    (node.check, {"node", "radio"}),
    (node.check_central_broker, {"node", "hosts", "workload"}),
    (node.check_overrides, {"node", "hosts", "groups"}),
    (stabilization.check_lease, {"node", "hosts", "workload", "mobility", "groups", "radio"}),
    (_check_plugins, {"parts"}),
    (workload.check, {"workload", "hosts", "run", "node"}),
    (workload.check_log, {"workload", "hosts", "run", "mobility", "groups", "radio"}),
    (faults.check, {"faults", "groups", "hosts", "run"}),
    (churn.check, {"churn", "faults", "groups", "hosts", "run", "mobility", "workload", "radio"}),
    (stabilization.check_corruptions, {"faults", "hosts", "node", "workload"}),
    (worlds.check_script_radio, {"faults", "mininet", "radio", "run"}),
    (worlds.check_middleware, {"middleware", "faults", "groups", "hosts", "run", "workload"}),
    (imported.check, {"imported", "faults", "run"}),
    (worlds.check_mininet_table, {"mininet", "hosts", "netns", "run"}),
)
