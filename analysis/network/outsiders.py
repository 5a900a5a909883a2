"""Hosts that left no records: those that run no node, and nodes whose records are elsewhere or lost.

Both look like a broker that does nothing, which would count against the protocol.
"""

from collections.abc import Collection
from typing import NamedTuple

import pandas as pd

from roamcast.analysis.io.run import Run


class Outsiders(NamedTuple):
    """The hosts without records, by role."""

    bystanders: frozenset[int]  # hosts that run no node
    brokers: frozenset[int]  # nodes without records that are, or may be, in the tree
    roaming_clients: frozenset[int]  # roaming clients without records

    def without_bystanders(self, radio_links: pd.DataFrame) -> pd.DataFrame:
        """Return the radio links (`tail`, `head`) that can carry events."""
        return radio_links[~radio_links[["tail", "head"]].isin(list(self.bystanders)).any(axis=1)]


def outsiders(run: Run, recorded: Collection[int], linked: Collection[int], attached: Collection[int]) -> Outsiders:
    """Classify the hosts that are not in `recorded`.

    Other nodes' records name the `linked` hosts as tree neighbors, and the `attached` ones as roaming clients. A
    program on a host with `node = false` may be either.
    """
    nodeless = _nodeless(run)
    roaming_clients = ({*run.roaming} & {*run.missing_hosts} | {*attached}) - set(recorded)
    brokers = ({*run.missing_hosts} - nodeless | {*linked}) - set(recorded) - roaming_clients
    return Outsiders(nodeless - {*recorded} - brokers - roaming_clients, frozenset(brokers), frozenset(roaming_clients))


def _nodeless(run: Run) -> frozenset[int]:
    """Return the emulated hosts on which the scenario starts no node."""
    defaults = {} if run.world == "field" else run.scenario.get("hosts", {})
    settings = {host: defaults | defaults.get(str(host), {}) for host in run.hosts}
    return frozenset(host for host, keys in settings.items() if keys.get("node") is False and "interface" not in keys)
