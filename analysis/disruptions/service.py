"""Service links: tree links, and clients' attachments once they were served, while their ends had radio contact.

A broker without a tree serves over each of its contacts with another broker.
"""

from collections.abc import Collection, Iterable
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
    child: int | None = None  # the end of a tree link that was farther from the root when it ended


def tree_link_ids(links: Iterable[ServiceLink]) -> list[str]:
    return [link.id for link in links if link.id]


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
    between_brokers = without_hosts(contacts, clients)
    for end in "ij":
        off_tree = without_tree.rename(columns={"node": end})
        mesh = intersect(overlapping(between_brokers, off_tree, [end]))
        held.append(mesh.assign(kind="partition", lost_contact=True, link=None))

    links = []
    for frame in held:
        lasting = frame[frame["up"] < frame["down"]]
        for row in iter_rows(lasting, "kind", "i", "j", "up", "down", "lost_contact", "link"):
            links.append(ServiceLink(*row))
    return list(dict.fromkeys(links))  # A contact is there twice if neither end kept a tree.


def without_hosts(contacts: pd.DataFrame, hosts: Collection[int]) -> pd.DataFrame:
    """Return the contacts in which none of these hosts takes part."""
    takes_part = contacts[["i", "j"]].isin(list(hosts)).any(axis=1)
    return contacts[~takes_part]


def _with_contact(kind: str, links: pd.DataFrame, contacts: pd.DataFrame) -> pd.DataFrame:
    both = overlapping(links, contacts, ["i", "j"])
    return intersect(both.assign(kind=kind, lost_contact=both["down2"] <= both["down"]))


def assumed_contacts(uptime: pd.DataFrame) -> pd.DataFrame:
    """Return a contact between any two running hosts, for a run whose radio links are unknown."""
    first = uptime.rename(columns={"node": "i"}).assign(key=0)
    second = uptime.rename(columns={"node": "j"}).assign(key=0)
    both = intersect(overlapping(first, second, ["key"]))
    return both.loc[both["i"] < both["j"], ["i", "j", "up", "down"]]


def while_associated(contacts: pd.DataFrame, associations: pd.DataFrame) -> pd.DataFrame:
    """Interrupt the contacts of stations that had left their access point, given the `host_association` records."""
    if associations.empty:
        return contacts
    changes = associations.sort_values(["t", "line"])
    next_change = changes.groupby("host")["t"].shift(-1, fill_value=np.inf)
    stays = changes.assign(up=changes["t"], down=next_change)
    stays = stays.loc[stays["access_point"].notna(), ["host", "up", "down"]]
    for end in "ij":
        is_station = contacts[end].isin(changes["host"])
        own_stays = stays.rename(columns={"host": end})
        associated = intersect(overlapping(contacts[is_station], own_stays, [end]))
        contacts = pd.concat([contacts[~is_station], associated])
    return contacts
