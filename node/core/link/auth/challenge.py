"""Replay protection for networks with a group key (RFC 8967, section 4.3).

A valid MAC shows that a key holder sent a datagram, but not when. So a peer is *verified* only after it has returned a
fresh nonce. The reply's packet counter excludes all earlier datagrams, and a sliding window excludes repeats of later
ones. The RFC's index is our epoch. Epochs are random and unordered: the incarnation that replies is the
current one.

Verification expires, which limits how long an attacker can delay a datagram. To make renewal cheap, a node piggybacks
a broadcast challenge on a beacon, and its neighbors piggyback the replies on theirs. Handshakes beyond the airtime
budget (link/handshake_budget.py) or the rate limit also move to the beacons.

If a key holder forges a high counter, the victim's datagrams look stale until its verification times out. The next
handshake resets the window.
"""

import math
from collections import deque
from dataclasses import dataclass, field
from hashlib import blake2s

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.core.link.auth.keys import Key
from roamcast.node.core.link.handshake_budget import HandshakeBudget
from roamcast.node.types import Epoch, NodeId, Peer
from roamcast.node.util.containers import BoundedDict, SeenSet, update_window

# Each table holds this many entries, which is far more than a node has neighbors.
MAX_PEERS = 1024
# A datagram may be overtaken by fewer than this many later ones. This is IPsec's default (RFC 4303, section 3.4.3).
REPLAY_WINDOW = 64
# A reordered datagram counts as a replay after this many seconds, because a link's own reordering is much shorter.
MAX_REORDERING = 1.0
# A silence of this many times `hello_interval` ends a verification, so that withheld datagrams soon become useless.
IDLE_INTERVALS = 20
# A peer yields its id to the incarnation that it replaced only after this many beacon intervals of silence. Until then,
# both count as running.
CONFLICT_INTERVALS = 3

# Broadcast challenges are this many seconds apart, so that each verification is renewed halfway through its life.
BROADCAST_INTERVAL = 15.0
# A peer is challenged by unicast after this many seconds, because it must have missed the broadcast challenge.
RENEW_AFTER = 18.0
# A verification lasts this many seconds. A shorter life would limit an attacker's delays further, but cost airtime.
VERIFIED_LIFETIME = 30.0
# The three times above suit a beacon interval of this many seconds. They grow with a longer one, since beacons carry
# the renewals.
BASE_INTERVAL = 0.5
# They grow by this factor at most, so that delays stay limited.
MAX_SCALE = 10.0

# A nonce has this many bytes, which are too many to guess within its lifetime.
NONCE_BYTES = 8
# Retries carry the same nonce for this many seconds, so that a slow reply to an earlier try still counts.
NONCE_REUSE = 3.0
# A reply must arrive within this many seconds of its nonce's creation, which leaves time to answer the last retry.
NONCE_LIFETIME = 5.0
# Two challenges to one id at one address are at least this many seconds apart, which is far more than a round trip.
MIN_BACKOFF = 0.25
# The pause doubles up to this many seconds, so that a peer whose link recovers is still verified soon.
MAX_BACKOFF = 2.0
# While unicast challenges are rate-limited, broadcast ones are at least this many seconds apart, because every neighbor
# replies.
MIN_BROADCAST_INTERVAL = 1.0
# At most this many broadcast challenges can await replies at the same time.
MAX_BROADCASTS = math.ceil(NONCE_LIFETIME / MIN_BROADCAST_INTERVAL)

# This mask has one bit for each counter in the replay window.
_MASK = (1 << REPLAY_WINDOW) - 1
# These messages establish a peer's freshness, so they are handled even if the peer is not yet verified.
_HANDSHAKE = (wire.Challenge, wire.Reply)
# These messages are sent periodically anyway, so their datagrams can carry challenges and replies.
_BEACONS = (wire.Hello, wire.News, wire.Beat)
# A challenge and a reply each take this many bytes, because both hold one nonce.
_HANDSHAKE_BYTES = wire.encoded_size(wire.Reply(bytes(NONCE_BYTES)))

type Messages = tuple[wire.Message, ...]


@dataclass(slots=True)
class _PeerState:
    """The most recently verified incarnation of a node, and its replay window."""

    epoch: Epoch
    previous_epoch: Epoch | None
    source: bytes  # of the newest datagram
    counter: int  # of the newest datagram
    verified_at: float
    heard_at: float
    seen: int = _MASK  # bit i: `counter - i` was received or is too old
    checkpoint: tuple[int, float] = 0, -math.inf  # an earlier value of `counter`, and its time

    def accept(self, counter: int, source: bytes, now: float) -> bool:
        """Slide the window over a datagram. Return False, and change nothing, for a replay."""
        if counter <= self.counter - REPLAY_WINDOW:
            return False
        if counter <= self.counter and source != self.source:
            return False  # a late datagram from the peer's former address would redirect our unicasts there
        seen = self.seen if now - self.heard_at < MAX_REORDERING else _MASK
        window = update_window(self.counter, seen, counter, _MASK)
        if window is None:
            return False
        (self.counter, self.seen) = window
        self.source = source
        self.heard_at = now
        old_counter, checkpoint_at = self.checkpoint
        if now - checkpoint_at >= MAX_REORDERING:  # close old gaps, which renewals would otherwise keep open
            self.seen |= _MASK << min(self.counter - old_counter, REPLAY_WINDOW) & _MASK
            self.checkpoint = self.counter, now
        return True


