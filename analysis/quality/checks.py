"""The diagnostics of an analysed run, which are the rows of the table `warnings`.

A healthy run has no warning. Events that the protocols meet in normal operation are metrics instead.
"""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from roamcast.analysis.definitions.messages import enumerate_briefly, list_names
from roamcast.analysis.definitions.reasons import WITHOUT_RADIO
from roamcast.analysis.definitions.registry import SAFETY, UNSAFE
from roamcast.analysis.io import earlier_results
from roamcast.analysis.quality.incidents import (
    OUTCOME_COLUMNS,
    check_incidents,
    check_saturation,
    check_tree_departure,
    check_unheard_hosts,
)
from roamcast.analysis.quality.records import check_coverage, check_lines
from roamcast.analysis.stabilization.recovery_time import HEALED, LATENT, Episode
from roamcast.diagnostics import Diagnostic

if TYPE_CHECKING:
    import pandas as pd
    import pyarrow as pa

    from roamcast.analysis.delivery.ordering import Order
    from roamcast.analysis.metrics.result import RunResult
    from roamcast.topologies.scenario.scenario import Scenario

MIN_RATIO_BIAS = 0.005  # excluded pairs are mentioned if they would change the delivery ratio by this much
MAX_EPISODES = 10  # corruptions that get a diagnostic each
SHUTDOWN_TIME = 0.5  # s in which a stopping node closes its links


def check_run(result: RunResult) -> list[Diagnostic]:
    """Return all diagnostics of a run, except those whose codes are in run.ignore_warnings."""
    run = result.run
    records = result.ingest
    diagnostics = [
        *result.file_problems,
        *earlier_results.check(run, result.numbers),
        *check_lines(run, records),
        *check_coverage(result),
        *_check_outsiders(result),
        *_check_versions(result),
        *_check_counts(
            result.numbers["expected_all"],
            _count(result, "impossible") if run.radio_known and not run.links_observed else 0,
            result.totals["published_twice"],
        ),
        *_check_deliveries(result),
        *_check_latencies(result),
        *(_check_shutdowns(result) if run.world == "field" else ()),
        *(check_order(result.order) if result.order else ()),
        *check_corruptions(run.scenario, set(records.tables["corrupted"]["fault"]), result.episodes),
        *result.signals.warnings,
        *check_saturation(records.sums["channel_saturated"], result.numbers["ratio_to_bound"], run.hosts),
        *check_incidents(records.sums | {"event_rejected": records.tables["event_rejected"]}, run.hosts),
        *check_tree_departure(records.tables["mode_changed"], run.hosts),
    ]
    outcomes = result.tables.batches("outcomes", OUTCOME_COLUMNS)
    diagnostics += check_unheard_hosts(records.tables["unheard"], outcomes, run.hosts)
    ignored = run.scenario["run"].get("ignore_warnings", ())
    return [diagnostic for diagnostic in diagnostics if diagnostic.code not in ignored]


def check_measurement(
    scenario: Scenario,
    metrics: Mapping[str, float],
    incidents: Mapping[str, pd.DataFrame],
    outcomes: pa.Table,
    republished: int,
    corrupted: bool,
) -> list[Diagnostic]:
    """Return the diagnostics of a run that was measured without writing records (`run --measure`).

    `incidents` is as for `check_incidents`, with the records `unheard` and `mode_changed`. `republished` counts event
    ids that were published more than once, and `corrupted` says whether a fault corrupted any table.
    """
    diagnostics = []
    if violations := ", ".join(f"{metrics[key]:g} {key}" for key in SAFETY if metrics[key]):
        diagnostics.append(Diagnostic("safety-violation", "", f"{UNSAFE}: {violations}"))
    hint = "the analysis of a recorded run checks it"
    if scenario.node.order != "none":
        diagnostics.append(Diagnostic("not-measured", "node.order", f"{scenario.node.order} is not checked here", hint))
    if corrupted:
        diagnostics.append(Diagnostic("not-measured", "", "the healing of corrupted tables is not checked here", hint))
    diagnostics += _check_counts(int(metrics["expected_all"]), int(metrics["beyond_bound"]), republished)
    names = dict(enumerate(scenario.names))
    diagnostics += check_saturation(incidents["channel_saturated"], metrics["ratio_to_bound"], names)
    diagnostics += check_incidents(incidents, names)
    diagnostics += check_tree_departure(incidents["mode_changed"], names)
    diagnostics += check_unheard_hosts(incidents["unheard"], [outcomes], names)
    return [diagnostic for diagnostic in diagnostics if diagnostic.code not in (scenario.run.ignore_warnings or ())]


