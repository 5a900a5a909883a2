"""Infers why an expected delivery did not happen in time. docs/concepts/delivery.md explains the rules.

Causes that no protocol could avoid come first. Otherwise the event is followed along its path in the tree at the time
of publication, up to the first host that has no record of it. mesh.py covers mesh routing.
If the records do not decide, the cause is `unknown`.
"""

import math
from bisect import bisect_left
from functools import cached_property

import numpy as np

from roamcast.analysis.definitions.reasons import NO_PATH_IN_LIFETIME, REASONS, SUBSCRIBER_DOWN, withheld_by
from roamcast.analysis.delivery.congestion import RADIO_REPORT_INTERVAL
from roamcast.analysis.delivery.event import Client, PublishedEvent
from roamcast.analysis.delivery.evidence import EventTrace, Evidence, LinkProgress
from roamcast.analysis.delivery.mesh import MIN_AIRTIME, NO_HOP, FailedHop, MeshTrace
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.network.forest import Hop
from roamcast.analysis.network.medium import TransmissionIndex
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.network.routing import TableHop
from roamcast.analysis.network.transmission import Transmission
from roamcast.node.schema import messages

type Cause = tuple[str, str]  # the columns `reason` and `detail` of the outcomes

# Causes by the reason in `event_dropped`.
DROPS = {
    "congestion": ("congestion", "a node dropped it from an overloaded send queue"),
    "overflow": ("overflow", "a queue on the way was full"),
    "link_lost": ("link_broke", "a link broke while it carried the event"),
    "hops": ("stale_route", "it reached the hop limit"),
}
# Causes by the reason in `radio_dropped`.
RADIO_DROPS = {
    "overflow": ("overflow", "a radio's queue on the way was full"),
    "host_down": ("node_down", "a host went down with it"),
}
# Details by the reason in `buffer_dropped`. Any other reason ended the session.
EVICTIONS = {
    "bytes": "a broker's buffer for the client was full",
    "age": "it waited longer for the client than client_age",
    "expired": "the client was away for longer than client_age",
}
WEAK_REASONS = ("stale_route", "radio", "unknown")  # a fault or a client's move explains these better
QUEUEING_REASONS = ("overflow", "radio", "late", "unknown")  # can result from a backlog in a node
TIMEOUT_REASONS = ("link_broke", "tree_repair", "separate_trees", "stale_route")  # or from delayed control messages

SLOW_CLIENT = "overflow", "the client read too slowly, and its node had no room for the event"
CLIENT_MOVED = "handoff", "the client moved before the deadline"
BROKER_KEPT = "handoff", "its broker did not deliver it"
NOT_DELIVERED = "unknown", "it reached the subscriber's host, and no record says why it was not delivered"
HELD = "unknown", "the durable subscriber's node may have held it, waiting for an earlier event"
NOT_SUBSCRIBED_AGAIN = "stale_route", "the client had not yet subscribed again after its host's restart"
NEXT_HOST_DOWN = "node_down", "the next host on its way was down"
SUBSCRIBER_AWAY = SUBSCRIBER_DOWN, "the subscriber's host was down when it was published"
SUBSCRIBER_FELL = SUBSCRIBER_DOWN, "the subscriber's host went down before it came"
NOT_LISTENING = "separate_trees", "the next host had not yet joined its neighbors, who had left the tree"
CENTRAL_BROKER_DOWN = "central_broker", "the central broker was down"
NO_CENTRAL_COPY = "not_forwarded", "the central broker had it, and sent no copy that found a route to the subscriber"
HOLDER_DOWN = "node_down", "a host went down with it"
LINK_CLOSED = "link_broke", "a link broke before the event reached it"
THROUGH_CLIENT = "partitioned", "every path needed a roaming client as a relay, but only brokers relay"
DETOUR = "not_forwarded", "it reached its own hop limit, because its path on the tree is longer"
NO_CONTACT = "link_broke", "sent over a link whose radio was gone"
VANISHED = "unknown", "it was sent over the last link and not dropped, and the subscriber's host has no record of it"

