"""Finds what the nodes did only because the machine ran late (docs/concepts/worlds.md).

A pause of a few tenths of a second is too rare for a percentile and too short for a stall. Yet a neighbor's probes go
unanswered in that time, so it gives up a sound link. The records are read only if there was such a pause.
"""

import json
import math
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.emulation.realtime.fidelity import Pause, ProcessStats
from roamcast.node.strategies.adaptive.conditions import TIME_CONSTANT
from roamcast.topologies import Scenario

type Record = dict[str, Any]

DETECTION_BEACONS = 6  # beacon intervals within which a node notices that a link has broken
SILENCE = ("unanswered", "silent", "one_way", "channel")  # the reasons for giving up a peer that did not answer
_NODE_KINDS = re.compile(rb'"kind": ?"(link_lost|neighbor_down|device_detached|mode_changed)"')
_WORLD_KINDS = re.compile(rb'"kind": ?"(radio_(up|down|weak|strong)|host_\w+)"')


class _Pauses(NamedTuple):
    """The pauses that exceeded the limit."""

    medium: list[Pause]
    nodes: list[list[Pause]]

    def seconds(self, hosts: Sequence[int], start: float, end: float) -> float:
        """Return for how long the latest of the medium and these hosts paused between two times (s)."""
        processes = [self.medium, *(self.nodes[host] for host in hosts if host < len(self.nodes))]
        return max(sum(pause.overlap(start, end) for pause in pauses) for pauses in processes)


class _World:
    """The changes of the links and the hosts, from the world's records."""

    def __init__(self, path: Path) -> None:
        self._changes: dict[int | tuple[int, int], list[Record]] = defaultdict(list)
        for record in _read(path, _WORLD_KINDS):
            self._changes[record["host"] if "host" in record else (record["from"], record["to"])].append(record)

    def was_sound(self, a: int, b: int, start: float, end: float) -> bool:
        """Return whether a strong link joined two hosts from `start` to `end` (s), and nothing befell either."""
        links = (a, b), (b, a)
        if any(start <= record["t"] <= end for key in (a, b, *links) for record in self._changes[key]):
            return False
        latest = [self._latest(link, start) for link in links]
        return all(kind in ("radio_up", "radio_strong") for kind in latest)

    def _latest(self, link: tuple[int, int], before: float) -> str | None:
        return next((record["kind"] for record in reversed(self._changes[link]) if record["t"] < before), None)


def violations(folder: Path, scenario: Scenario, medium: ProcessStats, nodes: Sequence[ProcessStats]) -> list[str]:
    """Return the reasons why the run in `folder` is invalid, if pauses beyond `run.fidelity.nodes` had an effect."""
    limit = scenario.run.fidelity.nodes
    pauses = _Pauses(medium.pauses(limit), [stats.pauses(limit) for stats in nodes])
    if not pauses.medium and not any(pauses.nodes):
        return []
    beacon_interval = scenario.node.hello_interval * scenario.node.time_scale
    records = [record for path in folder.glob("nodes/*.jsonl") for record in _read(path, _NODE_KINDS)]
    records.sort(key=lambda record: record["t"])
    effects = []
    if departure := next((record for record in records if record["kind"] == "mode_changed"), None):
        t = departure["t"]
        seconds = pauses.seconds(range(len(nodes)), t - TIME_CONSTANT * scenario.node.time_scale, t)
        if seconds >= beacon_interval:
            effects.append(f"the network left the tree at {t:.1f} s, soon after pauses of {seconds:.1f} s")
    world = _World(folder / "world.jsonl")
    if breaks := list(_false_breaks(records, world, pauses, DETECTION_BEACONS * beacon_interval)):
        t, host, peer = breaks[0]
        more = f", and {len(breaks) - 1} more" if len(breaks) > 1 else ""
        effects.append(f"host {host} gave up its sound link to host {peer} at {t:.1f} s{more}, after pauses")
    return [f"{effect} in which timers ran later than run.fidelity.nodes = {limit * 1e3:g} ms" for effect in effects]


def _false_breaks(
    records: Sequence[Record], world: _World, pauses: _Pauses, detection: float
) -> Iterator[tuple[float, int, int]]:
    """Yield the time (s), the host and its peer for each sound link given up within `detection` s of a pause."""
    latest: dict[frozenset[int], float] = {}  # both ends record a break, and in several ways
    for record in records:
        if record.get("reason") not in SILENCE:
            continue
        t = record["t"]
        ends = record["node"], record["broker" if record["kind"] == "device_detached" else "neighbor"]
        start = t - detection
        if latest.get(frozenset(ends), -math.inf) >= start:
            continue
        if pauses.seconds(ends, start, t) and world.was_sound(*ends, start, t):
            latest[frozenset(ends)] = t
            yield t, *ends


def _read(path: Path, kinds: re.Pattern[bytes]) -> Iterator[Record]:
    """Yield the records of some kinds, without parsing the others. A full disk may have cut off or lost the file."""
    if path.exists():
        with path.open("rb") as file:
            yield from (json.loads(line) for line in file if kinds.search(line) and line.endswith(b"\n"))