@dataclass(slots=True)
class _UnicastChallenge:
    """The latest challenge to one id at one address."""

    nonce: bytes | None = None  # None once it has been answered
    created_at: float = -math.inf
    sent_at: float = -math.inf
    backoff: float = 0.0


@dataclass(slots=True)
class _BroadcastChallenge:
    """A challenge to all nodes in range."""

    nonce: bytes | None
    created_at: float
    answered: SeenSet[NodeId] = field(default_factory=lambda: SeenSet(MAX_PEERS))


def _nonce_generator(seed: bytes, key: Key) -> blake2s:
    """Key the nonces, because outsiders see other numbers of the node's random stream on the air."""
    return blake2s(seed, key=key.secret, digest_size=NONCE_BYTES, person=b"nonce")


class Challenges:
    """Filters datagrams after the MAC check. Sends only in response to a datagram, and sets no timers."""

    def __init__(self, endpoint: Radio, key: Key, budget: HandshakeBudget) -> None:
        self._endpoint = endpoint
        self._env = env = endpoint.env
        self._interval = endpoint.config.hello_interval
        self._scale = min(max(self._interval / BASE_INTERVAL, 1.0), MAX_SCALE)
        self._nonces = _nonce_generator(env.random.randbytes(16), key)
        self._peers: BoundedDict[NodeId, _PeerState] = BoundedDict(MAX_PEERS)
        self._unicasts: BoundedDict[tuple[NodeId, bytes], _UnicastChallenge] = BoundedDict(MAX_PEERS)
        self._broadcasts = deque([_BroadcastChallenge(None, env.now())], maxlen=MAX_BROADCASTS)  # latest first
        self._budget = budget
        self._first_beacon_by = env.now() + self._interval
        self._rate_limited = False  # a unicast challenge was suppressed since the last broadcast challenge
        self._deferred_replies: BoundedDict[Peer, wire.Reply] = BoundedDict(wire.MAX_BODY // _HANDSHAKE_BYTES)
        self._beacon: wire.Message | None = None  # our latest; roaming clients send none

    def rekey(self, key: Key) -> None:
        """Derive further nonces from this key, so that a holder of the old key cannot predict them."""
        self._nonces = _nonce_generator(self._new_nonce(), key)

    def piggyback(self, messages: Messages) -> Messages:
        """Return the challenge and as many replies as fit, to append to a broadcast that is a beacon."""
        if type(messages[0]) not in _BEACONS:
            return ()
        self._beacon = messages[0]
        extra: Messages = tuple(self._deferred_replies.values())
        self._deferred_replies.clear()
        interval = BROADCAST_INTERVAL * self._scale
        if self._rate_limited:
            interval = min(max(self._budget.broadcast_interval(_HANDSHAKE_BYTES), MIN_BROADCAST_INTERVAL), interval)
        if self._env.now() - self._broadcasts[0].created_at >= interval:
            nonce = self._new_nonce()
            self._broadcasts.appendleft(_BroadcastChallenge(nonce, self._env.now()))
            self._rate_limited = False
            extra = (wire.Challenge(nonce), *extra)
        if not extra:
            return ()
        free_bytes = max(wire.MAX_BODY - 1 - sum(map(wire.encoded_size, messages)), 0)
        return extra[: free_bytes // _HANDSHAKE_BYTES]

    def admit(self, datagram: wire.Datagram, source: bytes, is_unicast: bool = True) -> Messages | None:
        """Return the messages to handle from a datagram with a valid MAC, or count a drop and return None."""
        sender, counter, messages = datagram
        if sender == self._endpoint.local:
            self._endpoint.dropped("own")
            return None
        now = self._env.now()
        recent = self._recently_heard(sender)
        state = recent if recent and now - recent.verified_at <= VERIFIED_LIFETIME * self._scale else None
        if state is not None and not state.accept(counter, source, now):
            if type(messages[-1]) is not wire.Addressed:  # else a second copy is normal
                self._endpoint.dropped("stale")
            return None
        if type(messages[0]) in _BEACONS:
            self._budget.beacon_heard(sender.node)
        if (challenged_at := self._take_reply(datagram, source)) is not None:
            state = state or self._verify(sender, counter, source, challenged_at)
            if state is not None:
                state.verified_at = now
        # The sender of a unicast is waiting for this node, and a roaming client has no beacons to fall back on.
        urgent = is_unicast or (self._beacon is None and now > self._first_beacon_by)
        response = self._challenge(sender.node, source, state, urgent) + self._reply(datagram, state is not None)
        if response:
            self._endpoint.unicast(sender.node, *response)
        if state is None:
            self._endpoint.dropped("unverified_sender")
            return None
        if type(messages[0]) in _HANDSHAKE and recent is not None:
            return ()  # the beacon behind a reply may have been handled already
        return tuple(message for message in messages if type(message) not in _HANDSHAKE)

    def _recently_heard(self, sender: Peer) -> _PeerState | None:
        state = self._peers.get(sender.node)
        if state is None or state.epoch != sender.epoch:
            return None
        return state if self._env.now() - state.heard_at <= IDLE_INTERVALS * self._interval else None

    def _challenge(self, node: NodeId, source: bytes, state: _PeerState | None, urgent: bool) -> Messages:
        """Return a challenge if one is due. The backoff is per id, so replays of many epochs cost no more than one."""
        now = self._env.now()
        if state is not None and now - state.verified_at < RENEW_AFTER * self._scale:
            return ()
        pending = self._unicasts.get((node, source)) or _UnicastChallenge()
        waited = now - pending.sent_at
        if waited < pending.backoff:
            return ()
        affordable = urgent or self._budget.try_unicast()
        if not affordable or (state is None and not self._endpoint.limiter.allow("challenges")):
            self._rate_limited = True
            return ()
        backs_off = state is None and waited <= 2 * MAX_BACKOFF
        pending.backoff = min(2 * pending.backoff, MAX_BACKOFF) if backs_off else MIN_BACKOFF
        pending.sent_at = now
        if pending.nonce is None or now - pending.created_at > NONCE_REUSE:
            pending.nonce = self._new_nonce()
            pending.created_at = now
        self._unicasts.put((node, source), pending)
        return (wire.Challenge(pending.nonce),)

    def _reply(self, datagram: wire.Datagram, verified: bool) -> Messages:
        """Return the immediate reply to a challenge in the datagram, or defer the reply to our next beacon."""
        sender, _, messages = datagram
        reply = next((wire.Reply(message.nonce) for message in messages if type(message) is wire.Challenge), None)
        if reply is None:
            return ()
        if type(messages[0]) in _HANDSHAKE:
            immediate = verified or self._endpoint.limiter.allow("challenge_replies", sender.node)
        else:  # a broadcast challenge: unicast only if our next beacon would be too late
            immediate = verified and (self._beacon is None or self._interval >= NONCE_REUSE)
        if not immediate:
            self._deferred_replies.put(sender, reply)
            return ()
        if self._beacon is None or 2 * _HANDSHAKE_BYTES + wire.encoded_size(self._beacon) > wire.MAX_BODY:
            return (reply,)
        return reply, self._beacon  # the challenger had to drop that beacon

    def _take_reply(self, datagram: wire.Datagram, source: bytes) -> float | None:
        """Consume an outstanding nonce that the datagram returns. Return the nonce's creation time, or None."""
        nonces = [message.nonce for message in datagram.messages if type(message) is wire.Reply]
        if not nonces:
            return None
        node = datagram.sender.node
        oldest = self._env.now() - NONCE_LIFETIME
        unicast = self._unicasts.get((node, source))
        if unicast is not None and unicast.nonce in nonces and unicast.created_at >= oldest:
            unicast.nonce = None
            return unicast.created_at
        for broadcast in self._broadcasts:
            if broadcast.nonce in nonces and broadcast.created_at >= oldest and broadcast.answered.add_if_new(node):
                return broadcast.created_at
        return None

    def _verify(self, sender: Peer, counter: int, source: bytes, challenged_at: float) -> _PeerState | None:
        """Start a replay window for a peer that has replied. Return None if another running node has the same id."""
        now = self._env.now()
        known = self._peers.get(sender.node)
        if sender.node == self._endpoint.local.node:
            self._record_conflict(sender, self._endpoint.local.epoch)
            return None
        previous_epoch = None
        if known is not None and known.epoch == sender.epoch:
            previous_epoch = known.previous_epoch
            if known.heard_at >= challenged_at:  # a delayed reply must not reopen the window for later datagrams
                counter = max(counter, known.counter)
        elif known is not None:
            if known.previous_epoch == sender.epoch and now - known.heard_at < CONFLICT_INTERVALS * self._interval:
                self._record_conflict(sender, known.epoch)
                return None
            if challenged_at < known.verified_at:  # a withheld reply must not bring back an earlier incarnation
                return None
            previous_epoch = known.epoch
        state = _PeerState(sender.epoch, previous_epoch, source, counter, now, now)
        self._peers.put(sender.node, state)
        return state

    def _new_nonce(self) -> bytes:
        self._nonces.update(b"\0")
        return self._nonces.digest()

    def _record_conflict(self, peer: Peer, other_epoch: Epoch) -> None:
        if self._endpoint.limiter.should_log(("identity_conflict", peer.node)):
            self._env.record("identity_conflict", peer=peer.node, epochs=sorted((peer.epoch, other_epoch)))
