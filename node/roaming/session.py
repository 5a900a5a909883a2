"""What a broker holds for one device: who it is, its filters, what waits for it, and the channel if it is attached.

cugola-murphy-picco-mobile-environment, section 4: the entry point of a client that may be away. The routing
knows a session as a hop by its name, as it knows a local client; so subscription forwarding needs no change.
"""

from __future__ import annotations

from enum import auto
from functools import partial

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.interfaces import LocalNode
from roamcast.node.link.channels import ChannelManager
from roamcast.node.roaming.audit import Audit
from roamcast.node.roaming.buffer import Buffer, Entry, record_dropped
from roamcast.node.types import DEVICE_PREFIX, Epoch, LinkId, NodeId, Route
from roamcast.node.util.containers import SeenSet
from roamcast.node.util.fsm import State, Transitions, transition
from roamcast.node.wire.events import BufferedEvent, EventVersion, version_of

# events that went into a session and are remembered, so that a holder's copies are known for what they are
RECENT = 1024


class Phase(State):
    """Of one attachment, from ATTACH on; a device that went away stays where it was until it is back."""

    TELLING = auto()  # it tells its filters, until MOVE_IN
    FETCHING = auto()  # its former brokers are asked for what they hold
    EARLY = auto()  # served, while it still tells: what an earlier attachment had asked for has come
    SERVED = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.TELLING: {Phase.FETCHING, Phase.EARLY},
    Phase.FETCHING: {Phase.SERVED, Phase.TELLING},
    Phase.EARLY: {Phase.SERVED, Phase.TELLING},
    Phase.SERVED: {Phase.TELLING},
}


class Session:
    """One device at one broker. It is attached while `link` is set."""

    def __init__(
        self, endpoint: LocalNode, channels: ChannelManager, device: NodeId, epoch: Epoch, token: bytes
    ) -> None:
        self._env, config = endpoint.env, endpoint.config
        self._channels = channels
        self.device = device
        self.epoch = epoch
        self.token = token  # tells devices with the same id apart
        self.id: int = self._env.random.getrandbits(32) or 1
        self.hop = f"{DEVICE_PREFIX}{device}"
        self.turn = 0
        self.link_token = 0
        self.holders: tuple[tuple[NodeId, int, int], ...] = ()  # of the latest ATTACH, but for this broker itself
        self.paths: dict[NodeId, Route] = {}  # of these, towards the root of the tree, as the device heard last
        self.link: LinkId | None = None
        self.heard_at = self.attached_at = self.away_since = self._env.now()  # s
        self.alive_at = self.attached_at  # of its latest ALIVE or ATTACH
        self.resumed = False  # this attachment continues what was held here
        self.filters: dict[bytes, Filter] = {}
        self.filter_bytes = 0  # encoded
        self.phase = Phase.TELLING
        self.audit = Audit()
        self.told: set[bytes] = set()  # filters told since ATTACH
        dropped = partial(record_dropped, self._env, device)
        self.buffer = Buffer(config.client_buffer, config.client_age, dropped)
        self._serial = 0  # of the event sent last
        self._recent: SeenSet[EventVersion] = SeenSet(RECENT)

    def enter(self, phase: Phase) -> None:
        self.phase = transition(TRANSITIONS, self.phase, phase)

    @property
    def is_telling(self) -> bool:
        return self.phase in (Phase.TELLING, Phase.EARLY)

    @property
    def is_served(self) -> bool:
        return self.phase in (Phase.SERVED, Phase.EARLY)

    # ---- events -----------------------------------------------------------------------------------
    def deliver(self, event: wire.Event, published_at: float | None = None, late: bool = False) -> bool:
        """An event that the device wants; False if it went this way before, or is the device's own. `published_at`: when it was
        published (s) if it comes late; the device knows what it wanted then. `late`: later ones of its publisher may
        have gone before."""
        name = version_of(event)
        if name in self._recent or event.source == self.device:
            return False
        self._recent.put(name, None)
        self.buffer.expire(self._env.now())
        self.buffer.add(BufferedEvent(event, published_at), self._env.now(), late or published_at is not None)
        self.pump()
        return True

    def merge(self, earlier: list[Entry]) -> int:
        """Put what the holders had before all that came here; how many of those came here too."""
        for one in earlier[-RECENT:]:
            self._recent.put(one.version, None)
        return self.buffer.put_before(earlier, self._env.now())

    def pump(self) -> None:
        """Hand to the channel what it has room for."""
        if self.link is None or not self.is_served:
            return
        while (entry := self.buffer.next()) is not None and self.link is not None:
            self._serial += 1
            self._channels.send(
                [self.link], wire.HandOut(self._serial, entry.late, entry.held.to_message(self._env.now()))
            )
            self.buffer.sent(self._serial, self._channels.sent_position(self.link))

    def acknowledged(self) -> None:
        """The device has acknowledged something of the channel."""
        if self.link is not None:
            self.heard_at = self._env.now()
            self.buffer.acknowledged(self._channels.acknowledged_position(self.link))
            self.pump()