TRANSIT = 0.1  # s in which an undisturbed event arrives
PROPAGATION_TIME = 2.0  # s within which a new link carries its subscriptions, or is closed
MAX_RETRY_TIME = 1.0  # s by which retransmissions can delay an event before its channel gives up
REJECTION_INTERVAL = 1.0  # s between `event_rejected` records while their rate is limited
# A longer payload (bytes) travels in fragments, which are retransmitted even if events are not.
FRAGMENT_SIZE = next(field.type.bound for field in messages()["CHANNEL_FRAGMENT"].fields if field.name == "data")


class LossClassifier:
    """Classifies the losses of one event.

    Each rule returns a cause, or None if it does not apply. `host` is the subscriber's host, and `remaining` is the
    path to it from the hop at which the event was last seen.
    """

    def __init__(
        self,
        state: NetworkState,
        evidence: Evidence,
        event: PublishedEvent,
        filters: frozenset[str],
        due: float,
        transmissions: TransmissionIndex | None = None,
    ) -> None:
        """`filters` holds the hashes of the filters that the event matches, and `due` (s) starts the deadline."""
        self._state = state
        self._config = state.config
        self._evidence = evidence
        self._event = event
        self._filters = filters
        self._transmissions = transmissions
        fetched_by = set()
        for delivery in event.records("delivered"):
            if delivery.recovered and evidence.is_durable(delivery.client):
                fetched_by.add(delivery.node)
        self._trace = EventTrace(event, fetched_by)
        self._deadline = min(state.config.due(due), event.expires)
        self._for_late_subscriber = due > event.published
        self._was_up = state.uptime.was_up
        # The default strategy floods an event with a hop limit even while its nodes are on the tree.
        self._is_limited_flood = event.max_hops is not None and "event_sent" in event.kinds

    def classify(
        self, client: Client, bound: float | None, source_down: bool
    ) -> tuple[str, str, int | None, int | None]:
        """Return the columns `reason`, `detail`, `near` and `far` of a lost pair, given two of its other columns."""
        host = client[0]
        if absence := self._absent(client, bound):
            return *absence, None, None
        path = self._tree_path(host)
        by_broadcast = self._by_broadcast(host, path)
        remaining = []
        if path and not by_broadcast:
            remaining = self._trace.remaining(path)
        hop = NO_HOP
        if remaining:
            hop = remaining[0].near, remaining[0].far

        # First come the causes that hold whichever way the event took.
        cause = (
            self._at_endpoints(client, bound, source_down)
            or self._rejected(host, remaining, by_broadcast)
            or self._withheld(host, path, by_broadcast)
            or self._in_store(bound)
            or self._detached(host)
            or self._disconnected(host, bound, needs_tree=path is None and not by_broadcast)
            or self._in_middleware()
        )

        # Otherwise the event's last hop decides.
        if cause is None:
            if by_broadcast:
                cause, hop = self._without_tree(host)
            elif path is None:
                cause = self._tree_split(host)
            else:
                cause = self._on_path(host, remaining)
            cause = self._moved(host, remaining, cause) or cause

        # That cause may be a mere symptom of one of these.
        cause = self._not_subscribed_again(client, cause) or cause
        cause = self._held(client, remaining, cause) or cause
        cause = self._corrupted(client, remaining, cause) or cause
        cause = self._on_air(*hop, cause) or cause
        cause = self._congested(host, bound, remaining[:1] or path or [], cause) or cause
        return *cause, *hop

    def _tree_path(self, host: int) -> list[Hop] | None:
        """Return the path from the publisher, or else from the nearest host at which a broadcast entered the tree."""
        event = self._event
        forest = self._evidence.forest
        path = forest.path(event.source, host, event.published)
        if path is not None or self._config.mesh_routing or not self._was_broadcast:
            return path
        holders = forest.fragments(host, host, event.published) & self._trace.seen.keys()
        paths = (forest.path(holder, host, event.published) for holder in sorted(holders))
        return min(filter(None, paths), key=len, default=None)

    def _by_broadcast(self, host: int, path: list[Hop] | None) -> bool:
        """Return whether broadcasts, and not the tree, had to bring the event over the missing hop."""
        if self._config.mesh_routing or self._is_limited_flood:
            return True
        if path is None:
            hosts = self._evidence.forest.fragments(host, host, self._event.published)
            return self._was_broadcast and any(map(self._broadcasts, hosts))
        remaining = self._trace.remaining(path)
        return bool(remaining) and self._broadcasts(remaining[0].near) and self._broadcasts(remaining[0].far)

    def _broadcasts(self, host: int) -> bool:
        return self._evidence.broadcast_times.overlap(host, self._event.published, self._deadline)

    @cached_property
    def _was_broadcast(self) -> bool:
        return self._config.mesh_routing or any(map(self._broadcasts, self._trace.seen))

    # Rules for all protocols

    def _absent(self, client: Client, bound: float | None) -> Cause | None:
        """Explain a loss at a host that was down when the event should have come."""
        host = client[0]
        published = self._event.published
        if client in self._event.deliveries or self._for_late_subscriber:
            return None
        if not self._was_up(host, published, published):
            return SUBSCRIBER_AWAY
        arrival = self._deadline
        if bound is not None or not self._config.radio_known:
            arrival = min((bound or published) + TRANSIT, self._deadline)
        if not self._was_up(host, published, arrival):
            return SUBSCRIBER_FELL
        return None

    def _at_endpoints(self, client: Client, bound: float | None, source_down: bool) -> Cause | None:
        if self._config.radio_known and bound is None:
            if self._state.roaming_clients and self._arrivals_with_all_relays[client[0]] < math.inf:
                return THROUGH_CLIENT
            if self._deadline == self._event.expires:
                return "partitioned", NO_PATH_IN_LIFETIME
            return "partitioned", "no path before the deadline"
        if client[0] in self._behind_weak_links and client not in self._trace.slow_clients:
            return "weak_link", REASONS["weak_link"]
        # A late copy changes nothing.
        if self._lacked_central_broker(client[0], self._event.published, self._deadline):
            return CENTRAL_BROKER_DOWN
        if deliveries := self._event.deliveries.get(client):
            if self._evidence.middleware:
                return "late", REASONS["late"]
            if deliveries[0].recovered:
                return "late", "delivered after the deadline, by a retry, a backfill, a recovery or a handoff"
            return "late", "delivered after the deadline, in its publisher's order"
        if client in self._trace.slow_clients:
            return SLOW_CLIENT
        for record in self._event.records("delivery_withheld"):
            if (record.node, record.client) == client:
                return "withheld", f"the subscriber's node had a copy, and dated it before the {record.precedes}"
        if source_down and self._only_at_source and not self._trace.queued and not self._was_broadcast:
            return "node_down", "the publisher's host went down before anything took the event over"
        return None

    def _rejected(self, host: int, remaining: list[Hop], by_broadcast: bool) -> Cause | None:
        """The sender must have had the real event, since anybody can forge one with the same id."""
        trace = self._trace
        candidates = []  # the rejections on a hop that the event needed, each with the time at which its sender had it
        for (receiver, sender), rejected in self._evidence.rejections.items():
            if not by_broadcast:
                is_needed = bool(remaining) and (sender, receiver) == remaining[0][:2]
            elif self._only_at_source:
                is_needed = sender == self._event.source
            else:
                is_needed = receiver == host
            if not is_needed or sender not in trace.seen:
                continue
            if self._event.id in rejected.events:
                return "rejected", REASONS["rejected"]
            candidates.append((rejected, trace.seen[sender]))

        # These records are limited in rate, so those of other events count too if this one was sent.
        if remaining:
            end = remaining[0].near, remaining[0].link
            if end not in trace.queued or end in trace.dropped:
                return None
        for rejected, seen in candidates:
            index = bisect_left(rejected.times, seen - REJECTION_INTERVAL)
            if index < len(rejected.times) and rejected.times[index] <= seen + REJECTION_INTERVAL:
                return "rejected", "the next host was dropping events from the same neighbor for their signatures"
        return None

    def _withheld(self, host: int, path: list[Hop] | None, by_broadcast: bool) -> Cause | None:
        """Blame selfish hosts if one lay on the tree's `path`, or if no radio path avoided them."""
        selfish = self._selfish_holders
        if not selfish or host in self._trace.seen:
            return None
        for hop in path or ():
            if hop.near in selfish and not by_broadcast:
                return withheld_by([hop.near])
        if self._config.radio_known and self._arrivals_without_selfish[host] == math.inf:
            return withheld_by(selfish)
        return None

    def _in_store(self, bound: float | None) -> Cause | None:
        """Explain the loss of an event that depended on being carried or retained."""
        replaced = self._state.retained_until.get(self._event.id)
        waited = self._for_late_subscriber or (self._config.radio_known and bound != self._event.published)
        if not waited or (replaced is None and not self._evidence.carries):
            return None
        if replaced is not None and replaced <= self._deadline:
            return "no_end_to_end_path", "a newer value replaced it before it arrived"
        if "event_evicted" in self._event.kinds:
            return "overflow", "a full event store evicted it"
        return "no_end_to_end_path", "it was stored, but no host with a copy met the subscriber for long enough"

    def _disconnected(self, host: int, bound: float | None, needs_tree: bool) -> Cause | None:
        source = self._event.source
        published = self._event.published
        if self._config.radio_known and bound != published:
            return "no_end_to_end_path", "hosts not connected when it was published; only carrying would have helped"
        if needs_tree and self._state.radio.needs_one_way_link(source, host, published):
            return "no_end_to_end_path", "hosts connected only over a one-way link, which a tree cannot use"
        return None

    def _in_middleware(self) -> Cause | None:
        if self._evidence.middleware:
            return "unknown", f"{self._evidence.middleware} does not record the paths of events"
        return None

    def _not_subscribed_again(self, client: Client, cause: Cause) -> Cause | None:
        """After a restart, a client wants its events before its node knows of that."""
        if cause[0] not in WEAK_REASONS or self._for_late_subscriber:
            return None
        published = self._event.published
        subscribers = self._state.subscriptions.subscribers(self._filters)
        if not subscribers.is_subscribed(client, published, published):
            return NOT_SUBSCRIBED_AGAIN
        return None

    def _held(self, client: Client, remaining: list[Hop], cause: Cause) -> Cause | None:
        """A held event leaves no record, so at a leaf of the tree it looks like a loss on the last link."""
        may_have_arrived = cause == NOT_DELIVERED or (cause[0] == "radio" and len(remaining) == 1)
        if may_have_arrived and self._evidence.is_durable(client[1]):
            return HELD
        return None

    def _corrupted(self, client: Client, remaining: list[Hop], cause: Cause) -> Cause | None:
        """A host without a route records nothing, so the tables of the whole remaining path are searched."""
        missing = self._state.missing_routes
        seen = self._trace.seen
        if missing is None or (cause[0] not in WEAK_REASONS and cause not in (CLIENT_MOVED, BROKER_KEPT)):
            return None
        hops = []
        for near, far, link in remaining:
            if link.startswith("@"):
                hops.append(TableHop(near, client=f"@{far}"))
            else:
                hops.append(TableHop(near, link))
        hops.append(TableHop(client[0], client=client[1]))
        at = seen.get(hops[0].node, min(seen.values()))
        if missing.blocks(self._filters, hops, at):
            return "corrupted", REASONS["corrupted"]
        return None

    def _on_air(self, near: int | None, far: int | None, cause: Cause) -> Cause | None:
        """Say why the last frame over the failed hop was lost, if the world has recorded that."""
        if cause[0] != "radio" or near is None or far is None:
            return None
        for host, recipients, reason in self._event.records("radio_dropped"):
            if host == near and (recipients is None or far in recipients) and reason in RADIO_DROPS:
                return RADIO_DROPS[reason]
        for sent in reversed(self._frames):
            if sent.sender != near or sent.start > self._deadline:
                continue
            outcome = sent.outcome_at(far)
            if outcome is None or (outcome == "received" and sent.is_fragment):
                continue
            if outcome == "faded":
                return "radio", f"the frame of host {near} faded before host {far}"
            if outcome != "collided":
                break
            other = f"a frame of host {sent.interferers[far]}"
            if sent.interferers[far] == far:
                other = "its own frame"
            return "radio", f"the frame of host {near} collided at host {far} with {other}"
        return None

    def _congested(self, host: int, bound: float | None, hops: list[Hop], cause: Cause) -> Cause | None:
        """Override a `cause` that is a symptom of congestion, unless movement or a crash explains it.

        `hops` is the hop at which the event ended, or the whole path of a late event, or empty if there was no path.
        """
        reason, detail = cause
        start = self._event.published
        if reason not in QUEUEING_REASONS + TIMEOUT_REASONS or cause == SLOW_CLIENT:
            return None
        if self._config.radio_known and bound != start:
            return None
        drops = [self._trace.dropped[near, link] for near, _, link in hops if (near, link) in self._trace.dropped]
        end = start  # of the event's way over these hops
        if drops:
            first_dropped, _ = min(drops)
            end = min(first_dropped, self._deadline)
        elif reason == "late" or (hops and self._config.retransmits and reason in QUEUEING_REASONS):
            end = self._deadline  # the event was still in transit
        elif hops:
            end = self._trace.seen.get(hops[0].near, start)
        senders = set()
        receivers = set()
        for near, far, _ in hops:
            if self._out_of_range(near, far, end) or not self._was_up(far, start, end):
                return None
            senders.add(near)
            receivers.add(far)
        if any(dropped_for == "congestion" for _, dropped_for in drops):
            return DROPS["congestion"]
        hosts = senders | receivers or self._evidence.forest.fragments(self._event.source, host, start)
        radios, nodes, _ = self._evidence.congestion
        if radios.overlap(hosts, start, end):
            return "congestion", f"the channel was full: {detail}"
        # A node's queue also grows behind a dead link, so it is no evidence about the tree.
        if reason in QUEUEING_REASONS and nodes.overlap(senders, start, end):
            return "congestion", f"a node had a backlog: {detail}"
        return None

    # Mesh routing

    def _without_tree(self, host: int) -> tuple[Cause, FailedHop]:
        source = self._event.source
        published = self._event.published
        if self._only_at_source and self._radio_overflowed(source, published):
            return ("overflow", "the publisher's radio had a full queue"), NO_HOP
        if self._only_at_source and not self._was_up(source, published, published + RADIO_REPORT_INTERVAL):
            return HOLDER_DOWN, NO_HOP
        broker = self._broker_of(host)
        if finding := self._through_central_broker(host, broker):
            return finding
        if broker in self._trace.seen:
            if broker == host:
                return NOT_DELIVERED, NO_HOP
            return BROKER_KEPT, NO_HOP
        cause, hop = self._mesh.cause(broker)
        if cause[0] == "radio" and hop[1] is not None and self._was_alone_on_tree(hop[1]):
            return NOT_LISTENING, hop
        # A holder that dropped the event from its queue on the tree has nothing to send after leaving the tree.
        is_dropped = any(reason == "congestion" for _, reason in self._trace.dropped.values())
        if cause[0] == "not_forwarded" and is_dropped:
            return DROPS["congestion"], hop
        return cause, hop

    def _through_central_broker(self, host: int, broker: int) -> tuple[Cause, FailedHop] | None:
        """Explain the losses that only a central broker causes. A flow's events may go straight to their host."""
        event = self._event
        central = self._evidence.central_broker
        if central is None or event.destination == host:
            return None
        if central not in self._trace.seen:
            if self._lacked_central_broker(host, event.published):
                return CENTRAL_BROKER_DOWN, NO_HOP
            (reason, _), hop = self._mesh.cause(central)
            return (reason, "it never reached the central broker"), hop
        if broker in self._trace.seen:
            has_only_relayed = broker != central and broker in event.nodes("event_sent")
            return (NO_CENTRAL_COPY, NO_HOP) if has_only_relayed else None
        # The other hosts in the subscriber's range only relay copies for others, so none of them is to blame.
        (reason, _), _ = self._mesh.cause(broker)
        return (NO_CENTRAL_COPY, NO_HOP) if reason == "not_forwarded" else None

    def _lacked_central_broker(self, host: int, *times: float) -> bool:
        """Return whether the event's way to a host led through a central broker that was down at all these times."""
        central = self._evidence.central_broker
        if central is None or host in (self._event.destination, self._event.source):
            return False
        return not any(self._was_up(central, t, t) for t in times)

    def _was_alone_on_tree(self, host: int) -> bool:
        """A node of the default strategy starts on a tree of its own, and takes no broadcast until it has left that."""
        published = self._event.published
        if self._config.mesh_routing or self._is_limited_flood or host in self._state.roaming_clients:
            return False
        has_left = self._evidence.broadcast_times.overlap(host, published, published + TRANSIT)
        return not has_left and not self._evidence.forest.neighbors({host}, published)

    def _broker_of(self, host: int) -> int:
        """Return the broker to which a roaming client was attached, or else the host itself."""
        if host not in self._state.roaming_clients:
            return host
        forest = self._evidence.forest
        at = self._event.published
        brokers = forest.fragments(host, host, at) - self._state.roaming_clients
        if path := forest.path(host, min(brokers, default=host), at):
            return path[0].far
        return host

    @cached_property
    def _mesh(self) -> MeshTrace:
        return MeshTrace(self._state, self._event, self._trace.seen.keys(), self._selfish_holders)

    # Roaming clients

    def _detached(self, host: int) -> Cause | None:
        attachments = self._state.attachments
        event = self._event
        if attachments is None:
            return None
        if host in self._trace.evicted:
            return "handoff", EVICTIONS.get(self._trace.evicted[host], "a broker ended the client's session")
        if self._trace.unsent:
            return "handoff", "the publisher gave it up before a broker had it"
        if event.source in attachments.roaming_clients and attachments.until(event.source, event.published) is None:
            return "handoff", "the publisher was attached to no broker"
        if host in attachments.roaming_clients and attachments.until(host, event.published) is None:
            return "handoff", "the client was attached to no broker when it was published"
        return None

    def _moved(self, host: int, remaining: list[Hop], cause: Cause) -> Cause | None:
        """Override the tree's `cause` if a client left its broker, or the event reached the subscriber's broker."""
        attachments = self._state.attachments
        if attachments is None:
            return None
        if cause[0] in WEAK_REASONS:
            on_uplink = bool(remaining) and remaining[0].near in attachments.roaming_clients
            if on_uplink and not self._only_at_source:
                return "handoff", "the publisher had to hand it to another broker"
            roaming_clients = [host]
            if on_uplink:
                roaming_clients.append(self._event.source)
            for roaming_client in roaming_clients:
                until = attachments.until(roaming_client, self._event.published)
                if until is not None and until < self._deadline:
                    return CLIENT_MOVED
        if remaining and remaining[0].link.startswith("@") and remaining[0].far == host:
            return BROKER_KEPT
        return None

    # Trees

    def _tree_split(self, host: int) -> Cause:
        forest = self._evidence.forest
        at = self._event.published
        members = forest.fragments(self._event.source, host, at)
        if self._records_missing(members | forest.neighbors(members, at), at):
            return "unknown", "records of a host beside the tree that it met are missing"
        if any(self._evidence.tree_states.seeking(member, at) for member in members):
            return "tree_repair", "a fragment of the tree was looking for a new parent"
        if forest.has_half_open_link(members, at):
            return "tree_repair", "one end of a link had closed it, and the other did not know yet"
        return "separate_trees", "publisher and subscriber in two trees, neither of them looking for a parent"

    def _on_path(self, host: int, remaining: list[Hop]) -> Cause:
        if not remaining:
            return NOT_DELIVERED
        near, far, link = remaining[0]
        queued = self._trace.queued.get((near, link))
        dropped, reason = self._trace.dropped.get((near, link), (math.nan, ""))
        held_since = self._trace.queued.get((near, link), dropped)
        if reason in ("link_lost", "congestion") and not self._was_up(far, held_since, dropped):
            return NEXT_HOST_DOWN
        if reason == "congestion" and self._out_of_range(near, far, dropped):
            return NO_CONTACT
        if reason == "hops" and self._event.max_hops is not None:
            return DETOUR
        if reason in DROPS:
            return DROPS[reason]
        if self._records_missing({near, far}, self._deadline):
            return "unknown", "records of a host on its way are missing"
        if queued is None:
            unaware = "stale_route", "a host on the way had no matching subscription"
            return self._unusable_link(remaining, self._trace.seen[near]) or unaware
        if self._config.retransmits or self._event.payload > FRAGMENT_SIZE:
            return self._sent_reliably(host, remaining, queued)
        return self._sent_once(host, remaining, queued)

    def _unusable_link(self, remaining: list[Hop], at: float) -> Cause | None:
        if self._closed(remaining[0].near, remaining[0].link) <= at:
            return LINK_CLOSED
        if self._subscriptions_withheld(remaining, at):
            return "stale_route", "a host on the way lacked the subscription: a reconciler held it back"
        return None

    def _sent_reliably(self, host: int, remaining: list[Hop], queued: float) -> Cause:
        """A channel records every event that it drops, so this one arrived or was still in transit."""
        near, far, link = remaining[0]
        progress = self._evidence.progress.get((far, link), LinkProgress())
        if far != host and progress.arrived(queued):
            return self._not_forwarded(remaining, queued)
        if not self._was_up(near, queued, self._deadline):
            return HOLDER_DOWN
        if self._closed(near, link) == math.inf:  # the host or the run stopped before the channel could give up
            if not self._was_up(far, queued, queued + MIN_AIRTIME):
                return NEXT_HOST_DOWN
            if self._out_of_range(near, far, queued + MIN_AIRTIME) and self._out_of_range(near, far, self._deadline):
                return NO_CONTACT
        if far != host:
            if not progress.backlogged(queued):
                return self._not_forwarded(remaining, queued)
            if progress.last_forwarded > self._deadline:
                return "radio", "it waited for a link that still carried older events after the deadline"
            return "unknown", "it waited behind older events, and no record shows whether it crossed the link"
        if self._closed(near, link) <= self._deadline:
            return VANISHED
        return "radio", "sent over the last link, but did not arrive in time"

    def _not_forwarded(self, remaining: list[Hop], queued: float) -> Cause:
        """The event crossed the first of several remaining hops, at an unknown time after `queued`."""
        if cause := self._unusable_link(remaining[1:], queued):
            return cause
        (_, relay, incoming), (_, _, outgoing) = remaining[:2]
        progress = self._evidence.onward_progress.get((relay, incoming, outgoing), LinkProgress())
        latest_arrival = min(max(queued, progress.last_forwarded) + MAX_RETRY_TIME, self._deadline)
        if not progress.arrived(queued) and self._closed(relay, outgoing) <= latest_arrival:
            return "unknown", "the next link closed about when it arrived: the host lacked either the link or the route"
        return "stale_route", "a host on the way had no route onward"

    def _sent_once(self, host: int, remaining: list[Hop], sent: float) -> Cause:
        near, far, link = remaining[0]
        received = sent + MIN_AIRTIME
        if not self._was_up(far, sent, received):
            return NEXT_HOST_DOWN
        if self._out_of_range(near, far, received):
            return NO_CONTACT
        if not self._config.radio_known and min(self._closed(near, link), self._closed(far, link)) <= self._deadline:
            return DROPS["link_lost"]
        if self._radio_overflowed(near, sent):
            return "overflow", "sent once, and the radio's queue was full at that time"
        if not self._was_up(near, sent, sent + RADIO_REPORT_INTERVAL):
            return HOLDER_DOWN
        newest_link = max(self._evidence.opened.get(hop.link, math.inf) for hop in remaining)
        converged = newest_link <= sent - PROPAGATION_TIME and not self._subscriptions_withheld(remaining, sent)
        if far == host or converged or not self._evidence.uses_tables:
            return "radio", "sent once over a link, and not seen beyond it"
        return "unknown", "sent once over a link: lost in the air, or the host there had no route for it yet"

    # Queries

    def _arrivals(self, radio: ContactGraph, leaves: frozenset[int]) -> np.ndarray:
        """Return the earliest arrival (s) at each host by the deadline, or inf, if the `leaves` relay nothing."""
        return radio.earliest_arrivals(self._event.source, self._event.published, self._deadline, leaves).time

    @cached_property
    def _arrivals_with_all_relays(self) -> np.ndarray:
        return self._arrivals(self._state.radio, frozenset())

    @cached_property
    def _arrivals_without_selfish(self) -> np.ndarray:
        return self._arrivals(self._state.radio, self._state.roaming_clients | self._selfish_holders)

    @cached_property
    def _behind_weak_links(self) -> set[int]:
        """The hosts that the event could not have reached by its deadline without a weak link."""
        if self._state.strong_radio is None:
            return set()
        arrivals = self._arrivals(self._state.strong_radio, self._state.roaming_clients)
        return set(np.flatnonzero(np.isinf(arrivals)).tolist())

    @cached_property
    def _selfish_holders(self) -> set[int]:
        """The selfish hosts that had the event and never sent it.

        They need not have recorded this event, because withholding an earlier one may have kept a route from forming.
        """
        holders = self._trace.seen.keys() & self._evidence.selfish_hosts
        if holders:
            holders -= self._event.nodes("forwarded", "event_sent")
        return holders - {self._event.source}

    @cached_property
    def _frames(self) -> list[Transmission]:
        """The event's transmissions, if the world has recorded them."""
        return [] if self._transmissions is None else self._transmissions.of(self._event.id)

    @cached_property
    def _only_at_source(self) -> bool:
        return self._trace.seen.keys() == {self._event.source}

    def _closed(self, host: int, link: str) -> float:
        return self._evidence.closed.get((host, link), math.inf)

    def _out_of_range(self, sender: int, receiver: int, at: float) -> bool:
        return self._config.radio_known and not self._state.radio.has_link(sender, receiver, at)

    def _radio_overflowed(self, host: int, at: float) -> bool:
        reports = self._evidence.radio_overflows.get(host, ())
        return any(reported - RADIO_REPORT_INTERVAL <= at <= reported for reported in reports)

    def _records_missing(self, hosts: set[int], at: float) -> bool:
        if not hosts.isdisjoint(self._state.unknown_periods.hosts(self._event.published, at)):
            return True
        return any(host in hosts and end <= at for host, end in self._evidence.log_ends.items())

    def _subscriptions_withheld(self, hops: list[Hop], at: float) -> bool:
        for _, far, link in hops:
            start, end = self._evidence.withheld.get((far, link), (math.inf, math.inf))
            if start <= at <= end:
                return True
        return False
