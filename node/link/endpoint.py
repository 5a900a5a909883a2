"""What lies beneath a broker and a device alike: one life of one node on the air.

Its identity, the counter of its datagrams and its limit, encoding and decoding, the group keys, and what is
counted as traffic.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node import __version__, wire
from roamcast.node.auth.challenge import Challenges
from roamcast.node.auth.keys import Keyring
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Environment
from roamcast.node.link.traffic import Traffic
from roamcast.node.types import Epoch, NodeId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue

COUNTER_LIMIT = "datagram_counter"  # name of the limit in `limit_reached`
MAC_ERRORS = wire.REASONS  # what `mac_error` may return
MAX_DATAGRAMS = 2**32 - 1  # that a life may send: the header's counter; 500 days at a hundred a second

Decode = Callable[[bytes, bool], wire.Datagram]
Heard = Callable[[Peer, int, bytes], bool]


class Endpoint:
    """Sends while it is `running`; who is silent for another reason says so in the records."""

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode,
        keys: Keyring | None = None,
        is_established: Callable[[NodeId], bool] = lambda node: False,
    ) -> None:
        """`keys`: by default the key of the configuration's `secret`, if it has one. With keys, the world must never
        give two lives of a node the same epoch. `is_established(node)`: whether that node is a partner, such as a two-way
        neighbor."""
        self.local = Peer(node, epoch)
        self.config = config
        self.env = env
        self.limiter = RateLimiter(env)
        self.work = WorkQueue(env, self.limiter)
        self.traffic = Traffic(config, env)
        self.counter = 0  # of the datagrams sent in this life
        self.running = False
        self._decode = decode  # a world of many nodes brings one that remembers
        self._keys = keys or Keyring.from_passphrase(config.secret)
        self.keyed = self._keys is not None
        self._challenges = None if self._keys is None else Challenges(self, self._keys.sending_key)
        self._is_established = is_established

    @property
    def keys(self) -> Keyring | None:
        return self._keys

    def start(self) -> None:
        """Begin this life."""
        self.running = True
        self.env.record("node_started", epoch=self.local.epoch, version=__version__)

    def stop(self) -> None:
        self.traffic.report()
        self.env.record("node_stopped", epoch=self.local.epoch)
        self.running = False

    def flush_records(self) -> None:
        """The world ends here, in the midst of this life: record what was counted since the last record."""
        if self.running:
            self.traffic.report()

    def rekey(self, keys: Keyring) -> None:
        """Use these keys from now on; neighbors and links stay. ValueError for a life that began without a key."""
        if self._challenges is None:
            raise ValueError("this node started without a key; start it again to give it one")
        self._keys = keys
        self._challenges.rekey(keys.sending_key)

    # ---- what comes ---------------------------------------------------------------------------
    def received(self, datagram: bytes, source: bytes, heard: Heard) -> wire.Datagram | None:
        """What the radio heard; None for what is nothing to this node, which is counted and changes nothing else.
        `heard(sender, counter, source)` says whether the datagram is new, and its sender's."""
        if not self.running:
            return None
        try:
            if self._keys is not None:
                wire.verify(datagram, self._keys, source, self.local.node)
            opened = self._decode(datagram, self.keyed)
        except wire.Malformed as error:
            self.dropped(error.reason)
            return None
        sender, counter, messages = opened
        if self._challenges is not None:
            admitted = self._challenges.admit(opened, source)
            if admitted is None:
                return None
            opened = wire.Datagram(sender, counter, admitted)
        if not heard(sender, counter, source):
            self.dropped("own" if sender.node == self.local.node else "stale")
            return None
        self.traffic.received(messages, len(datagram))
        return opened

    def mac_error(self, datagram: bytes, source: bytes) -> str | None:
        """Return the drop reason if the datagram fails the MAC check, or else None. Changes no state."""
        if self._keys is not None and self.running:
            try:
                wire.verify(datagram, self._keys, source, self.local.node)
            except wire.Malformed as error:
                return error.reason
        return None

    def dropped(self, reason: str) -> None:
        """Count something received that was turned away."""
        self.traffic.dropped(reason)

    # ---- what goes out --------------------------------------------------------------------------
    def broadcast(self, *messages: wire.Message) -> None:
        """One datagram with these messages to all in radio range."""
        if self.running and self._challenges is not None:
            messages += self._challenges.piggyback(messages)
        if datagram := self._datagram(messages, None):
            self.env.broadcast(datagram)

    def unicast(self, to: NodeId, *messages: wire.Message) -> None:
        """Send these messages in one datagram to one radio neighbor."""
        if datagram := self._datagram(messages, to):
            self.env.unicast(to, datagram)

    def reply(self, to: NodeId, message: wire.Message) -> bool:
        """Unicast a reply, rate-limited unless the recipient is an established peer. Return whether it was sent."""
        allowed = self._is_established(to) or self.limiter.allow("unknown_sender_replies")
        if allowed:
            self.unicast(to, message)
        return allowed

    def _datagram(self, messages: tuple[wire.Message, ...], to: NodeId | None) -> bytes | None:
        """Encode and count a datagram. Return None if it is too long, or if this node no longer sends."""
        if not self.running:
            return None
        if self.counter >= MAX_DATAGRAMS:
            self.limiter.limit_reached(COUNTER_LIMIT, MAX_DATAGRAMS)
            return None
        seal = None if self._keys is None else wire.MacContext(self._keys.sending_key, self.env.source(), to)
        try:
            datagram = wire.encode(self.local, self.counter + 1, messages, seal)
        except wire.TooLong:  # a neighbor's message can grow when it is forwarded
            self.dropped("oversize")
            return None
        self.counter += 1
        self.traffic.sent(messages, len(datagram))
        return datagram
