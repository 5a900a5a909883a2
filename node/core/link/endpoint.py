"""The datagram endpoint of a broker or client: identity, packet counter, encoding, authentication and statistics.

An endpoint sends and receives only while it is *running*. Each datagram that it encodes takes the next packet counter.
Counters never wrap: at MAX_DATAGRAMS, the incarnation falls silent.
"""

from collections.abc import Callable
from typing import Final

from roamcast.node import __version__, wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.core.link.airtime import broadcast_cost, unicast_cost
from roamcast.node.core.link.auth.challenge import Challenges
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.fallback import RateFallback
from roamcast.node.core.link.handshake_budget import HandshakeBudget
from roamcast.node.core.link.time_scale import ScaledEnvironment, scaled_config
from roamcast.node.core.link.traffic import Traffic
from roamcast.node.environment import Environment
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.schema.encryption import SALT_BYTES
from roamcast.node.types import Epoch, NodeId, Peer, SendFailure
from roamcast.node.wire.messages import Addressed

# The record `limit_reached` has this name when the packet counter is used up.
COUNTER_LIMIT: Final = "datagram_counter"
# One incarnation can send this many datagrams, since the packet counter has 32 bits. That lasts 500 days at 100
# datagrams per second.
MAX_DATAGRAMS: Final = 2**32 - 1
# These messages are acknowledged, or are the acknowledgements. Only their loss causes a timeout, so only they get a
# copy at the base rate (fallback.py).
ACKNOWLEDGED: Final = frozenset(
    {wire.Data, wire.ChannelFragment, wire.ChannelEventFragment, wire.Burst, wire.Ack, wire.Relay, wire.RelayAck}
)

type Decode = Callable[[bytes, bool], wire.Datagram]
type AcceptSender = Callable[[Peer, int, bytes], bool]  # (sender, packet counter, source address)


