"""Service links: tree links and clients' attachments, while their ends had radio contact.

A broker without a tree serves over each of its contacts with another broker.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

import numpy as np
import pandas as pd

from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.timeline import intersect, overlapping


class ServiceLink(NamedTuple):
    """A link that carried service from `up` to `down` (s)."""

    kind: str  # of the disruption that its loss causes: link, client or partition
    i: int  # the client, if there is one
    j: int
    up: float
    down: float
    lost_contact: bool  # otherwise an end closed it
    id: str | None = None  # of a tree link


def service_links(
    contacts: pd.DataFrame,
    tree_links: pd.DataFrame,
    attachments: pd.DataFrame | None,
    without_tree: pd.DataFrame,
    clients: Collection[int],
) -> list[ServiceLink]:
    """Return all service links. `without_tree` has the intervals in which each `node` kept no tree."""
    held = [_with_contact("link", tree_links, contacts)]
    if attachments is not None:
        both_ways = pd.concat([contacts, contacts.rename(columns={"i": "j", "j": "i"})])
        ends = attachments.rename(columns={"device": "i", "broker": "j"})
        held.append(_with_contact("client", ends.assign(link=None), both_ways))
    between_brokers = contacts[~contacts[["i", "j"]].isin(list(clients)).any(axis=1)]
    for end in "ij":
        mesh = intersect(overlapping(between_brokers, without_tree.rename(columns={"node": end}), [end]))
        held.append(mesh.assign(kind="partition", lost_contact=True, link=None))
    columns = "kind", "i", "j", "up", "down", "lost_contact", "link"
    links = (ServiceLink(*row) for frame in held for row in iter_rows(frame, *columns))
    return list(dict.fromkeys(link for link in links if link.up < link.down))


def _with_contact(kind: str, links: pd.DataFrame, contacts: pd.DataFrame) -> pd.DataFrame:
    both = overlapping(links, contacts, ["i", "j"])
    return intersect(both.assign(kind=kind, lost_contact=both["down2"] <= both["down"]))


def assumed_contacts(uptime: pd.DataFrame) -> pd.DataFrame:
    """Return a contact between any two running hosts, for a run whose radio links are unknown."""
    first, second = (uptime.rename(columns={"node": end}).assign(key=0) for end in "ij")
    both = intersect(overlapping(first, second, ["key"]))
    return both.loc[both["i"] < both["j"], ["i", "j", "up", "down"]]


def while_associated(contacts: pd.DataFrame, associations: pd.DataFrame) -> pd.DataFrame:
    """Interrupt the contacts of stations that had left their access point, given the `host_association` records."""
    if associations.empty:
        return contacts
    changes = associations.sort_values(["t", "line"])
    stays = changes.assign(up=changes["t"], down=changes.groupby("host")["t"].shift(-1, fill_value=np.inf))
    stays = stays.loc[stays["access_point"].notna(), ["host", "up", "down"]]
    for end in "ij":
        is_station = contacts[end].isin(changes["host"])
        associated = intersect(overlapping(contacts[is_station], stays.rename(columns={"host": end}), [end]))
        contacts = pd.concat([contacts[~is_station], associated])
    return contacts
