"""Notes on settings of nodes with which a part never does its work, and on faults."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from roamcast.node.schema import doubts, secret
from roamcast.topologies.churn import joining_late
from roamcast.topologies.lint import unused
from roamcast.topologies.lint.words import named
from roamcast.topologies.lint.workload import down, why_down
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.faults import HostFault, LinkFault
from roamcast.topologies.validation import corruption, stabilization

MOST_COARSE = 0.1  # share of the measured time that one record of traffic may span
MOST_UNCOUNTED = 0.03  # share of all hosts' time whose traffic crashes may take with them
_NEVER = {  # what does not come to pass where a timer of [node] is as long as the run
    "leader_interval": "leaders are hardly announced, and trees that meet hardly merge",
    "request_wait": "a host that seeks a tree waits for replies until the end and joins none",
    "join_wait": "an unanswered join is never retried",
    "merge_wait": "trees that meet hardly merge",
    "rto_min": "nothing lost on a link is retransmitted",
    "rto_max": "messages lost several times on a link are rarely retransmitted",
    "rto_initial": "nothing lost on a new link is retransmitted",
    "channel_give_up": "no link is ever given up for missing acknowledgements",
    "unsubscription_timer": "subscriptions of a lost link are never withdrawn",
    "subscription_timer": "subscriptions that `informed` holds back are never sent",
    "activate_wait": "the end of a new link never stops waiting",
    "path_wait": "an interrupted reconfiguration is never given up",
    "handoff_wait": "a new broker waits for old ones until the end",
    "roam_dwell": "no client moves to a broker that it hears better",
    "optimize_interval": "the tree hardly improves",
    "gossip_interval": "there is at most one round",
    "lease": "a wrong routing entry never expires",
    "traffic_interval": "traffic is counted once, at the end",
}


def _node(scenario: Scenario) -> Iterator[str]:
    """Timers with which a part never comes to do its work."""
    node, duration = scenario.node, scenario.run.duration
    first = node.hello_interval * node.hello_up
    if first >= duration or first >= duration / 2 and not scenario.run.is_short:
        then = "there are hardly any neighbors" if first >= duration else f"neighbors take about {first:g} s"
        yield (
            f"node.hello_interval: {node.hello_up} beacons at {node.hello_interval:g} s are needed to accept a "
            f"neighbor, but the run lasts {duration:g} s: {then}"
        )
    idle_keys = set(unused.keys(scenario))
    for key, then in _NEVER.items():
        value = getattr(node, key)
        if value >= duration and f"node.{key}" not in idle_keys and value != type(node).model_fields[key].default:
            yield f"node.{key}: {value:g} s in a run of {duration:g} s: {then}"
    for key, told in doubts.like_ms(node.model_dump()):  # in a long run, they stay below the limits above
        is_told = first >= duration / 2 if key == "hello_interval" else key in _NEVER and getattr(node, key) >= duration
        if not is_told and f"node.{key}" not in idle_keys:
            yield f"node.{key}: {told}"
    warm_up = scenario.run.warm_up
    if warm_up and not scenario.run.is_short and node.traffic_interval > (duration - warm_up) * MOST_COARSE:
        yield (
            f"node.traffic_interval: {node.traffic_interval:g} s, but {duration - warm_up:g} s are measured: "
            f"traffic counts at the end of such an interval, so part of the warm-up ({warm_up:g} s) may count as sent "
            "after it"
        )
    crashes = sum(isinstance(fault, HostFault) and fault.action == "crash" for fault in scenario.faults)
    if crashes * node.traffic_interval > MOST_UNCOUNTED * len(scenario.names) * duration:
        yield (
            f"node.traffic_interval: a host that crashes has not recorded up to {node.traffic_interval:g} s of its "
            "traffic, so the overhead is too low; use a shorter interval"
        )


def _doubts(scenario: Scenario) -> Iterator[str]:
    """What a field node with these settings would say, too."""
    more = {"secret": f', or "{secret.STAND_IN}" for an experiment', "order": "; the analysis still checks the order"}
    for key, told in doubts.doubts(scenario.node.model_dump(), bool(scenario.workload.roam)):
        yield f"node.{key}: {told}{more.get(key, '')}"


def _order(scenario: Scenario) -> Iterator[str]:
    node = scenario.node
    if node.order != "none" and doubts.keeps_order(node.model_dump()):
        yield (
            f'node.order: "{node.order}" is kept while links are exchanged on purpose; when a link breaks, '
            "replayed or recovered events may come out of order, and the analysis names each one"
        )


def _root(scenario: Scenario) -> Iterator[str]:
    """No other broker takes the place of a colored tree's root."""
    if scenario.node.tree != "colored":
        return
    root, spans, run = scenario.node.root, down(scenario), scenario.run
    if away := sum(max(0.0, min(end, run.duration) - max(begin, run.warm_up)) for begin, end in spans.get(root, ())):
        yield (
            f"node.root: {scenario.naming.who(root)} is {why_down(scenario, spans, [root])} for {away:g} s after the "
            "warm-up; no other host takes its place, so the colored tree falls apart or never forms"
        )


def _faults(scenario: Scenario) -> Iterator[str]:
    if late := joining_late(scenario.faults):
        yield (
            f"faults: {named(scenario, sorted(late))} {'is' if len(late) == 1 else 'are'} absent before the first "
            '"start"'
        )
    thawed = {fault.host for fault in scenario.faults if isinstance(fault, HostFault) and fault.action == "thaw"}
    if thawed:
        yield (
            f'faults: events that fall due at {named(scenario, sorted(thawed))} during a "freeze" are published '
            'together at the "thaw", and their latency counts from then'
        )
    twice = Counter((fault.host, fault.at) for fault in scenario.faults if isinstance(fault, HostFault))
    for (host, at), times in twice.items():
        if times > 1:
            yield (
                f"faults: {times} affect {scenario.naming.who(host)} at the same time, {at:g} s; they apply in the "
                "order of the file"
            )
    links = Counter((frozenset(fault.link), fault.at) for fault in scenario.faults if isinstance(fault, LinkFault))
    for (link, at), times in links.items():
        if times > 1:
            yield (
                f"faults: {times} affect the link between {named(scenario, sorted(link))} at the same time, {at:g} "
                "s; they apply in the order of the file"
            )
    cut = {(link.from_, link.to) for link in scenario.radio.links if link.loss >= 1}
    for k, fault in enumerate(scenario.faults):
        if isinstance(fault, LinkFault) and {fault.link, fault.link[::-1]} <= cut:
            yield (
                f"faults[{k}]: no frame passes between {named(scenario, fault.link)} "
                "anyway, because of radio.links, so it has no effect; leave one of them out"
            )


KINDS = (_node, _doubts, _order, _root, _faults, corruption.notes, stabilization.notes)
