"""Holds the settings of the nodes against each other, and against those that `collect` was given: they may be another
walk's, or another device's. Brokers record the settings that all must share. Where that record is missing, many
messages are sent only with one choice, and some intervals show.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise
from statistics import median

from roamcast.emulation.field.logs import FEW, HOLE, Life
from roamcast.node.config import NodeConfig
from roamcast.node.ids import NodeId
from roamcast.node.schema.config import as_text, keys
from roamcast.node.schema.secret import STAND_IN

# factors between a recorded interval and that of the settings, from which on they are of other nodes
REPORTS, BEACONS = 1.5, 1.2
LONGEST = 32  # characters of a recorded value in a note
_PULLS = ("subscriber_pull", "publisher_pull", "combined")
_FILTERING = ("subscription", "hierarchical", "leased", "wrapped", "colored")
# key -> a type of message or a kind of record -> the values with which a node makes it
SIGNS: dict[str, dict[str, tuple[object, ...]]] = {
    "tree": {"link_gained": ("maodv", "colored"), "LEADER": ("maodv",), "RECOLOR": ("colored",)},
    "strategy": {"FLOOD": ("flood",), "SWITCH": ("wrapped",), "SUB": _FILTERING, "EVENT": (*_FILTERING, "event")},
    "reconcile": {
        "RESERVE": ("path",),
        "INFORMED_ACTIVATE": ("informed", "path"),
        "FLUSH": ("notified", "informed", "path"),
    },
    "advertisements": {"ADV": ("on",)},
    "recovery": {
        "PUSH_GOSSIP": ("push",),
        "SUBSCRIBER_PULL": ("subscriber_pull", "combined"),
        "PUBLISHER_PULL": ("publisher_pull", "combined"),
        "TAGGED_EVENT": _PULLS,  # EVENT proves nothing: a device's events are never tagged
    },
    "optimize": {"COST_BROADCAST": ("ci", "mst", "mit"), "ZONE": ("associativity",)},
    "make_before_break": {"SCOUT": ("on",)},
    "secret": {"CHALLENGE": (STAND_IN,)},
    "signatures": {"event_rejected": (True,)},
}


def contradictions(lives: Mapping[NodeId, Sequence[Life]], config: NodeConfig) -> Iterator[tuple[list[NodeId], str]]:
    """For each key whose value the records rule out: the nodes, and a sentence. `config` has no private secret."""
    every, hello = config.traffic_interval, config.hello_interval
    for key, what, found, low, high in (
        # a node that neither sends nor hears anything records no traffic
        ("traffic_interval", "traffic was recorded", _reporting, every / REPORTS, max(every, hello) * REPORTS),
        ("hello_interval", "beacons were sent", _beaconing, hello / BEACONS, hello * BEACONS),
    ):
        odd = {node: seconds for node, own in lives.items() if (seconds := found(own)) and not low < seconds < high}
        if odd:
            yield list(odd), f"node.{key} = {getattr(config, key):g}, but {what} every {odd[min(odd)]:.3g} s"
    stated = _stated(lives)
    for key, found_at in stated.items():
        for text, nodes in found_at.items():
            if text != as_text(value := getattr(config, key)):
                yield nodes, f"node.{key} = {json.dumps(value)}, but {text[:LONGEST]} is on record"
    for key, signs in SIGNS.items():
        value, choices = getattr(config, key), keys()[key].choices
        if choices and value not in choices:  # a part from outside may send anything
            continue
        for sign, values in signs.items():
            nodes = [
                node
                for node, own in lives.items()
                if any(sign in life.made and key not in life.settings for life in own)
            ]
            if nodes and value not in values:
                yield nodes, f"node.{key} = {json.dumps(value)}, but {_shown(sign)}"
                break


def mixed(lives: Mapping[NodeId, Sequence[Life]], named: Callable[[list[NodeId]], str]) -> Iterator[str]:
    """A note for each key that all nodes must share, but did not. `named` words a list of nodes."""
    for key, found_at in _stated(lives).items():
        if len(found_at) > 1:
            values = ", but ".join(f"{text[:LONGEST]} at {named(nodes)}" for text, nodes in found_at.items())
            yield f"node.{key} was {values}, so events may have been lost; give all nodes the same value"


def rootless(lives: Mapping[NodeId, Sequence[Life]]) -> Iterator[str]:
    """A note for each root of a colored tree that is none of these nodes."""
    present = {str(node) for node, own in lives.items() if own}
    for root in sorted(_stated(lives)["root"].keys() - present):
        yield (
            f"node.root was {root[:LONGEST]}, but that node has no records of this walk; if it did not run, the "
            "colored tree never formed"
        )


def _stated(lives: Mapping[NodeId, Sequence[Life]]) -> dict[str, dict[str, list[NodeId]]]:
    """Key -> value -> the nodes that recorded it."""
    found: dict[str, dict[str, list[NodeId]]] = {key.name: {} for key in keys().values() if key.shared}
    for key, found_at in found.items():
        for node, own in lives.items():
            for text in dict.fromkeys(life.settings[key] for life in own if key in life.settings):
                found_at.setdefault(text, []).append(node)
    return found


def _shown(sign: str) -> str:
    words = {"link_gained": "tree links were recorded", "event_rejected": "signatures were checked"}
    return words.get(sign, f"{sign} messages were sent")


def _reporting(lives: Sequence[Life]) -> float | None:
    """The usual time between two reports on traffic (s); None where there are too few."""
    between = [b - a for life in lives for a, b in pairwise(life.reports)]
    return median(between) if len(between) >= FEW else None


def _beaconing(lives: Sequence[Life]) -> float | None:
    """The mean time between two beacons (s), apart from holes in the records; None where there are too few."""
    longest = HOLE * (_reporting(lives) or 0.0)
    spans = [
        (b - a, beacons)
        for life in lives
        for (a, b), beacons in zip(pairwise(life.reports), life.beacons[1:], strict=True)
        if 0 < b - a <= longest
    ]
    count = sum(beacons for _, beacons in spans)
    return sum(seconds for seconds, _ in spans) / count if count >= FEW else None
