"""All reliable channels of a node: queueing, packing into datagrams, timers and delivery.

Each incarnation of a link has its own channel (channel.py). Every DATA, fragment and ACK carries the link token, so
nothing leaks from a dead incarnation into the next. Data with an unknown token is answered with RESET.

Messages queued in the same instant leave together, and share datagrams with each other and with pending ACKs. A message
for several neighbors is broadcast if that saves airtime. Retransmissions are unicast.

Each flush gives every channel one datagram of new segments, as far as its congestion window and the node's pacer allow
(congestion.py). Events wait in a backlog, where flows take turns (backlog.py).
On a busy channel and in bursts, the bundler sends in place of the flush (bundler.py).

Flow control: control messages are never dropped, and the routing stops computing subscription changes while too many
are queued (`accepts_control`).

A forged DATA or ACK can leave the two ends with different sequence numbers. The link then fails as `out_of_sync`, and
the tree replaces it. An idle receiver repeats its ACK, so that this happens before the next event needs the link.

A channel is *open*, then possibly *failed*, and finally removed by `close`. A failed channel neither sends nor
delivers, and its owner is notified once. A message that is not droppable is delivered, or else the link fails or is
closed.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import AckListener, ChannelOwner, LinkListener, Neighborhood, Radio
from roamcast.node.core.link.airtime import broadcast_cost, broadcast_is_cheaper, unicast_cost
from roamcast.node.core.link.congestion import CongestionMonitor, Pacer
from roamcast.node.core.link.fair_queue import flow_of_message
from roamcast.node.core.link.reliable.backlog import BACKFILL_FLOW, Backlog, QueueStats
from roamcast.node.core.link.reliable.bundler import Bundler
from roamcast.node.core.link.reliable.channel import MAX_WINDOW, SEQUENCE_SPACE, Channel, SentSegment
from roamcast.node.core.link.reliable.segment import (
    ACK_BYTES,
    BUFFERED,
    DROPPABLE,
    MAX_BATCH_BYTES,
    MAX_RECIPIENTS,
    MIN_FRAGMENT_BYTES,
    RECIPIENT_BYTES,
    DataMessage,
    QueuedMessage,
    Segment,
    aggregate_bytes,
)
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.workqueue import Job, Lane
from roamcast.node.wire.events import carried_event_id

# A channel keeps trying for this many seconds beyond `channel_give_up` if its peer is still heard. The link then
# probably works, and a repair would cost more than the wait.
HEARD_GRACE = 0.5
# In broadcast bundles, that grace is this many seconds, because loss is normal there and the pauses grow with it.
BUNDLED_GRACE = 8.0
# A link counts as lossy above this many transmissions per datagram, which a loss of about 9 % in each direction gives.
# Among still hosts, one missed beacon in a full history stays below it.
LOSSY_ETX: Final = 1.2
# The memory of all queues is added up only if a queue exceeds this many bytes, which saves that work in an ordinary
# flush.
LONG_QUEUE_BYTES: Final = 2048
# The events of a queue of up to this many bytes stay decoded while they wait, which saves decoding them again. In a
# longer queue, decoded events would take too much memory.
DECODED_EVENT_BYTES: Final = 8192
# A queue has room for optional messages while it has fewer than this many entries, which are two full windows.
SHORT_QUEUE: Final = 128
# Decoding and handling a buffered message counts as this many steps of the work queue per byte, so that a long run of
# them is spread over several turns.
STEPS_PER_BYTE: Final = 4
# The latest RESET is remembered for this many links, which bounds the memory that forged tokens can take.
MAX_RECENT_RESETS: Final = 64
# Two RESETs for the same link are at least this many seconds apart. That is the default of `rto_min`, so a window of
# data gets one RESET, and each retransmission another.
RESET_INTERVAL: Final = 0.2
# An idle receiver repeats its ACK at this interval, in seconds. That is rare enough to cost little beside the beacons,
# and longer than MAX_REORDERING, so the sender can tell that the ACK is not merely late.
IDLE_ACK_INTERVAL: Final = 20.0
# A missing segment may block later ones for this many seconds beyond `channel_give_up`. That exceeds every grace of the
# sender, which by then would have filled the gap or failed.
GAP_TIMEOUT: Final = 20.0
# An acknowledgement that was asked for waits at most this many seconds. Its jitter separates the receivers of a
# broadcast, and lets a relay pass the event on first.
PROMPT_ACK_DELAY: Final = 0.003
# DATA states that time in this form.
_PROMPT: Final = bytes([round(PROMPT_ACK_DELAY * 1000)])
# A layer may ask for a prompt acknowledgement of these messages, for which a subscriber waits.
_FRESH_EVENTS: Final = wire.EVENTS | BUFFERED

type Outgoing = tuple[wire.Message, int, list[SentSegment]]  # a message, a bound of its size, and the segments in it
type Outbox = dict[tuple[NodeId, ...], list[Outgoing]]  # by recipients; several mean a broadcast


@mypyc_attr(allow_interpreted_subclasses=True)
class ChannelManager(Component):
    """Runs the channels of a node. The position and count queries return 0 for a link that is not open."""

    def __init__(
        self,
        endpoint: Radio,
        neighbors: Neighborhood,
        listener: LinkListener,
        monitor: CongestionMonitor,
        on_lost_unicast: Callable[[NodeId], None] = lambda node: None,
    ) -> None:
        """`on_lost_unicast` gets the destination."""
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._local = endpoint.local.node
        self._neighbors = neighbors
        self._listener = listener
        self._links: dict[LinkId, Channel] = {}
        self._by_token: dict[tuple[NodeId, int], Channel] = {}  # by peer and link token
        self._reordering = Lane(endpoint.work)  # delivers buffered segments once their gap is filled
        self._resets: BoundedDict[tuple[NodeId, int], float] = BoundedDict(MAX_RECENT_RESETS)
        self._monitor = monitor
        self._bundler = Bundler(endpoint, self._links.values(), monitor, self._set_retransmit_timer)
        self._on_lost_unicast = on_lost_unicast
        self.on_overheard: Callable[[NodeId, wire.Message], None] | None = None  # for DATA between other nodes
        self._pacer = Pacer(monitor)
        self._paced: dict[Channel, None] = {}  # waiting for the pacer's timer
        self._aggregate_bytes = aggregate_bytes(self._config.data_rate)
        self._base_rate = self._config.base_rate
        self._data_rate = self._config.data_rate
        self._stats = QueueStats(
            self._env, self._config.traffic_interval, lambda: sum(len(one.backlog) for one in self._links.values())
        )
        self._message_count = 0
        self._asking_layers = endpoint.layers.with_hook("asks_for_ack")
        self._receiving_layers = endpoint.layers.with_hook("data_received")
        # Work for the next flush. Dicts serve as ordered sets.
        self._flush_scheduled = False
        self._ready: dict[Channel, None] = {}
        self._overflowed: dict[Channel, None] = {}
        self._decoded: list[Segment] = []  # only their bytes are kept after the flush
        self._unreliable: dict[Segment, list[Channel]] = {}
        self._unreliable_bytes = 0
        self.hop_handlers = {
            wire.Data: self._on_data,
            wire.ChannelFragment: self._on_data,
            wire.ChannelEventFragment: self._on_data,
            wire.Ack: self._on_ack,
            wire.Burst: self._on_burst,
            wire.Reset: self._on_reset,
            wire.Once: self._on_once,
        }

    def open(self, link: LinkId, ack_listener: AckListener | None = None, owner: ChannelOwner | None = None) -> None:
        """Open a channel unless it is open. Its messages and its failure go to `owner`, by default the listener."""
        if (existing := self._links.get(link)) is not None and existing.ack_listener not in (None, ack_listener):
            self._fail(existing, "superseded")  # the peer chooses the link token, and may reuse that of a session
        if link in self._links:
            return
        backlog = Backlog(self._config.queue_delay, self._stats.waited, partial(self._on_backlog_drop, link))
        channel = Channel(
            link, link.other_end(self._local), self._config, owner or self._listener, self._monitor, backlog
        )
        channel.ack_listener = ack_listener
        self._links[link] = self._by_token[channel.peer, link.link_token] = channel
        self._set_idle_timer(channel)

    def close(self, link: LinkId) -> None:
        """Close a channel if it is open, and record its undelivered events as dropped."""
        channel = self._links.pop(link, None)
        if channel is None:
            return
        del self._by_token[channel.peer, link.link_token]
        self._reordering.cancel(channel)
        for event_id in channel.undelivered_events():
            self._record_drop(link, event_id, "link_lost")
        channel.close()
        for layer in self._endpoint.layers.with_hook("channel_closed"):
            layer.channel_closed(link)

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        """Queue a message on these links. Raises ValueError for a field that is out of bounds.

        If a queue is full or the message too long, a DROPPABLE message is dropped, and any other fails the link.
        With `retransmission = false`, a DROPPABLE message that fits a datagram bypasses the channel, in a ONCE.
        """
        self.enqueue(links, message)

    def enqueue(self, links: Sequence[LinkId], message: wire.Message) -> QueuedMessage | None:
        """Like `send`, but return the queued message, whose `end` tells which ACK covers it. None if it is too long."""
        kind = type(message)
        now = self._env.now()
        backfill = kind in wire.BACKFILL
        waits = backfill or kind in DROPPABLE or kind in BUFFERED
        flow = flow_of_message(message, self._config) if waits and not backfill else BACKFILL_FLOW
        self._message_count += 1
        try:
            queued = QueuedMessage(message, self._message_count, flow, now, len(links))
        except wire.TooLong:
            for link in links:
                if link in self._links:
                    self._overflow(self._links[link], message)
            return None
        size = queued.size
        whole = queued.segments[0] if len(queued.segments) == 1 else None
        last_position = SEQUENCE_SPACE - MAX_WINDOW - 1 - size // MIN_FRAGMENT_BYTES
        unreliable = whole if queued.droppable and not self._config.retransmission else None
        for link in links:
            channel = self._links.get(link)
            if channel is None or channel.closed:
                self._record_drop(link, queued.event_id, "link_lost")
                continue
            if unreliable:
                full = self._unreliable_bytes + size > self._config.channel_queue
            elif queued.droppable:
                full = not channel.make_room(queued)
            else:
                full = channel.control_bytes + size > max(capacity.CONTROL_BYTES, self._config.channel_queue)
            if full or channel.next_sequence + len(channel.queue) > last_position:
                self._overflow(channel, message)
                continue
            if unreliable:
                self._unreliable.setdefault(unreliable, []).append(channel)
                self._unreliable_bytes += size
            elif waits:
                channel.backlog.add(queued)
                if kind in BUFFERED and whole and len(channel.backlog) == 1 and not channel.queue:
                    channel.advance_backlog(now)  # with nothing to take turns with, it is sent like a control message
            else:
                while kind not in wire.URGENT and channel.backlog.bytes:
                    channel.advance_backlog(now)
                channel.enqueue(queued.all_segments(), size)
            is_long = channel.queued_bytes + channel.backlog.bytes > DECODED_EVENT_BYTES
            if whole and (queued.event_id is None or is_long):
                self._decoded.append(whole)
            self._schedule_flush(channel)
        return queued

    def waiting(self) -> int:
        """Return the number of messages and fragments that no channel has sent yet."""
        return sum([len(channel.backlog) + len(channel.queue) for channel in self._links.values()])

    def is_congested(self) -> bool:
        """Return whether a backlog is halfway to dropping events, by its delay or by its size."""
        now = self._env.now()
        config = self._config
        for channel in self._links.values():
            backlog = channel.backlog
            if backlog.bytes and (
                2 * backlog.delay(now) > config.queue_delay or 2 * backlog.bytes > config.channel_queue
            ):
                return True
        return False

    def accepts_control(self, link: LinkId) -> bool:
        """Return whether the channel can take subscription changes. If not, record that they must wait."""
        channel = self._links.get(link)
        if channel is None or channel.control_bytes < capacity.CONTROL_HIGH_WATER:
            return True
        self._endpoint.limiter.limit_reached("channel_flow_control", capacity.CONTROL_HIGH_WATER, f"link {link}")
        return False

    def has_room(self, link: LinkId) -> bool:
        """Return whether the queue is short and at most half full, so that an optional message does no harm."""
        channel = self._links.get(link)
        if channel is None:
            return False
        count = len(channel.queue) + len(channel.backlog)
        size = channel.queued_bytes + channel.backlog.bytes
        return count < SHORT_QUEUE and 2 * size <= self._config.channel_queue

    def channels(self) -> Iterable[Channel]:
        """Return the open channels, for inspection only."""
        return self._links.values()

    def has_waiting(self, link: LinkId) -> bool:
        """Return whether messages wait for their first transmission."""
        channel = self._links.get(link)
        return channel is not None and bool(channel.queue or channel.backlog.bytes)

    def is_drained(self, link: LinkId) -> bool:
        """Return whether the peer has acknowledged all messages."""
        return not self.has_waiting(link) and self.acknowledged_position(link) == self.sent_position(link)

    def is_open(self, link: LinkId) -> bool:
        return link in self._links

    def serves_tree(self, link: LinkId) -> bool:
        """Return whether the channel is open and does not belong to a roaming client's session or a contact."""
        return link in self._links and self._links[link].ack_listener is None

    def sent_position(self, link: LinkId) -> int:
        """Return the number of segments queued so far, without the backlog."""
        return channel.position if (channel := self._links.get(link)) else 0

    def received_position(self, link: LinkId) -> int:
        """Return the number of segments delivered so far, including the message being delivered."""
        return channel.next_expected if (channel := self._links.get(link)) else 0

    def acknowledged_position(self, link: LinkId) -> int:
        """Return the number of segments that the peer has received without a gap."""
        return channel.acknowledged_position if (channel := self._links.get(link)) else 0

    def transmissions(self, link: LinkId) -> tuple[int, int]:
        """Return the number of transmissions so far, and of the retransmissions among them."""
        channel = self._links.get(link)
        return (channel.transmissions, channel.transmissions - channel.next_sequence) if channel else (0, 0)

    # ---- failures ---------------------------------------------------------------------------
    def _fail(self, channel: Channel, reason: str) -> None:
        """Silence the channel and notify its owner, which then calls `close`."""
        if not channel.closed:
            channel.closed = True
            channel.owner.link_failed(channel.link, reason)

    def _record_drop(self, link: LinkId, event_id: str | None, reason: str) -> None:
        if event_id is not None:
            self._env.record("event_dropped", event=event_id, link=str(link), reason=reason)

    def _on_backlog_drop(self, link: LinkId, event_id: str | None, reason: str) -> None:
        self._stats.dropped()
        self._record_drop(link, event_id, reason)

    def _overflow(self, channel: Channel, message: wire.Message) -> None:
        self._env.record("queue_overflow", link=str(channel.link), message=message.name)
        self._record_drop(channel.link, carried_event_id(message), "overflow")
        if type(message) not in DROPPABLE or channel.position > SEQUENCE_SPACE - 2 * MAX_WINDOW:
            self._overflowed[channel] = None  # fails later: the caller of `send` may be iterating over its links
            self._schedule_flush(channel)

    def _limit_total_memory(self) -> None:
        """Fail the link with the longest queue if all queues together exceed their capacity."""
        limit = max(capacity.QUEUED_BYTES, 32 * self._config.channel_queue)
        if sum([channel.memory for channel in self._links.values()]) > limit:
            longest = max(self._links.values(), key=lambda channel: channel.memory)
            self._endpoint.limiter.limit_reached("queued_bytes", limit, f"link {longest.link}")
            self._fail(longest, "overflow")

    # ---- sending ----------------------------------------------------------------------------
    def _schedule_flush(self, channel: Channel) -> None:
        self._ready[channel] = None
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self._env.call_later(0.0, self._flush)

    def _flush(self) -> None:
        self._flush_scheduled = False
        now = self._env.now()
        if self._overflowed:
            overflowed, self._overflowed = self._overflowed, {}
            for channel in overflowed:
                self._fail(channel, "overflow")
        ready = self._take_ready(now)
        outbox = self._collect_segments(ready, now)
        if self._unreliable:
            self._collect_unreliable(outbox)
        for channel in ready:
            if channel.unacknowledged:
                _add_ack(outbox, channel, now)
        for recipients, outgoing in outbox.items():
            self._transmit(recipients, outgoing, now)
        for channel in ready:
            self._set_retransmit_timer(channel)
            if (channel.queue or channel.backlog.bytes) and channel.may_send():
                self._send_after_pause(channel)
        while self._decoded:
            self._decoded.pop().message = None

    def _take_ready(self, now: float) -> list[Channel]:
        """Return the channels that this flush serves, and hand the others to the bundler."""
        scheduled = self._ready
        self._ready = {}
        for channel in scheduled:
            if channel.queued_bytes + channel.backlog.bytes > LONG_QUEUE_BYTES:
                self._limit_total_memory()
                break
        ready: list[Channel] = []
        for channel in scheduled:
            if channel.closed:
                continue
            channel.bundled = self._bundler.serves(channel, now)
            if channel.bundled:
                self._bundler.schedule()
                self._set_retransmit_timer(channel)  # an ACK may leave the bundler nothing to send
            else:
                ready.append(channel)
        return ready

    def _send_after_pause(self, channel: Channel) -> None:
        if not self._paced:
            self._env.call_later(self._pacer.pause(self._env.now()), self._on_pacer_timer)
        self._paced[channel] = None

    def _on_pacer_timer(self) -> None:
        paced, self._paced = self._paced, {}
        for channel in paced:
            self._schedule_flush(channel)

    def _collect_segments(self, ready: list[Channel], now: float) -> Outbox:
        """Return the retransmissions, and then the new segments."""
        outbox: Outbox = {}
        new: dict[Segment, list[SentSegment]] = {}
        for channel in ready:
            if channel.lost:
                for sent in channel.take_lost():
                    _add_unicast(outbox, sent)
            if channel.may_send() and (not self._pacer.pause(now) or channel.has_control):
                for sent in channel.take_new(now, self._aggregate_bytes):
                    new.setdefault(sent.segment, []).append(sent)
        for segment, copies in new.items():
            group_size = self._group_size(segment, [sent.channel for sent in copies]) if len(copies) > 1 else 1
            if group_size == 1:
                for sent in copies:
                    _add_unicast(outbox, sent, self._ack_delay_for(sent))
            else:
                for start in range(0, len(copies), group_size):
                    group = copies[start : start + group_size]
                    _add_broadcast(outbox, segment, group, max([self._ack_delay_for(sent) for sent in group]))
        return outbox

    def _ack_delay_for(self, sent: SentSegment) -> bytes:
        """Return the `ack_delay` of a new segment's DATA, which is empty unless a layer asks for a prompt ACK."""
        if type(sent.segment.message) in _FRESH_EVENTS:
            for layer in self._asking_layers:
                if layer.asks_for_ack(sent.channel.link):
                    return _PROMPT
        return b""

    def _collect_unreliable(self, outbox: Outbox) -> None:
        for segment, channels in self._unreliable.items():
            assert segment.message is not None
            targets = [channel for channel in channels if not channel.closed]
            group_size = self._group_size(segment, targets)
            for start in range(0, len(targets), group_size):
                group = targets[start : start + group_size]
                message = wire.Once(tuple([(channel.peer, channel.link_token) for channel in group]), segment.message)
                peers = tuple([channel.peer for channel in group])
                outbox.setdefault(peers, []).append((message, segment.max_size(len(group)), []))
        self._unreliable = {}
        self._unreliable_bytes = 0

    def _group_size(self, segment: Segment, channels: list[Channel]) -> int:
        """Return the number of recipients per transmission, which is 1 unless a broadcast saves airtime."""
        config = self._config
        count = len(channels)
        if count > 1 and config.multicast:
            losses = [channel.broadcast_loss for channel in channels]
            bystanders = max(len(self._neighbors.two_way) - count, 0)
            if broadcast_is_cheaper(segment.max_size(count), losses, bystanders, config.base_rate, config.data_rate):
                return min(MAX_RECIPIENTS, (MAX_BATCH_BYTES - segment.max_size(0)) // RECIPIENT_BYTES)
        return 1

    def _transmit(self, recipients: tuple[NodeId, ...], outgoing: list[Outgoing], now: float) -> None:
        """Pack the messages into datagrams, in order, and send them."""
        broadcast = len(recipients) > 1
        batch: list[wire.Message] = []
        free_bytes = MAX_BATCH_BYTES
        total = 0
        for message, size, segments in outgoing:
            if size > free_bytes:
                self._send_datagram(recipients, batch)
                batch = []
                free_bytes = MAX_BATCH_BYTES
            batch.append(message)
            free_bytes -= size
            if segments:
                total += size
                for sent in segments:
                    sent.channel.on_sent(sent, now, broadcast)
        self._send_datagram(recipients, batch)
        if total:
            base_rate = self._base_rate
            data_rate = self._data_rate
            airtime = broadcast_cost(total, base_rate) if broadcast else unicast_cost(total, base_rate, data_rate)
            self._monitor.count(total)
            self._pacer.on_sent(airtime, now)

    def _send_datagram(self, recipients: tuple[NodeId, ...], messages: list[wire.Message]) -> None:
        if len(recipients) > 1:
            self._endpoint.broadcast(*messages)
        else:
            self._endpoint.unicast(recipients[0], *messages)

    # ---- receiving --------------------------------------------------------------------------
    def _on_data(self, sender: Peer, message: DataMessage) -> None:
        for node, link_token, sequence in message.recipients:
            if node != self._local:
                continue
            channel = self._incoming_channel(sender.node, link_token)
            if channel is None:
                return
            for layer in self._receiving_layers:
                layer.data_received(channel.link)
            if channel.on_data(sequence, message, self._env.now()):
                self._deliver(channel, message)
                if channel.next_expected in channel.reorder_buffer:
                    self._reordering.submit(self._deliver_buffered(channel), channel)
            self._schedule_ack(channel, message.ack_delay if type(message) is wire.Data else b"")
            return
        if self.on_overheard is not None and type(message) is wire.Data:
            self.on_overheard(sender.node, message.message)

    def _on_once(self, sender: Peer, message: wire.Once) -> None:
        for node, link_token in message.recipients:
            if node == self._local:
                if type(message.message) not in DROPPABLE:
                    self._endpoint.dropped("misplaced")
                elif channel := self._incoming_channel(sender.node, link_token):
                    channel.owner.link_message(channel.link, message.message)
                return

    def _on_ack(self, sender: Peer, ack: wire.Ack) -> None:
        if ack.recipient != self._local:
            return  # piggybacked on a broadcast
        channel = self._by_token.get((sender.node, ack.link_token))
        if channel is None or channel.closed:
            return
        cumulative_ack = ack.cumulative_ack
        sack = ack.sack
        now = self._env.now()
        if channel.is_out_of_sync(cumulative_ack, sack, now):
            self._fail(channel, "out_of_sync")
        elif channel.on_ack(cumulative_ack, sack, now, ack.delay / 1000):
            if channel.lost or channel.queue or channel.backlog.bytes:
                self._schedule_flush(channel)
            elif channel.in_flight:
                self._set_retransmit_timer(channel)
            if channel.ack_listener is not None:
                channel.ack_listener.acknowledged()
        if channel.bundled:
            self._bundler.on_ack(channel)

    def _on_burst(self, sender: Peer, burst: wire.Burst) -> None:
        self._bundler.on_burst(sender.node, burst)

    def _on_reset(self, sender: Peer, message: wire.Reset) -> None:
        if channel := self._by_token.get((sender.node, message.link_token)):
            self._fail(channel, "reset")

    def _incoming_channel(self, peer: NodeId, link_token: int) -> Channel | None:
        """Return the working channel for received data, if any. Opens a pending link, and resets an unknown one."""
        key = peer, link_token
        channel = self._by_token.get(key)
        if channel is None:
            link = LinkId.between(self._local, peer, link_token)
            now = self._env.now()
            if self._listener.link_pending(link):
                self._listener.confirm_pending_link(link)
                return self._links.get(link)  # if it is still not open, the peer retransmits
            if now - self._resets.get(key, -math.inf) >= RESET_INTERVAL:
                self._resets.put(key, now)
                self._endpoint.reply(peer, wire.Reset(link_token))
        elif not channel.closed:
            return channel
        self._endpoint.dropped("dead_link")
        return None

    def _deliver_buffered(self, channel: Channel) -> Job:
        """Deliver the segments behind a filled gap, which can hold a whole table of filters."""
        while not channel.closed and (fragment := channel.take_buffered()) is not None:
            self._deliver(channel, fragment)
            yield STEPS_PER_BYTE * len(fragment.data)
        self._schedule_ack(channel)

    def _deliver(self, channel: Channel, content: DataMessage) -> None:
        try:
            message = channel.reassemble(content)
        except wire.Malformed:
            self._endpoint.dropped("malformed")
            self._fail(channel, "malformed")
            return
        if message is not None:
            channel.owner.link_message(channel.link, message)
        elif sum([other.reassembly_bytes for other in self._links.values()]) > capacity.REASSEMBLY_BYTES:
            self._endpoint.limiter.limit_reached("reassembly_bytes", capacity.REASSEMBLY_BYTES, f"link {channel.link}")
            self._fail(channel, "overflow")

    # ---- timers -----------------------------------------------------------------------------
    def _set_retransmit_timer(self, channel: Channel) -> None:
        """Make the timer fire by the deadline. A timer that fires early is cheaper than moving it at every ACK."""
        deadline = channel.deadline()
        if channel.closed or deadline is None:
            return
        if channel.retransmit_timer is not None:
            if channel.retransmit_at <= deadline:
                return
            channel.retransmit_timer.cancel()
        channel.retransmit_at = deadline
        delay = deadline - self._env.now()
        callback = partial(self._on_retransmit_timer, channel)
        channel.retransmit_timer = self._env.call_later(delay if delay > 0.0 else 0.0, callback)

    def _on_retransmit_timer(self, channel: Channel) -> None:
        channel.retransmit_timer = None
        deadline = channel.deadline()
        if deadline is None or channel.closed:
            return
        now = self._env.now()
        if now < deadline - 1e-9:
            self._set_retransmit_timer(channel)
        elif channel.on_timeout(now, self._aggregate_bytes, self._grace(channel)):
            self._diagnose_timeout(channel, now)
            self._schedule_flush(channel)
        else:
            self._fail(channel, "channel")

    def _diagnose_timeout(self, channel: Channel, now: float) -> None:
        """Act on the possible causes other than congestion: a weak signal, a gray zone, or a departed peer."""
        oldest = channel.lost[0]
        weak = channel.peer in self._neighbors.two_way and self._neighbors.etx(channel.peer) > LOSSY_ETX
        channel.lossy = weak and not self._monitor.is_busy(now)
        if now - channel.progress_at >= self._config.rto_min - 1e-9:
            was_unicast = oldest.tries > 1 or not oldest.broadcast
            if was_unicast and self._monitor.timeout(now) < self._config.rto_min:
                self._on_lost_unicast(channel.peer)
            channel.owner.link_unanswered(channel.link, oldest.sent_at)

    def _grace(self, channel: Channel) -> float:
        """Return how long to keep trying beyond `channel_give_up`, in s."""
        now = self._env.now()
        if channel.peer in self._neighbors.two_way and self._monitor.is_weak(self._neighbors.etx(channel.peer), now):
            return 0.0
        grace = self._monitor.grace(now)
        heard = now - self._neighbors.heard_at(channel.peer) < self._config.channel_give_up + grace
        return (
            grace + (BUNDLED_GRACE if channel.is_broadcast else HEARD_GRACE)
            if heard
            else self._monitor.silence_grace(now)
        )

    def _schedule_ack(self, channel: Channel, requested_delay: bytes = b"") -> None:
        if channel.closed:
            return
        if channel.reorder_buffer and channel.has_gap:
            channel.ack_now = True
            self._set_gap_timer(channel)
        if channel.ack_now:
            self._schedule_flush(channel)
        elif requested_delay:
            self._set_ack_timer(channel, requested_delay[0] / 1000)
        elif channel.ack_timer is None:
            self._set_ack_timer(channel, channel.ack_delay(channel.unacknowledged_bytes))

    def _set_ack_timer(self, channel: Channel, longest: float) -> None:
        if channel.ack_timer is not None:
            channel.ack_timer.cancel()
        # Jitter: the receivers of a broadcast are often hidden from each other, so their ACKs would collide.
        delay = longest * (0.5 + 0.5 * self._env.random.random())
        channel.ack_timer = self._env.call_later(delay, partial(self._on_ack_timer, channel))

    def _on_ack_timer(self, channel: Channel) -> None:
        channel.ack_timer = None
        if channel.unacknowledged and not channel.closed:
            now = self._env.now()
            sending = self._flush_scheduled or channel.queued_bytes > 0 or channel.backlog.bytes > 0
            if sending or channel.bundled or self._bundler.serves(channel, now):
                channel.ack_now = True
                self._schedule_flush(channel)
            else:  # nothing could share the datagram
                self._endpoint.unicast(channel.peer, channel.take_ack(now))

    def _set_gap_timer(self, channel: Channel) -> None:
        if channel.gap_timer is None and channel.has_gap:
            callback = partial(self._on_gap_timer, channel, channel.next_expected)
            channel.gap_timer = self._env.call_later(self._config.channel_give_up + GAP_TIMEOUT, callback)

    def _on_gap_timer(self, channel: Channel, missing: int) -> None:
        channel.gap_timer = None
        if channel.has_gap and channel.next_expected == missing:
            self._fail(channel, "out_of_sync")
        else:
            self._set_gap_timer(channel)

    def _set_idle_timer(self, channel: Channel) -> None:
        callback = partial(self._on_idle_timer, channel, channel.next_expected)
        channel.idle_timer = self._env.call_later(IDLE_ACK_INTERVAL, callback)

    def _on_idle_timer(self, channel: Channel, expected_before: int) -> None:
        if channel.next_expected == expected_before and not channel.reorder_buffer and not channel.closed:
            self._endpoint.unicast(channel.peer, channel.take_ack(self._env.now()))
        self._set_idle_timer(channel)


def _add_unicast(outbox: Outbox, sent: SentSegment, ack_delay: bytes = b"") -> None:
    channel = sent.channel
    segment = sent.segment
    message = segment.to_message(((channel.peer, channel.link_token, sent.sequence),), ack_delay)
    outbox.setdefault((channel.peer,), []).append((message, segment.max_size(1), [sent]))


def _add_broadcast(outbox: Outbox, segment: Segment, group: list[SentSegment], ack_delay: bytes) -> None:
    recipients = tuple([(sent.channel.peer, sent.channel.link_token, sent.sequence) for sent in group])
    peers = tuple([sent.channel.peer for sent in group])
    message = segment.to_message(recipients, ack_delay)
    outbox.setdefault(peers, []).append((message, segment.max_size(len(group)), group))


def _add_ack(outbox: Outbox, channel: Channel, now: float) -> None:
    """Piggyback a pending ACK on other messages to the peer. An ACK goes alone only if it is due."""
    for peers, outgoing in outbox.items():
        if channel.peer in peers:
            outgoing.append((channel.take_ack(now), ACK_BYTES, []))
            return
    if channel.ack_now:
        outbox[(channel.peer,)] = [(channel.take_ack(now), ACK_BYTES, [])]