@mypyc_attr(allow_interpreted_subclasses=True)
class Endpoint(Radio):
    """Sends and receives the datagrams of one incarnation of a node, between `start` and `stop`."""

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode,
        keys: Keyring | None = None,
        is_established: Callable[[NodeId], bool] = lambda node: False,
        on_overheard_solicit: Callable[[], None] | None = None,
    ) -> None:
        """`keys` defaults to the key derived from `config.secret`. With keys, a node must never reuse an epoch.

        `is_established(node)` returns whether replies to that node are exempt from the rate limit. A client passes
        `on_overheard_solicit`, which is called instead of accepting another roaming client's SOLICIT.
        """
        if config.time_scale != 1:
            config, env = scaled_config(config), ScaledEnvironment(env, config.time_scale)
        self.keys = keys or Keyring.from_passphrase(config.secret)
        super().__init__(Peer(node, epoch), config, env, keyed=self.keys is not None)
        self._env = env
        self.traffic = Traffic(config, env)
        self.fallback = RateFallback(config, env)
        self.running = False
        self._on_overheard_solicit = on_overheard_solicit
        self._decode = decode
        self._cache = decode if isinstance(decode, wire.DecodeCache) else None  # in the simulator
        self._challenges = None if self.keys is None else Challenges(self, self.keys.sending_key, HandshakeBudget(self))
        self._is_established = is_established
        if config.encryption and self.keys is None:
            raise ValueError("encryption: found true without a group key")
        self._salt = env.random.randbytes(SALT_BYTES) if config.encryption else b""

    def start(self) -> None:
        self.running = True
        self.env.record("node_started", epoch=self.local.epoch, version=__version__)

    def stop(self) -> None:
        self.traffic.report()
        self.env.record("node_stopped", epoch=self.local.epoch)
        self.running = False

    def flush_records(self) -> None:
        """Record the pending traffic counts, for a run that ends without stopping the node."""
        if self.running:
            self.traffic.report()

    def rekey(self, keys: Keyring) -> None:
        """Switch to these keys, keeping neighbors and links. Raises ValueError if the node started without a key."""
        if self._challenges is None:
            raise ValueError("this node started without a key; start it again to give it one")
        self.keys = keys
        self._challenges.rekey(keys.sending_key)

    # ---- receiving ---------------------------------------------------------------------------
    def received(self, datagram: bytes, source: bytes, accept: AcceptSender) -> wire.Datagram | None:
        """Authenticate and decode a datagram. If it is invalid or `accept` rejects it, count a drop and return None."""
        if not self.running:
            return None
        plain = datagram
        try:
            if self.keys is not None:
                wire.verify(datagram, self.keys, source, self.local.node)
                if self._salt:
                    plain = wire.decrypt(datagram, self.keys)
            decoded = self._decode(plain, self.keyed) if self._cache is None else self._cache.decode(plain, self.keyed)
        except wire.Malformed as error:
            self.dropped(error.reason)
            return None
        sender = decoded.sender
        counter = decoded.counter
        messages = decoded.messages
        if self._on_overheard_solicit is not None and type(messages[0]) is wire.Solicit:
            # Roaming clients have no business with each other. Verifying the sender would cost a handshake per pair.
            self.traffic.received.count(messages, len(datagram))
            self._on_overheard_solicit()
            return None
        if self._challenges is not None:
            admitted = self._challenges.admit(decoded, source, wire.is_unicast(datagram))
            if admitted is None:
                return None
            decoded = wire.Datagram(sender, counter, admitted)
        if not accept(sender, counter, source):
            if type(messages[-1]) is not Addressed:  # the rate fallback sends such a datagram twice
                self.dropped("own" if sender.node == self.local.node else "stale")
            return None
        self.traffic.received.count(messages, len(datagram))
        if decoded.messages and type(marker := decoded.messages[-1]) is Addressed:
            if marker.recipient != self.local.node:
                self.fallback.overheard(len(datagram))
                return wire.Datagram(sender, counter, ())
            if marker.timed_out:
                self.fallback.asked(sender.node)
            return wire.Datagram(sender, counter, decoded.messages[:-1])
        return decoded

    def mac_error(self, datagram: bytes, source: bytes) -> str | None:
        """Return the drop reason if the datagram fails the MAC check, or else None. Changes no state."""
        if self.keys is not None and self.running:
            try:
                wire.verify(datagram, self.keys, source, self.local.node)
            except wire.Malformed as error:
                return error.reason
        return None

    def dropped(self, reason: str) -> None:
        """Count a dropped datagram or message."""
        self.traffic.dropped(reason)

    # ---- sending --------------------------------------------------------------------------
    def broadcast(self, *messages: wire.Message) -> None:
        """Send these messages in one datagram to all hosts in range."""
        if self.running and self._challenges is not None:
            messages += self._challenges.piggyback(messages)
        if datagram := self._encode(messages, None):
            self._env.broadcast(datagram)

    def unicast(self, destination: NodeId, *messages: wire.Message) -> None:
        """Send these messages in one datagram to one radio neighbor."""
        marker = self.fallback.marker(destination, messages) if type(messages[0]) in ACKNOWLEDGED else None
        if marker is not None:
            if datagram := self._encode((*messages, marker), None):
                self.traffic.sent.count((*messages, marker), len(datagram))
                self._env.broadcast(datagram)
                self._env.unicast(destination, datagram)  # the replay window discards the second copy
        elif datagram := self._encode(messages, destination):
            self._env.unicast(destination, datagram)

    def try_unicast_with_feedback(
        self, destination: NodeId, message: wire.Message, on_failure: Callable[[SendFailure], None]
    ) -> bool:
        if self._env.reports_failures and (datagram := self._encode((message,), destination)):
            self._env.unicast_with_feedback(destination, datagram, on_failure)
        return self._env.reports_failures

    def reply(self, destination: NodeId, message: wire.Message) -> bool:
        """Unicast a reply, rate-limited unless the recipient is an established peer. Return whether it was sent."""
        allowed = self._is_established(destination) or self.limiter.allow("unknown_sender_replies")
        if allowed:
            self.unicast(destination, message)
        return allowed

    def _encode(self, messages: tuple[wire.Message, ...], destination: NodeId | None) -> bytes | None:
        """Encode and count a datagram. Return None if it is too long, or if this node no longer sends."""
        if not self.running:
            return None
        if self.counter >= MAX_DATAGRAMS:
            self.limiter.limit_reached(COUNTER_LIMIT, MAX_DATAGRAMS)
            return None
        mac = None if self.keys is None else wire.MacContext(self.keys.sending_key, self._env.source(), destination)
        try:
            datagram = wire.encode(self.local, self.counter + 1, messages, mac, self._salt)
        except wire.TooLong:  # a neighbor's message can grow when it is forwarded
            self.dropped("oversize")
            return None
        self.counter += 1
        if destination is None:
            self.broadcast_time += broadcast_cost(len(datagram), self.config.base_rate)
        else:
            self.unicast_time += unicast_cost(len(datagram), self.config.base_rate, self.config.data_rate)
        self.traffic.sent.count(messages, len(datagram))
        if self._cache is not None:
            self._cache.add(datagram, self.local, self.counter, messages)
        return datagram
