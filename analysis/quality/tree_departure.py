"""The note that says when and why a network left the tree (docs/concepts/adaptive.md)."""

from collections.abc import Iterator, Mapping

import pandas as pd

from roamcast.analysis.definitions.messages import list_hosts
from roamcast.diagnostics import Diagnostic
from roamcast.node.schema.record_values import LEFT_TREE


def check_tree_departure(changes: pd.DataFrame, names: Mapping[int, str]) -> Iterator[Diagnostic]:
    """Yield a note about the first node that left the tree, if any did. `changes` has the records `mode_changed`."""
    changes = changes[changes["mode"] == "broadcast"]
    if changes.empty:
        return
    # The clocks of field nodes can put a follower before the node that decided, whose records can also be missing.
    decisions = changes[changes["neighbor"].isna()]
    candidates = changes if decisions.empty else decisions
    first = candidates.sort_values(["t", "node"]).iloc[0]
    cause = LEFT_TREE.get(first["cause"], first["cause"])
    host = list_hosts([first["node"]], names)
    message = f"the network left the tree at {first['t']:,.0f} s, because {cause} (first at {host})"
    yield Diagnostic("left-tree", "", message, 'to study the tree, keep it with node.strategy = "subscription"')
