"""Finds the episodes of a run, in whichever world it ran."""

from collections.abc import Collection

import pandas as pd

from roamcast.analysis.disruptions import service
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.evidence import Reactions, RecordTimes
from roamcast.analysis.disruptions.host_sets import HostSet, members, set_of
from roamcast.analysis.disruptions.replay import find_episodes
from roamcast.analysis.io.run import Run
from roamcast.analysis.network import modes, roaming, uptime
from roamcast.analysis.network.intervals import Intervals, Tables
from roamcast.analysis.network.outsiders import Outsiders

STARTUP_SPREAD = 5.0  # s; nodes that start within this time of the first belong to the common start-up
FIRST_CONTACT = 1.0  # s after its start within which a host in range is heard, even where beacons show the contacts


def run_episodes(
    run: Run,
    records: Tables,
    spans: Intervals,
    attachments: pd.DataFrame | None,
    clients: Collection[int],
    outsiders: Outsiders,
) -> list[Episode]:
    """Return the episodes in order of time. `attachments` is from `roaming.attachments` if clients roam."""
    unseen = list(outsiders.bystanders | outsiders.roaming_clients)
    running = spans.uptime[~spans.uptime["node"].isin(unseen)]
    contacts = spans.contacts
    if not run.radio_known:
        contacts = service.assumed_contacts(running)
    contacts = service.without_hosts(contacts, unseen)
    contacts = service.while_associated(contacts, records["host_association"])
    tree_links = pd.concat([spans.tree_links, _links_to(outsiders.brokers, spans)])

    without_tree = running[~running["node"].isin(list(clients))]
    if not run.mesh_routing:
        without_tree = modes.suspensions(records, running)
    if attachments is not None:
        attachments = roaming.while_served(attachments, records["device_admitted"])
    links = service.service_links(contacts, tree_links, attachments, without_tree, clients)
    parents = RecordTimes(records["tree_state"].dropna(subset="parent"), "node", "parent")
    links = [_with_child(link, parents) for link in links]
    departures = uptime.departures(running, records, run.ended)
    startup_until = running["up"].min() + STARTUP_SPREAD
    replayed = find_episodes(links, contacts, running, departures, clients, startup_until, run.ended)

    starts = running.groupby("node")["up"].min()
    episodes = []
    for episode in replayed:
        if episode.kind == "startup":
            last_start = starts[starts <= max(startup_until, episode.broke)].max()
            episodes += _end_startup(episode, last_start + FIRST_CONTACT, set_of(starts.index.tolist()))
        else:
            episodes.append(episode)
    reactions = Reactions(records, run.hands_off)
    off_tree = modes.BroadcastTimes(without_tree)
    for episode in episodes:
        episode.search_began = reactions.search_began(episode)
        episode.without_tree = _is_without_tree(episode, off_tree)
    return episodes


def _end_startup(startup: Episode, since: float, everyone: HostSet) -> list[Episode]:
    """End a start-up once none of its gaps has a radio path, from `since` (s) on. Each that is left is a partition."""
    changes = {since}
    for gap in startup.gaps:
        changes.update(t for t in (*gap.path_changes, gap.closed) if t > since)
    ended = min(t for t in changes if not any(gap.has_path(t) and t < gap.closed for gap in startup.gaps))
    partitions = []
    for gap in [gap for gap in startup.gaps if gap.closed > ended]:
        startup.gaps.remove(gap)
        side = [side for t, side in gap.sides if t <= ended][-1]
        cut_off = min(side, everyone ^ side, key=int.bit_count) or side
        gap.sides = [(startup.broke, cut_off), *(change for change in gap.sides if change[0] > ended)]
        partitions.append(Episode("partition", "start", startup.broke, next(members(cut_off)), gaps=[gap]))
    if startup.host is not None and not startup.gaps:
        return partitions
    return [startup, *partitions]


def _is_without_tree(episode: Episode, off_tree: modes.BroadcastTimes) -> bool:
    if episode.kind in ("link", "client"):
        return False
    if any(gap.new_link and gap.new_link.kind == "partition" for gap in episode.gaps):
        return True
    return episode.host is not None and off_tree.overlap(episode.host, episode.broke, episode.broke)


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
