"""Interruptions: the times in which a flow's lost or held-up events waited although a radio path existed.

They follow from publications, deliveries and contacts alone, so every protocol has them. All times are in s.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import pandas as pd

from roamcast.analysis.definitions.facts import Interruptions
from roamcast.analysis.disruptions.host_sets import HostSet, members, only
from roamcast.analysis.disruptions.parts import Parts
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.network.intervals import iter_rows

if TYPE_CHECKING:
    import numpy as np

    from roamcast.analysis.disruptions.episodes import Span
    from roamcast.analysis.disruptions.waits import Wait


@dataclass(eq=False)
class Interruption:
    """A time in which some of one flow's pairs waited."""

    began: float
    ended: float
    waits: list[Wait] = field(default_factory=list)

    def new_waits(self) -> list[Wait]:
        """Return the waits without those that began in an earlier interruption, which a partition ended."""
        return [wait for wait in self.waits if not wait.interrupted or wait.interrupted[0][0] >= self.began]


def find_interruptions(
    waits: Sequence[Wait], contacts: pd.DataFrame | None, clients: Collection[int]
) -> list[Interruption]:
    """Return the interruptions in order of time, and fill in `Wait.interrupted`. `contacts` is None if unknown."""
    # An event that was published without a path, and never came, does not show that anybody tried to deliver it.
    counted = []
    for wait in waits:
        was_tried = contacts is None or wait.connected or not math.isnan(wait.delivered)
        if was_tried and wait.is_avoidable:
            counted.append(wait)
    found = _merge(counted)
    if contacts is not None and found:
        with_path = _times_with_path(found, contacts, clients)
        found = []
        for whole, spans in with_path.items():
            for began, ended in spans:
                found.append(_part_of(whole, began, ended))
    return sorted(found, key=lambda interruption: (interruption.began, interruption.waits[0].flow))


def interruption_table(interruptions: Iterable[Interruption], radio_known: bool) -> pd.DataFrame:
    """Return the table `interruptions`. Of its pairs' disruptions, each row names the first."""
    rows = []
    for one in interruptions:
        first = one.waits[0]
        counted = one.new_waits()
        delayed = sum(wait.in_time for wait in counted)
        lost = len(counted) - delayed
        seconds = math.nan
        if radio_known:
            seconds = round(one.ended - one.began, 6)
        disruption = next((wait.episode.id for wait in one.waits if wait.episode), None)
        flow = first.source, first.node, first.client
        rows.append((*flow, one.began, one.ended, seconds, first.resolution, lost, delayed, disruption))
    return pd.DataFrame(rows, columns=arrow_schema("interruptions").names[:-1]).assign(in_window=True)


def interruption_facts(table: pd.DataFrame, resolutions: np.ndarray, radio_known: bool) -> Interruptions | None:
    """Return None if nothing was measured. Without radio links, a partition looks like an interruption."""
    if not radio_known or not len(resolutions):
        return None
    return Interruptions(table["seconds"].astype(float), pd.Series(resolutions))


def _merge(waits: Iterable[Wait]) -> list[Interruption]:
    """Join the waits of each flow that overlap."""
    merged: list[Interruption] = []
    for wait in waits:
        if wait.until <= wait.published:
            continue
        if not merged or merged[-1].waits[0].flow != wait.flow or merged[-1].ended < wait.published:
            merged.append(Interruption(wait.published, wait.until))
        merged[-1].ended = max(merged[-1].ended, wait.until)
        merged[-1].waits.append(wait)
    return merged


def _part_of(whole: Interruption, began: float, ended: float) -> Interruption:
    part = Interruption(began, ended)
    for wait in whole.waits:
        if wait.published < ended and began < wait.until:
            wait.interrupted.append((max(wait.published, began), min(wait.until, ended)))
            part.waits.append(wait)
    return part


def _times_with_path(
    interruptions: Sequence[Interruption], contacts: pd.DataFrame, clients: Collection[int]
) -> dict[Interruption, list[Span]]:
    """Replay the contacts, and return the times within each interruption in which a path joined its two hosts."""
    contact_changes = defaultdict(list)
    for i, j, up, down in iter_rows(contacts, "i", "j", "up", "down"):
        contact_changes[up].append((i, j, True))
        contact_changes[down].append((i, j, False))
    boundaries = defaultdict(list)
    for one in interruptions:
        boundaries[one.began].append(one)
        boundaries[one.ended].append(one)

    radio = _Radio(clients)
    running: set[Interruption] = set()
    path_changes: dict[Interruption, list[float]] = {one: [] for one in interruptions}  # a path began, ended, ...
    for t in sorted(contact_changes.keys() | boundaries.keys()):
        touched = set(boundaries.get(t, ()))
        running ^= touched
        for change in contact_changes.get(t, ()):
            if radio.change(*change):
                touched |= running
        for one in touched:
            has_path = one in running and radio.joins(one.waits[0].source, one.waits[0].node)
            had_path = len(path_changes[one]) % 2 == 1
            if has_path != had_path:
                path_changes[one].append(t)
    return {one: list(zip(times[::2], times[1::2], strict=True)) for one, times in path_changes.items()}


class _Radio:
    """The radio paths at one time. A client relays nothing, and talks only to brokers."""

    def __init__(self, clients: Collection[int]) -> None:
        self._parts = Parts()
        self._brokers_near: dict[int, HostSet] = dict.fromkeys(clients, 0)

    def change(self, i: int, j: int, begins: bool) -> bool:
        """Begin or end a contact. Return whether that may have changed which hosts a path joins."""
        if j in self._brokers_near:  # A client comes first.
            i, j = j, i
        if i in self._brokers_near:
            if j not in self._brokers_near:
                self._brokers_near[i] ^= only(j)
            return True
        were_connected = self._parts.are_connected(i, j)
        if begins:
            self._parts.add(i, j)
        else:
            self._parts.remove(i, j)
        return self._parts.are_connected(i, j) != were_connected

    def joins(self, i: int, j: int) -> bool:
        return bool(self._brokers_reached(i) & self._brokers_reached(j))

    def _brokers_reached(self, host: int) -> HostSet:
        reached = 0
        for broker in members(self._brokers_near.get(host, only(host))):
            reached |= self._parts.of(broker)
        return reached
