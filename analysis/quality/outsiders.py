"""Hosts that left no records: those that run no node, and nodes whose records are elsewhere or lost.

Both look like a broker that does nothing, which would count against the protocol.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

import pandas as pd

from roamcast.analysis.io.run import Run


class Outsiders(NamedTuple):
    bystanders: frozenset[int]  # hosts that run no node
    brokers: frozenset[int]  # nodes without records that are, or may be, in the tree
    devices: frozenset[int]  # roaming clients without records

    def without_bystanders(self, radio_links: pd.DataFrame) -> pd.DataFrame:
        """The radio links (`tail`, `head`) that can carry events."""
        return radio_links[~radio_links[["tail", "head"]].isin(list(self.bystanders)).any(axis=1)]


def outsiders(run: Run, recorded: Collection[int], linked: Collection[int], attached: Collection[int]) -> Outsiders:
    """`recorded`: the hosts with records. Brokers name `linked` as far ends of tree links, and `attached` as their
    roaming clients. A program on a host with `node = false` may be either."""
    nodeless = _nodeless(run)
    devices = ({*run.roaming} & {*run.silent} | {*attached}) - set(recorded)
    brokers = ({*run.silent} - nodeless | {*linked}) - set(recorded) - devices
    return Outsiders(nodeless - {*recorded} - brokers - devices, frozenset(brokers), frozenset(devices))


def stored(run: Run) -> Outsiders:
    """`outsiders` of a run that has been analyzed, from its tables."""

    def column(kind: str, name: str) -> list[int]:
        path = run.tables / f"{kind}.parquet"
        return pd.read_parquet(path, columns=[name])[name].tolist() if _nodeless(run) and path.exists() else []

    recorded = run.hosts.keys() - set(run.silent)
    return outsiders(run, recorded, column("link_gained", "neighbor"), column("session_opened", "device"))


def _nodeless(run: Run) -> frozenset[int]:
    """Hosts on which the scenario starts no node, and that are no real devices. A field knows none."""
    table = run.scenario.get("hosts", {})
    each = {host: own if isinstance(own := table.get(str(host)), dict) else {} for host in run.hosts}
    return frozenset(
        host
        for host, own in each.items()
        if run.world != "field" and own.get("node", table.get("node")) is False and "interface" not in own
    )
