"""ODMRP (draft-ietf-manet-odmrp-04): multicast over a mesh of forwarding nodes.

Once per refresh interval, a source floods an event as a join query. The group's members broadcast join replies, which
name their next hops towards the sources. Those nodes join the forwarding group, and reply in turn. Only the forwarding
group repeats the other events. A reply is repeated until the next hop's own reply acknowledges it passively.
See also Lee, Su and Gerla, MONET 2002.

An event's group is the value of one attribute: the first of `odmrp_groups` that the event has. The events without any
form one group. A node is a member if one of its filters may match an event of the group. Conditions on other attributes
apply only on delivery.

Left out are mobility prediction, passive clustering, the search for another next hop after an unacknowledged reply,
the source's explicit acknowledgement, and unicast routing. A source without events sends no queries.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from roamcast.node.strategies.strategy import BoundedDict, Event, EventId, Filter, MeshStrategy

TIMEOUT_FACTOR = 3  # Refresh intervals for which a node stays in a forwarding group.

# The draft leaves these open.
JITTER = 0.01  # Seconds before a rebroadcast, at most.
REPLY_DELAY = 0.025  # Seconds before a reply, at most, in which the flood moves on and further queries can arrive.
ACK_TIMEOUT = 0.075  # Seconds of waiting for the next hop's reply.
REPLY_RETRIES = 3  # Repetitions of an unacknowledged reply.
MAX_ENTRIES = 4096  # Entries of each table.


class Group(NamedTuple):
    """What a group's events have in common."""

    name: str  # of an attribute; empty for the events that have none of `odmrp_groups`
    value: Any
    absent: frozenset[str]  # those of `odmrp_groups` that the events lack


class Header(NamedTuple):
    is_join_query: bool


class JoinReply(NamedTuple):
    next_hops: dict[EventId, int]  # by query, whose id names the source


@dataclass
class Query:
    """An entry of the routing table: the way back to the source of a join query."""

    group: Group
    next_hop: int
    is_acknowledged: bool  # the next hop is the source, or has replied itself
    is_answered: bool = False


class Odmrp(MeshStrategy):
    """Rebroadcasts all join queries, and the other events while this node is in their forwarding group."""

    header = Header
    messages = (JoinReply,)
    counters = ("join_queries",)  # transmissions, which the tables count as events

    def on_start(self) -> None:
        self.refresh_at: BoundedDict[Group, float] = BoundedDict(MAX_ENTRIES)  # of the groups that this node sends to
        self.forward_until: BoundedDict[Group, float] = BoundedDict(MAX_ENTRIES)
        self.queries: BoundedDict[EventId, Query] = BoundedDict(MAX_ENTRIES)
        self.next_reply: dict[EventId, Query] = {}

    def after_jitter(self, longest: float, action: Callable[[], None]) -> None:
        self.call_later(longest * self.random.random(), action)

    # ---- events and join queries
    def on_event(self, event: Event, sender: int | None, header: Header) -> None:
        group = group_of(event.attributes, self.parameters)
        if sender is None:
            is_due = self.now() >= self.refresh_at.get(group, -math.inf)
            if is_due:
                self.refresh_at.put(group, self.now() + self.parameters.odmrp_refresh)
            self.transmit(event, Header(is_due))
            return
        if header.is_join_query:
            self.queries.put(event.id, Query(group, sender, is_acknowledged=sender == event.id.source))
            if any(joins(wanted, group) for wanted in self.subscriptions):
                self.answer(event.id)
        if header.is_join_query or self.now() < self.forward_until.get(group, -math.inf):
            self.after_jitter(JITTER, lambda: self.transmit(event, header))

    def transmit(self, event: Event, header: Header) -> None:
        if header.is_join_query:
            self.count("join_queries")
        self.broadcast_event(event, header)

    # ---- join replies
    def on_message(self, sender: int, message: JoinReply) -> None:
        for query_id, next_hop in message.next_hops.items():
            query = self.queries.get(query_id)
            if query is None:  # this node is the source, or has missed the query
                continue
            if sender == query.next_hop:
                query.is_acknowledged = True
            if next_hop == self.node:
                self.forward_until.put(query.group, self.now() + TIMEOUT_FACTOR * self.parameters.odmrp_refresh)
                self.answer(query_id)

    def answer(self, query_id: EventId) -> None:
        """Add a query to the next reply, unless it has had one."""
        query = self.queries[query_id]
        if query.is_answered:
            return
        query.is_answered = True
        if not self.next_reply:
            self.after_jitter(REPLY_DELAY, self.send_next_reply)
        self.next_reply[query_id] = query

    def send_next_reply(self) -> None:
        self.send_reply(self.next_reply, REPLY_RETRIES)
        self.next_reply = {}

    def send_reply(self, queries: dict[EventId, Query], retries: int) -> None:
        def repeat() -> None:
            if waiting := {query_id: query for query_id, query in queries.items() if not query.is_acknowledged}:
                self.send_reply(waiting, retries - 1)

        self.broadcast(JoinReply({query_id: query.next_hop for query_id, query in queries.items()}))
        if retries:
            self.call_later(ACK_TIMEOUT + JITTER * self.random.random(), repeat)


def group_of(attributes: Mapping[str, Any], parameters: Any) -> Group:
    names = parameters.odmrp_groups.replace(",", " ").split()
    absent = frozenset(name for name in names if name not in attributes)
    first = next((name for name in names if name in attributes), "")
    return Group(first, attributes.get(first), absent)


def joins(wanted: Filter, group: Group) -> bool:
    """Return whether a filter may match an event of the group."""
    for condition in wanted.constraints:
        if condition.name in group.absent or (condition.name == group.name and not condition.test(group.value)):
            return False
    return True


# A copy of this file is a plug-in with this name.
PARTS = {
    "strategy": {"my_odmrp": {"part": Odmrp, "doc": "a variant of ODMRP", "keys": ["odmrp_refresh", "odmrp_groups"]}}
}