def check_order(order: Order) -> Iterator[Diagnostic]:
    """Yield warnings about violations of the delivery order, and about deliveries that could not be checked."""
    if len(order.violations):
        message = (
            f"{order.name} is VIOLATED by {len(order.violations):,} of {order.checked:,} deliveries, "
            f"{order.violations['recovered'].sum():,} of them backfilled or recovered after a loss; the first: "
            f"{order.examples[0]}"
        )
        yield Diagnostic("order-violation", "", message, "the table `misordered` names them all")
    if order.unchecked:
        message = (
            f"the order of {order.unchecked:,} deliveries was not checked: their publication is not on record, or the "
            "records contradict each other"
        )
        yield Diagnostic("order-unchecked", "", message)
    if order.trivial:
        message = (
            f"{order.name} cannot be violated here: no client has published twice, and each connection to a node is a "
            "separate client"
        )
        yield Diagnostic("order-unchecked", "", message)


def check_corruptions(
    scenario: Mapping[str, Any], injected: Collection[int], episodes: Sequence[Episode]
) -> Iterator[Diagnostic]:
    """Yield the result of each corruption episode. `injected` holds the indices of the faults that hit a host."""
    for episode in episodes[:MAX_EPISODES]:
        yield Diagnostic("healing" if episode.verdict == HEALED else "healing-problem", "", _describe(episode))
    if len(episodes) > MAX_EPISODES:
        yield Diagnostic("healing", "", f"the report lists {len(episodes) - MAX_EPISODES} more corruptions")
    if any("clients" in episode.what for episode in episodes):
        message = 'a corrupted client entry can deliver unwanted events, which count as "not subscribed"'
        yield Diagnostic("healing", "", message)
    is_colored = scenario.get("node", {}).get("tree") == "colored"
    if is_colored and any(episode.changes and LATENT & set(episode.what) for episode in episodes):
        message = (
            "corrupted flags and clocks also damage the colored tree, whose state is not recorded: the resulting "
            "losses get other causes than `corrupted`, and the times to heal may be too short"
        )
        yield Diagnostic("healing-problem", "", message)
    missed = []
    for index, fault in enumerate(scenario.get("faults", ())):
        if (fault.get("action") == "corrupt" or "state_from" in fault) and index not in injected:
            missed.append(index)
    if missed:
        listed = enumerate_briefly(missed)
        message = f"faults[{listed}] corrupted no host: none was drawn, or they were not running at the time"
        yield Diagnostic("ineffective-fault", "", message)


def _describe(episode: Episode) -> str:
    first, last = f"{episode.first:.1f}", f"{episode.last:.1f}"
    period = f"at {last} s" if first == last else f"from {first} to {last} s (times count from the last injection)"
    text = f"{episode.name} {period}: {episode.verdict}: {episode.explanation}"
    if episode.tables >= 0 and math.isnan(episode.deliveries):
        text += "; deliveries were not judged outside run.window"
    return text


def _count(result: RunResult, column: str, pair_class: str = "counted") -> int:
    classes = result.breakdown.classes
    return int(classes.loc[classes["class"] == pair_class, column].sum())


def _check_counts(expected: float, beyond_bound: int, republished: int) -> Iterator[Diagnostic]:
    if republished:
        message = f"{republished:,} events were published more than once, as by two hosts with one id; the first counts"
        yield Diagnostic("duplicate-identity", "", message)
    if not expected:
        message = (
            "nothing was expected: no event in the measurement window matched a lasting subscription of another host"
        )
        yield Diagnostic("nothing-expected", "", message)
    if beyond_bound:
        message = (
            f"{beyond_bound} deliveries are beyond the physical bound: a frame passed where the world recorded no "
            'radio link (docs/concepts/delivery.md, "The physical bound")'
        )
        yield Diagnostic("beyond-bound", "", message)


