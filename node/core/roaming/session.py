"""A broker's state for one client (cugola-murphy-picco-mobile-environment, section 4).

Routing treats a session as a named hop, like a local client.
"""

from enum import auto
from functools import partial

from roamcast.node import wire
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.roaming.buffer import Buffer, Entry, record_dropped
from roamcast.node.core.roaming.keepalive import DigestCheck
from roamcast.node.core.roaming.previous_brokers import PreviousBroker
from roamcast.node.filters import Filter
from roamcast.node.types import SESSION_PREFIX, Epoch, LinkId, NodeId, Route
from roamcast.node.util.containers import SeenSet
from roamcast.node.util.fsm import State, Transitions, transition
from roamcast.node.wire.events import BufferedEvent, EventVersion, size_of, version_of
from roamcast.node.wire.options import options_of
from roamcast.node.wire.pending_values import PendingValues

MAX_RECENT = 1024  # events remembered to detect duplicates from a previous broker


class Phase(State):
    """The progress of an attachment. The phase is kept while the client is away."""

    REGISTERING = auto()  # the client sends its filters, until MOVE_IN
    FETCHING = auto()  # waiting for the previous brokers
    SERVED_EARLY = auto()  # still registering, but served: the handoff of an earlier attachment has finished
    SERVED = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.REGISTERING: {Phase.FETCHING, Phase.SERVED_EARLY},
    Phase.FETCHING: {Phase.SERVED, Phase.REGISTERING},
    Phase.SERVED_EARLY: {Phase.SERVED, Phase.REGISTERING},
    Phase.SERVED: {Phase.REGISTERING},
}


class Session:
    """One client at one broker. It is attached while `link` is set."""

    def __init__(
        self, endpoint: LocalNode, channels: ChannelManager, client: NodeId, epoch: Epoch, token: bytes
    ) -> None:
        self._env = endpoint.env
        config = endpoint.config
        self._channels = channels
        self.client = client
        self.epoch = epoch
        self.token = token  # tells clients with the same id apart
        self.id: int = self._env.random.getrandbits(32) or 1
        self.hop = f"{SESSION_PREFIX}{client}"
        self.attach_sequence = 0
        self.link_token = 0
        self.previous_brokers: tuple[PreviousBroker, ...] = ()
        self.paths: dict[NodeId, Route] = {}  # from each previous broker towards the root
        self.link: LinkId | None = None
        self.heard_at = self.away_since = self._env.now()  # s
        self.alive_at = self.heard_at  # of its latest ALIVE or ATTACH
        self.absent_since = self.heard_at  # when a broker last served the client before this attachment
        self.resumed = False  # the client has returned to this session
        self.origin: NodeId | None = None  # the stopped broker at which the client expects this session
        self.is_transferred = False  # this broker is stopping, and a neighbor answers for the session
        self.is_replacement = False  # the client had another session here, which a neighbor may have adopted
        self.filters: dict[bytes, Filter] = {}
        self.filter_bytes = 0  # encoded
        self.phase = Phase.REGISTERING
        self.digest_check = DigestCheck()
        self.registered: set[bytes] = set()  # hashes of the filters received since ATTACH
        dropped = partial(record_dropped, self._env, client)
        self.buffer = Buffer(config, dropped)
        self._values = PendingValues(config.cache_bytes)  # stored ones, which a next broker has too
        self._value_bytes = config.client_buffer // 2  # the buffer's other half is for fresh events
        self._serial = 0  # of the event sent last
        self._recent: SeenSet[EventVersion] = SeenSet(MAX_RECENT)

    def enter(self, phase: Phase) -> None:
        self.phase = transition(TRANSITIONS, self.phase, phase)

    @property
    def is_registering(self) -> bool:
        return self.phase in (Phase.REGISTERING, Phase.SERVED_EARLY)

    @property
    def is_served(self) -> bool:
        return self.phase in (Phase.SERVED, Phase.SERVED_EARLY)

    def deliver(self, event: wire.Event, published_at: float | None = None, late: bool = False) -> bool:
        """Queue an event for the client. Return False for a duplicate, or for the client's own event.

        `published_at` (s) is set for a delayed event, so that the client can check its subscriptions of that time.
        `late` means that newer events of the publisher may have been delivered already.
        A stored retained value always goes, because only the client knows which of its programs have it.
        """
        version = version_of(event)
        is_known = version in self._recent or event.source == self.client
        if is_known and (published_at is None or options_of(event).key is None):
            return False
        self._recent.put(version, None)
        self.buffer.expire(self._env.now())
        buffered = BufferedEvent(event, published_at)
        is_deferred = bool(event.options) and self._defer(buffered)
        if not is_deferred:
            is_late = late or published_at is not None
            self.buffer.add(buffered, self._env.now(), is_late)
        self.send_buffered()
        return True

    def _defer(self, buffered: BufferedEvent) -> bool:
        """Keep a stored retained value until the buffer has room. Return False for any other event."""
        options = options_of(buffered.event)
        if options.key is None:
            return False
        self._values.pop(options.key)
        is_stored_value = options.is_value and buffered.published_at is not None
        return is_stored_value and self._values.put(options.key, buffered)

    def _next_entry(self) -> Entry | None:
        while self._values.events:
            key, buffered = next(iter(self._values.events.items()))
            if self.buffer.bytes and self.buffer.bytes + size_of(buffered.event) > self._value_bytes:
                break
            self._values.pop(key)
            self.buffer.add(buffered, self._env.now(), late=True)
        return self.buffer.next()

    def merge(self, earlier: list[Entry]) -> int:
        """Put fetched events at the front of the buffer, and return the number of duplicates."""
        for entry in earlier[-MAX_RECENT:]:
            self._recent.put(entry.version, None)
        return self.buffer.put_before(earlier, self._env.now())

    def append_late(self, earlier: list[Entry]) -> int:
        """Queue fetched events that newer ones have overtaken, and return the number of duplicates."""
        duplicates = 0
        for entry in earlier:
            event, published_at = entry.taken_at(self._env.now())
            if not self.deliver(event, published_at, late=True):
                duplicates += 1
        return duplicates

    def send_buffered(self) -> None:
        """Send buffered events while the window allows."""
        if self.link is None or not self.is_served:
            return
        while True:
            entry = self._next_entry()
            if entry is None or self.link is None:
                return
            if self.buffer.drop_if_outlived(entry, self._env.now()):
                continue
            self._serial += 1
            event = entry.to_message(self._env.now())
            queued = self._channels.enqueue([self.link], wire.HandOut(self._serial, entry.late, event))
            self.buffer.sent(entry, self._serial, queued)

    def acknowledged(self) -> None:
        """Handle an acknowledgement on the client's channel."""
        if self.link is not None:
            self.heard_at = self._env.now()
            self.buffer.acknowledged(self._channels.acknowledged_position(self.link))
            self.send_buffered()
