"""Reliable FIFO channels to the tree neighbors, over datagrams that may be lost, doubled or late.

The papers assume such links (cugola-frey-murphy-picco-dynamic-topology, section II). One channel per link
incarnation: its link_token is in every DATA, FRAGMENT and ACK, so that nothing leaks from a dead incarnation into
its successor; a message of a link token that nobody knows is answered by RESET and changes nothing.

Everything queued in one instant leaves together at its end: what goes to the same neighbor shares
datagrams, with the acknowledgements due to it; a message for several neighbors is broadcast where `airtime`
finds that cheaper. Retransmissions are unicast. The state of one channel is in `channel`.

Flow control: events are dropped when `channel_queue` is full. Control messages always wait, and the routing stops
computing subscription changes while too many do (`accepts_control`).

A forged DATA or ACK can leave the two ends with different sequence numbers. The link then fails as `out_of_sync`, and
the tree replaces it: when a number is acknowledged that was never sent, or when the sender never fills a gap.
An idle receiver repeats its ACK, so that the sender finds a difference before the next event depends on the link.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from functools import partial
from typing import TypeVar

from roamcast.node import capacity, wire
from roamcast.node.interfaces import ChannelOwner, Feeder, HopHandlers, LinkListener, Neighborhood, Radio
from roamcast.node.link.airtime import broadcast_is_cheaper
from roamcast.node.link.channel import MAX_SEGMENT_BYTES, MAX_WINDOW, SEQUENCES, Carrier, Channel, Segment, SentSegment
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.workqueue import Job, Lane
from roamcast.node.wire.events import carried_event_id

# bytes of messages in one datagram; more than 23 of them take two bytes to count
BODY = wire.MAX_DATAGRAM - wire.overhead(authenticated=True) - 2
ENVELOPE = 7  # bytes at most that a DATA or FRAGMENT adds to what it carries, without recipients
ADDRESSEE = 16  # bytes at most of one addressee
ACK = 27  # bytes at most of an ACK
ADDRESSEES = 16  # of one DATA
# What nobody may count on: it is dropped where the queue is full, and without retransmission sent once only.
DROPPABLE = wire.EVENTS | {wire.Late, wire.Gray, wire.InColor, wire.PushGossip, wire.SubscriberPull}
SHORT = 128  # segments in a queue that still `has_room`
STEPS_PER_BYTE = 4  # in the work queue, for decoding and handling a message
MAX_RECENT_RESETS = 64  # RESETs remembered
RESET_PAUSE = 0.2  # s between two RESETs for the same link
IDLE_ACK_INTERVAL = 20.0  # s
GAP_TIMEOUT = 20.0  # s beyond `channel_give_up` for which a missing message may block later ones

Send = tuple[Channel, SentSegment]  # one transmission to one neighbor
S = TypeVar("S", Send, tuple[Channel, None])  # or one that is sent once
Item = tuple[wire.Message, int, list[Send]]  # a message on its way out, its size at most, what it carries


class ChannelManager:
    """All channels of a node."""

    def __init__(self, endpoint: Radio, neighbors: Neighborhood, listener: LinkListener) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._local = endpoint.local.node
        self._neighbors = neighbors
        self._listener = listener
        self._channels: dict[tuple[NodeId, int], Channel] = {}  # by far end and link_token
        self._links: dict[LinkId, Channel] = {}
        self._ready: dict[Channel, None] = {}  # with something to send at the end of this instant
        self._failing: dict[Channel, str] = {}
        self._reordering = Lane(endpoint.work)  # delivers buffered segments once their gap is filled
        self._decoded: list[Segment] = []  # queued in this instant
        self._flush_set = False
        self._once: dict[Segment, list[Channel]] = {}  # to be sent at the end of this instant, and that is all
        self._once_bytes = 0
        self._resets: BoundedDict[tuple[NodeId, int], float] = BoundedDict(MAX_RECENT_RESETS)
        self.hop_handlers: HopHandlers = {
            wire.Data: self._data,
            wire.Fragment: self._data,
            wire.Ack: self._ack,
            wire.Reset: self._reset,
            wire.Once: self._once_received,
        }

    # ---- what others ask --------------------------------------------------------------
    def open(self, link: LinkId, feeder: Feeder | None = None, owner: ChannelOwner | None = None) -> None:
        """Begin a channel at sequence number 0; harmless when it is open. A feeder never shares one, and gives way."""
        if (held := self._links.get(link)) is not None and held.feeder not in (None, feeder):
            self._fail(held, "superseded")  # the far end chooses the link token, and may reuse that of a session
        if link in self._links:
            return
        far = link.other_end(self._local)
        channel = Channel(link, far, self._config, owner or self._listener)
        channel.feeder = feeder
        self._links[link] = self._channels[far, link.link_token] = channel
        self._watch_idle(channel)

    def close(self, link: LinkId) -> None:
        """End a channel; events not acknowledged are recorded as dropped. Harmless when it is closed."""
        channel = self._links.pop(link, None)
        if channel is None:
            return
        del self._channels[channel.far, link.link_token]
        self._ready.pop(channel, None)
        self._failing.pop(channel, None)
        self._reordering.cancel(channel)
        for event in channel.undelivered_events():
            self._record_lost(link, event)
        channel.end()

    def _record_lost(self, link: LinkId, event: str) -> None:
        self._env.record("event_dropped", event=event, link=str(link), reason="link_lost")

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        """Queue a message in the channels of these links. What finds no room is recorded.

        What is DROPPABLE is then dropped on that link. Anything else fails the link, because neither end may go on
        as if the other had been told. Without `retransmission` what is DROPPABLE and fits a datagram is sent once, beside
        the channels. A message that is too long finds no room anywhere. ValueError for a field out of bounds.
        """
        try:
            parcels = self._parcels(message)
        except wire.TooLong:
            for link in links:
                if link in self._links:
                    self._overflow(self._links[link], message, carried_event_id(message))
            return
        size, event, droppable = sum(p.size for p in parcels), parcels[0].event, parcels[0].droppable
        once = droppable and not self._config.retransmission and parcels[0].whole
        for link in links:
            channel = self._links.get(link)
            if channel is None or channel.closed:
                if event is not None:
                    self._record_lost(link, event)
                continue
            if droppable:
                queued = self._once_bytes if once else channel.queued_bytes - channel.control_bytes
                full = queued + size > self._config.channel_queue
            else:
                full = channel.control_bytes + size > max(capacity.CONTROL_BYTES, self._config.channel_queue)
            if full or channel.position + len(parcels) > SEQUENCES - MAX_WINDOW:
                self._overflow(channel, message, event)
                continue
            if once:
                self._once.setdefault(parcels[0], []).append(channel)
                self._once_bytes += size
            else:
                channel.add(parcels, size)
                self._decoded.append(parcels[0])
            self._wake(channel)

    def accepts_control(self, link: LinkId) -> bool:
        """Return whether the channel has room for subscription changes. If not, record that they must wait."""
        channel = self._links.get(link)
        if channel is None or channel.control_bytes < capacity.CONTROL_HIGH_WATER:
            return True
        self._endpoint.limiter.limit_reached("channel_flow_control", capacity.CONTROL_HIGH_WATER, f"link {link}")
        return False

    def is_open(self, link: LinkId) -> bool:
        return link in self._links

    def serves_tree(self, link: LinkId) -> bool:
        return link in self._links and self._links[link].feeder is None

    def sent_position(self, link: LinkId) -> int:
        """How many sequence numbers all that was queued so far takes; 0 if the link is not open."""
        channel = self._links.get(link)
        return channel.position if channel is not None else 0

    def received_position(self, link: LinkId) -> int:
        """How many sequence numbers were delivered, the message being delivered included."""
        channel = self._links.get(link)
        return channel.expected if channel is not None else 0

    def acknowledged_position(self, link: LinkId) -> int:
        """How many sequence numbers, from the first on, have come to the far end; 0 if the link is not open."""
        channel = self._links.get(link)
        return channel.acknowledged_position() if channel is not None else 0

    def transmissions(self, link: LinkId) -> tuple[int, int]:
        """How many transmissions the channel has made, and how many were repetitions; 0 if the link is not open."""
        channel = self._links.get(link)
        return channel.transmissions() if channel is not None else (0, 0)

    def has_room(self, link: LinkId) -> bool:
        """Whether the queue is short and at most half full: for messages that may be lost, and must not fail the link
        or hold up its events."""
        channel = self._links.get(link)
        if channel is None:
            return False
        return len(channel.queue) < SHORT and 2 * channel.queued_bytes <= self._config.channel_queue

    # ---- queueing ---------------------------------------------------------------------------
    @staticmethod
    def _parcels(message: wire.Message) -> list[Segment]:
        event, encoded = carried_event_id(message), wire.encode_message(message)
        size, droppable = len(encoded), type(message) in DROPPABLE
        if size <= MAX_SEGMENT_BYTES:
            return [Segment(message, encoded, True, droppable, event)]
        return [
            Segment(None, encoded[i : i + MAX_SEGMENT_BYTES], i + MAX_SEGMENT_BYTES >= size, droppable, event)
            for i in range(0, size, MAX_SEGMENT_BYTES)
        ]

    def _overflow(self, channel: Channel, message: wire.Message, event: str | None) -> None:
        link = str(channel.link)
        self._env.record("queue_overflow", link=link, message=message.name)
        if event is not None:
            self._env.record("event_dropped", event=event, link=link, reason="overflow")
        if type(message) not in DROPPABLE or channel.position > SEQUENCES - 2 * MAX_WINDOW:
            self._failing[channel] = "overflow"
            self._wake(channel)

    def _limit_total_memory(self) -> None:
        """Fail the link with the longest queue if all queues together exceed their capacity."""
        limit = max(capacity.QUEUED_BYTES, 128 * self._config.channel_queue)
        if sum([channel.memory for channel in self._links.values()]) > limit:
            longest = max(self._links.values(), key=lambda channel: channel.memory)
            self._endpoint.limiter.limit_reached("queued_bytes", limit, f"link {longest.link}")
            self._fail(longest, "overflow")

    def _wake(self, channel: Channel) -> None:
        self._ready[channel] = None
        if not self._flush_set:
            self._flush_set = True
            self._env.call_later(0.0, self._flush)

    # ---- sending ----------------------------------------------------------------------------
    def _flush(self) -> None:
        self._flush_set = False
        failing, self._failing = self._failing, {}
        for channel, reason in failing.items():
            self._fail(channel, reason)
        ready, self._ready = self._ready, {}
        now = self._env.now()
        fresh: dict[Segment, list[Send]] = {}
        outgoing: dict[tuple[NodeId, ...], list[Item]] = {}  # by recipients; several: a broadcast
        for channel in ready:
            if channel.closed:
                continue
            if channel.lost:
                for flight in channel.take_lost():
                    self._put(outgoing, [(channel, flight)])
            if channel.queue:
                for flight in channel.take():
                    fresh.setdefault(flight.parcel, []).append((channel, flight))
        for parcel, sends in fresh.items():
            for group in self._groups(parcel, sends):
                self._put(outgoing, group)
        once, self._once, self._once_bytes = self._once, {}, 0
        for parcel, channels in once.items():
            for alike in self._groups(parcel, [(channel, None) for channel in channels if not channel.closed]):
                self._put_once(outgoing, parcel, [channel for channel, _ in alike])
        self._add_acknowledgements(outgoing, ready)
        for recipients, items in outgoing.items():
            self._transmit(recipients, items, now)
        for channel in ready:
            self._set_timer(channel)
        while self._decoded:
            self._decoded.pop().message = None
        if any(channel.queue for channel in ready):
            self._limit_total_memory()

    def _groups(self, parcel: Segment, sends: list[S]) -> list[list[S]]:
        """Who of its recipients share a transmission: all (by broadcast), or nobody."""
        if len(sends) > 1 and self._config.multicast:
            missing = [channel.missing for channel, _ in sends]
            bystanders = max(len(self._neighbors.two_way) - len(sends), 0)
            if broadcast_is_cheaper(
                parcel.size + ENVELOPE + ADDRESSEE * len(sends),
                missing,
                bystanders,
                self._config.base_rate,
                self._config.data_rate,
            ):
                most = min(ADDRESSEES, (BODY - ENVELOPE - parcel.size) // ADDRESSEE)
                return [sends[i : i + most] for i in range(0, len(sends), most)]
        return [[send] for send in sends]

    @staticmethod
    def _put(outgoing: dict[tuple[NodeId, ...], list[Item]], group: list[Send]) -> None:
        parcel = group[0][1].parcel
        message = parcel.addressed(tuple((c.far, c.link.link_token, f.sequence) for c, f in group))
        size = parcel.size + ENVELOPE + ADDRESSEE * len(group)
        outgoing.setdefault(tuple(c.far for c, _ in group), []).append((message, size, group))

    @staticmethod
    def _put_once(outgoing: dict[tuple[NodeId, ...], list[Item]], parcel: Segment, to: list[Channel]) -> None:
        assert parcel.message is not None, "what is sent once is whole"
        message = wire.Once(tuple((channel.far, channel.link.link_token) for channel in to), parcel.message)
        size = parcel.size + ENVELOPE + ADDRESSEE * len(to)
        outgoing.setdefault(tuple(channel.far for channel in to), []).append((message, size, []))

    def _add_acknowledgements(self, outgoing: dict[tuple[NodeId, ...], list[Item]], ready: Iterable[Channel]) -> None:
        """An ACK rides with whatever goes to its addressee; alone only if it can wait no longer."""
        for channel in ready:
            if not channel.unacknowledged or channel.closed:
                continue
            company = next((a for a in outgoing if channel.far in a), None) if outgoing else None
            if company is not None:
                outgoing[company].append((channel.acknowledgement(), ACK, []))
            elif channel.ack_now:
                outgoing[channel.far,] = [(channel.acknowledgement(), ACK, [])]

    def _transmit(self, recipients: tuple[NodeId, ...], items: list[Item], now: float) -> None:
        """Fill datagrams with the items, in order, and hand them to the radio."""
        batch: list[wire.Message] = []
        room = BODY
        for message, size, group in items:
            if size > room:
                self._hand_over(recipients, batch)
                batch, room = [], BODY
            batch.append(message)
            room -= size
            for channel, flight in group:
                channel.transmitted(flight, now, len(group) > 1)
        self._hand_over(recipients, batch)

    def _hand_over(self, recipients: tuple[NodeId, ...], batch: list[wire.Message]) -> None:
        if len(recipients) > 1:
            self._endpoint.broadcast(*batch)
        else:
            self._endpoint.unicast(recipients[0], *batch)

    # ---- time -------------------------------------------------------------------------------
    def _set_timer(self, channel: Channel) -> None:
        """Have the timer run no later than the deadline; it is not moved back at each ACK, it looks again."""
        deadline = channel.deadline()
        if channel.closed or deadline is None:
            return
        if channel.timer is not None:
            if channel.timer_at <= deadline:
                return
            channel.timer.cancel()
        channel.timer_at = deadline
        delay = max(deadline - self._env.now(), 0.0)
        channel.timer = self._env.call_later(delay, lambda: self._timer_ran(channel))

    def _timer_ran(self, channel: Channel) -> None:
        channel.timer = None
        deadline = channel.deadline()
        if deadline is None or channel.closed:
            return
        now = self._env.now()
        if now < deadline - 1e-9:
            self._set_timer(channel)
        elif channel.timed_out(now, BODY - ENVELOPE - ADDRESSEE):
            channel.owner.link_unanswered(channel.link, next(iter(channel.in_flight.values())).sent_at)
            self._wake(channel)
        else:
            self._fail(channel, "channel")

    def _ack_timer_ran(self, channel: Channel) -> None:
        channel.ack_timer = None
        if channel.unacknowledged and not channel.closed:
            channel.ack_now = True
            self._wake(channel)

    def _fail(self, channel: Channel, reason: str) -> None:
        """Say so once; the tree closes the link. The channel is mute, and keeps what close() records."""
        if channel.closed:
            return
        channel.fail()
        channel.owner.link_failed(channel.link, reason)

    # ---- receiving --------------------------------------------------------------------------
    def _data(self, sender: Peer, message: wire.Data | wire.Fragment) -> None:
        for node, link_token, sequence in message.recipients:
            if node == self._local:
                channel = self._channels.get((sender.node, link_token)) or self._unknown(sender, link_token)
                if channel is not None and not channel.closed:
                    self._receive(channel, sequence, message)
                elif channel is not None:
                    self._endpoint.dropped("dead_link")  # it has failed just now
                return

    def _once_received(self, sender: Peer, message: wire.Once) -> None:
        for node, link_token in message.recipients:
            if node == self._local:
                channel = self._channels.get((sender.node, link_token)) or self._unknown(sender, link_token)
                if type(message.message) not in DROPPABLE:
                    self._endpoint.dropped("misplaced")  # beside the channel nothing else keeps its order
                elif channel is not None and channel.closed:
                    self._endpoint.dropped("dead_link")
                elif channel is not None:
                    channel.owner.link_message(channel.link, message.message)
                return

    def _unknown(self, sender: Peer, link_token: int) -> Channel | None:
        """A message of a link that is not open: it may be just about to open, else it is dead."""
        link = LinkId.between(self._local, sender.node, link_token)
        if self._listener.link_pending(link):
            self._listener.link_heard(link)
            return self._links.get(link)  # still none: the far end sends it again
        self._endpoint.dropped("dead_link")
        now = self._env.now()
        key = (sender.node, link_token)
        if now - self._resets.get(key, -math.inf) >= RESET_PAUSE:
            self._resets.put(key, now)
            self._endpoint.reply(sender.node, wire.Reset(link_token))
        return None

    def _receive(self, channel: Channel, sequence: int, content: Carrier) -> None:
        if channel.arrived(sequence, content):
            self._deliver(channel, content)
            if channel.expected in channel.held:
                self._reordering.submit(self._deliver_buffered(channel), channel)
        self._acknowledge(channel)

    def _deliver_buffered(self, channel: Channel) -> Job:
        """Deliver the segments behind a filled gap, which can hold a whole table of filters."""
        while not channel.closed and (fragment := channel.take_buffered()) is not None:
            self._deliver(channel, fragment)
            yield STEPS_PER_BYTE * len(fragment.data)
        self._acknowledge(channel)

    def _deliver(self, channel: Channel, content: Carrier) -> None:
        try:
            message = channel.assemble(content)
        except wire.Malformed:
            self._endpoint.dropped("malformed")
            self._fail(channel, "malformed")
            return
        if message is not None:
            channel.owner.link_message(channel.link, message)

    def _acknowledge(self, channel: Channel) -> None:
        if channel.closed:
            return
        if channel.has_gap:
            channel.ack_now = True
            self._watch_gap(channel)
        if channel.ack_now:
            self._wake(channel)
        else:
            self._acknowledge_later(channel)

    def _acknowledge_later(self, channel: Channel) -> None:
        if channel.ack_timer is None:
            # jittered: neighbors that heard one broadcast are often hidden from each other, and would collide
            delay = self._config.ack_delay * self._env.random.uniform(0.5, 1.0)
            channel.ack_timer = self._env.call_later(delay, lambda: self._ack_timer_ran(channel))

    def _watch_gap(self, channel: Channel) -> None:
        if channel.gap_timer is None and channel.has_gap:
            timeout = self._config.channel_give_up + GAP_TIMEOUT
            channel.gap_timer = self._env.call_later(timeout, partial(self._gap_timed_out, channel, channel.expected))

    def _gap_timed_out(self, channel: Channel, missing: int) -> None:
        channel.gap_timer = None
        if channel.has_gap and channel.expected == missing:
            self._fail(channel, "out_of_sync")
        else:
            self._watch_gap(channel)

    def _watch_idle(self, channel: Channel) -> None:
        channel.idle_timer = self._env.call_later(
            IDLE_ACK_INTERVAL, partial(self._check_idle, channel, channel.expected)
        )

    def _check_idle(self, channel: Channel, expected_before: int) -> None:
        if channel.expected == expected_before and not channel.held and not channel.closed:
            self._endpoint.unicast(channel.far, channel.acknowledgement())
        self._watch_idle(channel)

    def _ack(self, sender: Peer, message: wire.Ack) -> None:
        if message.recipient != self._local:
            return  # rides in a broadcast, for another
        channel = self._channels.get((sender.node, message.link_token))
        if channel is None or channel.closed:
            return
        now = self._env.now()
        if channel.names_unsent(message.cumulative_ack, message.sack) or channel.is_reneged(
            message.cumulative_ack, now
        ):
            self._fail(channel, "out_of_sync")
        elif channel.acknowledged(message.cumulative_ack, message.sack, now):
            if channel.lost or channel.queue:
                self._wake(channel)
            else:
                self._set_timer(channel)
            if channel.feeder is not None:
                channel.feeder.acknowledged()

    def _reset(self, sender: Peer, message: wire.Reset) -> None:
        """Counts only from the far end: the key is the sender's own id, whoever else knows the link token."""
        channel = self._channels.get((sender.node, message.link_token))
        if channel is not None:
            self._fail(channel, "reset")
