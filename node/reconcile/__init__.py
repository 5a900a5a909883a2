"""Reconciliation protocols, which update the routing tables when the tree loses or gains a link.

Source: cugola-frey-murphy-picco-dynamic-topology, sections III-B and IV. Numbers in brackets are the steps of the
paper's figures. The protocols are `strawman`, `timed`, `notified`, `informed` and `path`; `periodic` stands in for them
with `reconcile = "none"`. They share these mechanisms:

    pending      deferred unsubscriptions of lost links       timed, notified, informed, path
    flush        FLUSH, behind a new link's subscriptions     notified, informed, path
    activation   ACTIVATE, from an old end to a new end       informed, path
    reservation  mutual exclusion of reconfiguration paths    path

The routing computes each link's announcements from its table. A protocol decides only which filters are held back on
a new link, and when the filters of a lost link are withdrawn.

The *old ends* are the brokers of the lost link, and the *new ends* those of its replacement. The *near* side started
the repair. The paper's reconfiguration id, rId, is the id of the lost link, so most functions call it `lost`. A
neighbor that returns has a new link id, and no earlier timer affects it.
"""

from typing import NamedTuple

from roamcast.node.core.routing.reconciler import NEW_ENDS, OLD_ENDS, Context, LinkRouting, Path, Reconciler, Routing
from roamcast.node.types import LinkId

__all__ = ["NEW_ENDS", "OLD_ENDS", "Context", "LinkRouting", "Path", "Reconciler", "Routing"]

MAX_RECONFIGURATIONS = 64  # entries in each table of unfinished reconfigurations


class Replacement(NamedTuple):
    """The link that a new link replaces, and the reconfiguration path if the tree knows it."""

    lost: LinkId
    path: Path | None


def head_end_index(path: Path, new: LinkId) -> int | None:
    """Return the index of the near new end, or None if the path does not cross the new link."""
    for index in range(len(path) - 1):
        if new.joins(path[index], path[index + 1]):
            return index
    return None
