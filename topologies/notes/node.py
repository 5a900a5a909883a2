"""Notes on settings of nodes with which a part never does its work, and on faults."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from node.schema import secret
from topologies import corruption, idle, leases
from topologies.churn import joining_late
from topologies.faults import HostFault, LinkFault
from topologies.notes.words import named
from topologies.notes.workload import FRAME
from topologies.scenario import Scenario

MOST_COARSE = 0.1  # share of the measured time that one record of traffic may span
MANY_NEIGHBORS = 10
_NEVER = {  # what does not come to pass where a timer of [node] is as long as the run
    "leader_interval": "leaders are not announced, and trees that meet hardly merge",
    "request_wait": "a host that seeks a tree waits for replies until the end and joins none",
    "join_wait": "an unanswered join is never retried",
    "merge_wait": "trees that meet never merge",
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
    "optimize_interval": "the tree never improves",
    "lease": "a wrong routing entry never expires",
    "traffic_interval": "traffic is counted once, at the end",
}


def _node(scenario: Scenario) -> Iterator[str]:
    """Timers with which a part never comes to do its work."""
    node, duration = scenario.node, scenario.run.duration
    first = node.hello_interval * node.hello_up
    if duration / 2 <= first < duration and not scenario.run.is_short:
        yield (
            f"node.hello_interval: {node.hello_up} beacons at {node.hello_interval:g} s are needed to accept a "
            f"neighbor, but the run lasts {duration:g} s: there are no neighbors before {first:g} s"
        )
    if node.hello_interval < MANY_NEIGHBORS * FRAME:
        yield (
            f"node.hello_interval: {node.hello_interval:g} s, so the beacons of {MANY_NEIGHBORS} hosts in range of "
            "each other fill the air"
        )
    if node.tree != "none" and node.ack_delay >= node.rto_max:
        yield (
            f"node.ack_delay: {node.ack_delay:g} s, but anything not acknowledged within rto_max = {node.rto_max:g} "
            "s is retransmitted: everything is sent twice, or the link is given up"
        )
    if scenario.workload.roam and node.client_age < node.handoff_wait:
        yield (
            f"node.client_age: {node.client_age:g} s, but a new broker waits handoff_wait = {node.handoff_wait:g} s "
            "for old ones, so events are dropped meanwhile"
        )
    if first >= duration:
        yield (
            f"node.hello_interval: {node.hello_up} beacons at {node.hello_interval:g} s are needed to accept a "
            f"neighbor, but the run lasts {duration:g} s: there are no neighbors"
        )
    if node.tree != "none" and node.channel_give_up <= node.rto_initial:
        yield (
            f"node.channel_give_up: {node.channel_give_up:g} s, but the first retransmission comes after "
            f"rto_initial = {node.rto_initial:g} s, so a link ends at the first loss"
        )
    idle_keys = set(idle.keys(scenario))
    for key, then in _NEVER.items():
        value = getattr(node, key)
        if value >= duration and f"node.{key}" not in idle_keys and value != type(node).model_fields[key].default:
            yield f"node.{key}: {value:g} s in a run of {duration:g} s: {then}"
    warm_up = scenario.run.warm_up
    if warm_up and not scenario.run.is_short and node.traffic_interval > (duration - warm_up) * MOST_COARSE:
        yield (
            f"node.traffic_interval: {node.traffic_interval:g} s, but {duration - warm_up:g} s are measured: "
            f"traffic counts at the end of such an interval, so part of the warm-up ({warm_up:g} s) counts as sent "
            "after it"
        )


def _recovery(scenario: Scenario) -> Iterator[str]:
    """Timers of the recovery of lost events, likewise."""
    node, duration = scenario.node, scenario.run.duration
    if node.recovery == "none":
        return
    if node.cache_lifetime < node.gossip_interval:
        yield (
            f"node.cache_lifetime: {node.cache_lifetime:g} s is less than a round (gossip_interval = "
            f"{node.gossip_interval:g} s), so most events "
            "are gone before anybody asks for them"
        )
    if node.gossip_interval >= duration:
        yield f"node.gossip_interval: {node.gossip_interval:g} s in a run of {duration:g} s, so no round takes place"
    elif node.lost_patience < node.gossip_interval:
        yield (
            f"node.lost_patience: {node.lost_patience:g} s is less than a round (gossip_interval = "
            f"{node.gossip_interval:g} s), so most "
            "lost events are given up before anybody asks for them"
        )
    if node.gossip_forward == 0 and node.recovery != "publisher_pull":
        yield "node.gossip_forward: 0, so gossip ends at the first broker"


def _order(scenario: Scenario) -> Iterator[str]:
    if scenario.node.order != "none" and scenario.node.tree != "colored":  # which replays nothing
        yield (
            f'node.order: "{scenario.node.order}" is kept while links are exchanged on purpose; when a link breaks, '
            "replayed or recovered events may come out of order, and the analysis names each one"
        )


def _exchanges(scenario: Scenario) -> Iterator[str]:
    node = scenario.node
    if node.exchange_wait < node.rto_initial and "node.exchange_wait" not in idle.keys(scenario):
        yield (
            f"node.exchange_wait: {node.exchange_wait:g} s is less than rto_initial = {node.rto_initial:g} s, so an "
            "exchange falls back after one lost frame, or before its LOCK has gone round"
        )
    if node.optimize != "none" and node.optimize_interval < node.hello_interval:
        yield (
            f"node.optimize_interval: {node.optimize_interval:g} s is less than hello_interval = "
            f"{node.hello_interval:g} s, so the optimizer's messages may fill the air"
        )


def _secret(scenario: Scenario) -> Iterator[str]:
    if weak := secret.doubt(scenario.node.secret):
        yield f'node.secret: {weak}, or "{secret.STAND_IN}" for an experiment'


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


KINDS = (_node, _recovery, _order, _exchanges, _secret, _faults, corruption.notes, leases.notes)
