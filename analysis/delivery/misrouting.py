"""Counts misrouted event messages.

cugola-frey-murphy-picco-dynamic-topology, section V-C.1: a message is misrouted if neither its receiver nor any broker
behind it has a client that wants the event. A message that was lost, or sent to a node without records, gets the
benefit of the doubt, and so do the messages that led to it.
"""

from collections.abc import Iterable

from roamcast.analysis.delivery.event import Event, PublishedEvent
from roamcast.analysis.delivery.expected import Subscribers
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.network.forest import other_end

type Message = tuple[int, str]  # sender and link


def interested_brokers(state: NetworkState, event: Event, subscribers: Subscribers | None) -> set[int]:
    """Return the brokers that wanted the event, or may have.

    A roaming client counts for a broker until its session ends, even if it gets the event elsewhere or never.
    """
    brokers = set(state.unrecorded_nodes)
    if times := [record.t for record in event.records("forwarded")]:
        brokers |= state.unknown_periods.hosts(min(times), max(times))
    if state.attachments is None or state.sessions is None:
        return brokers.union([host for host, _ in event.deliveries])
    for delivery in event.records("delivered"):
        attachments = state.attachments.during(delivery.node, delivery.t, delivery.t)
        brokers.update([attachment.broker for attachment in attachments] or [delivery.node])
        sessions = state.sessions.during(delivery.node, delivery.published, delivery.t)
        brokers.update(session.broker for session in sessions)
    brokers |= event.nodes("buffer_dropped")
    # No record names the events that are still buffered when a broker crashes or the run ends.
    if subscribers is not None and isinstance(event, PublishedEvent):
        for host in subscribers.hosts(event.published) | state.unrecorded_nodes:
            brokers.update(session.broker for session in state.sessions.during(host, event.published, event.published))
    return brokers


def count_messages(event: Event, interested: Iterable[int]) -> tuple[int, int]:
    """Return the numbers of all and of misrouted messages over tree links, without retransmissions.

    The copies of backfill count in neither: they are a cost of recovery, which the papers' reconcilers lack.
    Only the message that first brought the event to a host is useful. After backfill, that need not be the one on the
    shortest path.
    """
    sent: set[Message] = set()
    routed: set[Message] = set()  # sent, and not by backfill
    relayed: set[Message] = set()  # forwarded by their receiver
    for record in event.records("forwarded"):
        messages = [(record.node, link) for link in record.to]
        sent.update(messages)
        if not record.late:
            routed.update(messages)
        if record.from_ and messages:
            relayed.add((other_end(record.from_, record.node), record.from_))
    relayed &= sent

    duplicates: set[Message] = set()
    for _, receiver, link in event.records("duplicate"):
        if link:
            duplicates.add((other_end(link, receiver), link))
    dropped = {(record.node, record.link) for record in event.records("event_dropped")}
    # A sender also drops an event that has arrived, if the acknowledgement is missing.
    lost = (sent & dropped) - relayed - duplicates
    arrived = (sent - lost - duplicates) | relayed

    # Stronger evidence comes later, and overwrites weaker evidence. A host that got a routed message had the event
    # before any backfill, which reaches such a host only after its restart.
    candidates = sorted(lost)
    candidates += sorted(arrived, key=lambda message: (message in routed, message in relayed, message))
    first_message = {other_end(link, sender): (sender, link) for sender, link in candidates}  # by receiver
    first_message.pop(event.source, None)

    useful = set(lost)
    senders_of_lost = [sender for sender, _ in lost]
    for host in (*interested, *senders_of_lost):
        # Follow the event's path back towards the source.
        while host in first_message and first_message[host] not in useful:
            message = first_message[host]
            useful.add(message)
            host, _ = message
    return len(routed), len(routed - useful)
