"""Finds the episodes of a run, in whichever world it ran."""

from collections.abc import Collection

import pandas as pd

from roamcast.analysis.disruptions import service
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.evidence import RecordTimes
from roamcast.analysis.disruptions.replay import find_episodes
from roamcast.analysis.io.run import Run
from roamcast.analysis.network import modes, roaming, uptime
from roamcast.analysis.network.intervals import Intervals, Tables
from roamcast.analysis.network.outsiders import Outsiders

STARTUP_SPREAD = 5.0  # s; real nodes that start within this time of the first belong to the common start-up


def run_episodes(
    run: Run,
    records: Tables,
    spans: Intervals,
    attachments: pd.DataFrame | None,
    clients: Collection[int],
    outsiders: Outsiders,
) -> list[Episode]:
    """Return the episodes in order of time. `attachments` is from `roaming.attachments` if clients roam."""
    unseen = list(outsiders.bystanders | outsiders.devices)
    running = spans.uptime[~spans.uptime["node"].isin(unseen)]
    contacts = spans.contacts
    if not run.radio_known:
        contacts = service.assumed_contacts(running)
    contacts = service.without_hosts(contacts, unseen)
    contacts = service.while_associated(contacts, records["host_association"])
    tree_links = pd.concat([spans.tree_links, _links_to(outsiders.brokers, spans)])

    without_tree = running
    if not run.treeless:
        without_tree = modes.suspensions(records, running)
    if attachments is not None:
        attachments = roaming.while_served(attachments, records["device_admitted"])
    links = service.service_links(contacts, tree_links, attachments, without_tree, clients)
    parents = RecordTimes(records["tree_state"].dropna(subset="parent"), "node", "parent")
    links = [_with_child(link, parents) for link in links]
    departures = uptime.departures(running, records["node_stopped"], run.ended)
    startup_until = max(run.window[0], running["up"].min() + STARTUP_SPREAD)
    return find_episodes(links, contacts, running, departures, clients, startup_until, run.ended)


def _with_child(link: service.ServiceLink, parents: RecordTimes) -> service.ServiceLink:
    """The child is the end that last named the other as its parent. Only a tree link has one."""
    if not link.id:
        return link
    i_named_j = parents.between(0.0, link.down, link.i, link.j)[-1:]
    j_named_i = parents.between(0.0, link.down, link.j, link.i)[-1:]
    return link._replace(child=link.j if j_named_i > i_named_j else link.i)


def _links_to(unrecorded: Collection[int], spans: Intervals) -> pd.DataFrame:
    """Return the tree links to brokers without records, which only the other end's records show."""
    ends = spans.tree_ends[spans.tree_ends["far"].isin(unrecorded)]
    hosts = ends[["near", "far"]]
    links = ends.assign(i=hosts.min(axis=1), j=hosts.max(axis=1))
    return links[spans.tree_links.columns].astype(spans.tree_links.dtypes)