def _check_deliveries(result: RunResult) -> Iterator[Diagnostic]:
    if repeated := result.totals["repeats_after_restart"]:
        message = (
            f"{repeated:,} duplicate deliveries came after their host had restarted: a node can forget its "
            "latest deliveries in a crash"
        )
        hint = 'list them with `roamcast sql RUN "SELECT event, node FROM outcomes WHERE times > 1"`'
        yield Diagnostic("safety-violation", "", message, hint)
    # A client that unsubscribes when an event arrives, or when none does, biases the sample of pairs.
    excluded = result.totals["left"]
    served = result.totals["left_served"]
    expected = _count(result, "expected")
    delivered = _count(result, "delivered")
    if excluded and expected:
        ratio = (delivered + served) / (expected + excluded)
        if abs(ratio - delivered / expected) >= MIN_RATIO_BIAS:
            message = (
                f"{excluded:,} pairs do not count because their subscription ended within run.deadline of the "
                f"publication; {served:,} of them were delivered, and with them the ratio would be {100 * ratio:.1f} %"
            )
            yield Diagnostic("excluded-pairs", "", message)
    causes = sorted(WITHOUT_RADIO.keys() & set(result.waits.loc[~result.waits["node_down"], "reason"]))
    if causes and not result.run.radio_known:
        message = (
            f"a loss that counts as {' or '.join(f'`{cause}`' for cause in causes)} may only mean that hosts were out "
            "of range: the radio links were not recorded"
        )
        yield Diagnostic("no-bound", "", message)


def _check_latencies(result: RunResult) -> Iterator[Diagnostic]:
    if early := _count(result, "early") + _count(result, "early", "local"):
        message = f"{early} deliveries are recorded before their publication: clocks are wrong, and so are latencies"
        yield Diagnostic("unaligned-clocks", "", message)
    withheld = _count(result, "withheld")
    delivered = _count(result, "delivered")
    if not withheld:
        return
    unbounded = [node for node, error in result.run.clocks.items() if math.isinf(error)]
    message = (
        f"the one-way delays of {withheld:,} of {delivered:,} deliveries in time are withheld from latencies: the "
        f"clocks of nodes {list_names(unbounded, result.run.hosts)} have no bound"
    )
    yield Diagnostic("withheld-latencies", "", message)


def _check_outsiders(result: RunResult) -> Iterator[Diagnostic]:
    run = result.run
    outsiders = result.outsiders
    if names := list_names(outsiders.bystanders, run.hosts):
        message = f"hosts that run no node ({names}) are left out of the physical bound and of the tree's metrics"
        yield Diagnostic("hosts-without-node", "", message)
    if run.mesh_routing:
        return
    if names := list_names(outsiders.brokers, run.hosts):
        message = (
            f"brokers without records ({names}) leave the tree's shape and outages unknown, and make its charts and "
            "the loss causes unreliable"
        )
        yield Diagnostic("missing-records", "", message)
    if names := list_names(outsiders.brokers | outsiders.roaming_clients, run.hosts):
        message = (
            f"events that were sent towards nodes without records ({names}) never count as misrouted, so that share "
            "and the normalized cost may be too low"
        )
        yield Diagnostic("missing-records", "", message)


def _check_versions(result: RunResult) -> Iterator[Diagnostic]:
    versions = sorted(set(result.ingest.tables["node_started"]["version"]))
    if len(versions) > 1:
        yield Diagnostic("settings-mismatch", "", f"the nodes ran different versions: {enumerate_briefly(versions)}")
    elif versions and result.run.world == "field" and result.run.manifest.get("roamcast") not in (None, *versions):
        message = f"the nodes ran version {versions[0]}; the run's version is only that of `fleet collect`"
        yield Diagnostic("node-version", "", message)


def _check_shutdowns(result: RunResult) -> Iterator[Diagnostic]:
    """Field nodes stop one by one, which loses tree links. The other worlds stop all nodes at once."""
    lost = result.ingest.tables["link_lost"].sort_values("t").drop_duplicates("link")
    stops = result.uptime.groupby("node")["down"].max() - SHUTDOWN_TIME
    if count := ((lost["t"] >= lost["node"].map(stops)) | (lost["t"] >= lost["neighbor"].map(stops))).sum():
        message = (
            f"{count:,} of {len(lost):,} lost tree links ended when one of their nodes stopped for good; they count, "
            "also in the cost per lost link, although the end of a simulation loses none"
        )
        yield Diagnostic("shutdown-losses", "", message)
