"""With a group key: which lives have proved that they are here now, and which of their datagrams are new.

RFC 8967, section 4.3. A right tag shows that a member sent the datagram, but not when. So a node believes nothing of a
life until that life has returned a fresh nonce. The reply's counter then shuts out all earlier datagrams, and a window
shuts out repeats of later ones. A node that restarts or forgets simply asks again.

The RFC's index is our epoch, which a real host draws at random when it has a key. Epochs then have no order: the life
that answers is the current one.

A stranger can record what a node did not hear and play it there later, from the sender's address. A proof therefore
ends after QUIET beacon intervals of silence, and after LASTS seconds in any case.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from hashlib import blake2s

from node import wire
from node.bucket import Bucket
from node.ids import Epoch, NodeId, Peer
from node.keyring import Key
from node.memory import Memory
from node.seams import Radio
from node.window import slid

REMEMBERED = 1024  # entries of each table
WINDOW = 64  # counters behind the newest that are still told apart
QUIET = 20  # beacon intervals; longer than a neighbor or a device may be silent
RENEWED, LASTS = 240.0, 300.0  # s after a proof: it is asked for again; it ends
STANDS = 3  # beacon intervals of silence before a life gives way to the twin that it replaced

NONCE_BYTES = 8
NONCE_ASKED, NONCE_LASTS = 3.0, 5.0  # s for which one nonce is sent; for which it may come back
PAUSE_FIRST, PAUSE_LAST = 0.25, 2.0  # s between two challenges to one id at one source; it doubles
REPLY_PAUSE = 0.1  # s between two replies to one life
RATE = 100  # challenges at once and per second, to all together; replies likewise
RECORD_PAUSE = 60.0  # s between two records of one conflict or limit

_MASK = (1 << WINDOW) - 1
_HANDSHAKE = (wire.Challenge, wire.Reply)
_BEACONS = (wire.Hello, wire.News, wire.Beat)
_BODY = wire.MAX_DATAGRAM - wire.overhead(tagged=True)

Messages = tuple[wire.Message, ...]


@dataclass(slots=True)
class _Life:
    """The life of an id that answered last."""

    epoch: Epoch
    replaced: Epoch | None  # the life that answered before it
    source: bytes  # of its newest datagram
    counter: int  # likewise
    proved_at: float
    heard_at: float
    seen: int = _MASK  # bit i: `counter - i` has come, or is older than the proof

    def accepts(self, counter: int, source: bytes) -> bool:
        """Slide the window. A late datagram from an address that the life has left would lead answers there."""
        if counter > self.counter:
            self.source = source
        elif counter <= self.counter - WINDOW or source != self.source:
            return False
        window = slid(self.counter, self.seen, counter, _MASK)
        if window is not None:
            self.counter, self.seen = window
        return window is not None


@dataclass(slots=True)
class _Question:
    """The challenges to one id at one source."""

    nonce: bytes | None = None  # None once it has come back
    drawn_at: float = -math.inf
    asked_at: float = -math.inf
    pause: float = 0.0


class Challenges:
    """Stands between the tag and the rest of the node. It sends only in answer to a datagram, and sets no timer."""

    def __init__(self, station: Radio, key: Key) -> None:
        """`key` hides the nonces from strangers, who see other numbers of the node's random stream on the air."""
        self._station = station
        self._env = env = station.env
        self._interval = station.config.hello_interval
        self._nonces = blake2s(env.random.randbytes(16), key=key.secret, digest_size=NONCE_BYTES, person=b"nonce")
        self._lives: Memory[NodeId, _Life] = Memory(REMEMBERED)
        self._questions: Memory[tuple[NodeId, bytes], _Question] = Memory(REMEMBERED)
        self._answered: Memory[Peer, tuple[int, float]] = Memory(REMEMBERED)  # the challenge's counter, and when
        self._recorded: Memory[NodeId | str, float] = Memory(REMEMBERED)
        self._rates = {what: Bucket(RATE, RATE, env.now()) for what in ("challenges", "replies")}
        self._beacon: wire.Message | None = None

    def broadcasting(self, messages: Messages) -> None:
        """Note our latest beacon. A reply repeats it, because the challenger had to drop it."""
        if type(messages[0]) in _BEACONS:
            self._beacon = messages[0]

    def admit(self, datagram: wire.Datagram, source: bytes) -> Messages | None:
        """The messages to handle of a datagram with a right tag; None if it is dropped, which is counted."""
        sender, counter, messages = datagram
        if sender == self._station.me:
            self._station.dropped("own")
            return None
        now, life = self._env.now(), self._lives.get(sender.node)
        if life is not None and (life.epoch != sender.epoch or now - life.heard_at > QUIET * self._interval):
            life = None
        if life is None or now - life.proved_at > LASTS:
            return self._handshake(datagram, source, None, unheard=life is None)
        if not life.accepts(counter, source):
            self._station.dropped("stale")
            return None
        life.heard_at = now
        if type(messages[0]) not in _HANDSHAKE and now - life.proved_at < RENEWED:
            return messages
        return self._handshake(datagram, source, life, unheard=False)

    def _handshake(self, datagram: wire.Datagram, source: bytes, life: _Life | None, unheard: bool) -> Messages | None:
        """Take a reply, answer a challenge and ask for a proof, as far as each is due. `life`: the sender's, if its
        proof holds. `unheard`: the beacon in a reply cannot have come before."""
        sender, counter, messages = datagram
        now = self._env.now()
        nonces = {type(one): one.nonce for one in messages if isinstance(one, _HANDSHAKE)}
        if wire.Reply in nonces and self._came_back(sender.node, source, nonces[wire.Reply]):
            life = life or self._begin(sender, counter, source)
            if life is not None:
                life.proved_at = now
        out: list[wire.Message] = []
        if (life is None or now - life.proved_at >= RENEWED) and (nonce := self._nonce(sender.node, source)):
            out.append(wire.Challenge(nonce))
        if wire.Challenge in nonces and self._may_reply(sender, counter):
            out.append(wire.Reply(nonces[wire.Challenge]))
            if self._beacon is not None and sum(map(wire.encoded_size, (*out, self._beacon))) <= _BODY:
                out.append(self._beacon)
        if out:
            self._station.unicast(sender.node, *out)
        if life is None:
            self._station.dropped("unproven")
            return None
        if nonces and not unheard:
            return ()
        return tuple(one for one in messages if not isinstance(one, _HANDSHAKE))

    def _came_back(self, node: NodeId, source: bytes, nonce: bytes) -> bool:
        """Whether this is the nonce that we sent there a moment ago. It counts once."""
        question = self._questions.get((node, source))
        if question is None or question.nonce != nonce or self._env.now() - question.drawn_at > NONCE_LASTS:
            return False
        question.nonce = None
        return True

    def _begin(self, sender: Peer, counter: int, source: bytes) -> _Life | None:
        """A life has answered. None if another running node has its id: this one, or one that we hear."""
        now, me, standing = self._env.now(), self._station.me, self._lives.get(sender.node)
        if sender.node == me.node:
            self._conflict(sender, me.epoch)
            return None
        replaced = None
        if standing is not None:
            if standing.replaced == sender.epoch and now - standing.heard_at < STANDS * self._interval:
                self._conflict(sender, standing.epoch)
                return None
            replaced = standing.replaced if standing.epoch == sender.epoch else standing.epoch
            if standing.epoch == sender.epoch:  # a stranger may have held the reply back while later datagrams came
                counter = max(counter, standing.counter)
        life = _Life(sender.epoch, replaced, source, counter, now, now)
        self._lives.remember(sender.node, life)
        return life

    def _nonce(self, node: NodeId, source: bytes) -> bytes | None:
        """The nonce to challenge with; None if it is too soon. The pause is not per life, so that replays of many
        past lives cost no more than one, and their challenge reaches the current life, too."""
        now = self._env.now()
        question = self._questions.get((node, source)) or _Question()
        waited = now - question.asked_at
        if waited < question.pause or not self._within_rate("challenges"):
            return None
        question.pause = PAUSE_FIRST if waited > 2 * PAUSE_LAST else min(2 * question.pause, PAUSE_LAST)
        question.asked_at = now
        if question.nonce is None or now - question.drawn_at > NONCE_ASKED:
            self._nonces.update(b"\0")
            question.nonce, question.drawn_at = self._nonces.digest(), now
        self._questions.remember((node, source), question)
        return question.nonce

    def _may_reply(self, sender: Peer, counter: int) -> bool:
        """A challenge is answered once, so that replaying it cannot use up the replies of its sender."""
        now = self._env.now()
        latest, at = self._answered.get(sender, (-1, -math.inf))
        if counter <= latest or now - at < REPLY_PAUSE or not self._within_rate("replies"):
            return False
        self._answered.remember(sender, (counter, now))
        return True

    def _within_rate(self, what: str) -> bool:
        if self._rates[what].take(1, self._env.now()):
            return True
        if self._is_news(what):
            self._env.record("refused", what=f"{what} a second", limit=RATE)
        return False

    def _conflict(self, twin: Peer, epoch: Epoch) -> None:
        if self._is_news(twin.node):
            self._env.record("identity_conflict", other=twin.node, epochs=sorted((twin.epoch, epoch)))

    def _is_news(self, about: NodeId | str) -> bool:
        now = self._env.now()
        if now - self._recorded.get(about, -math.inf) < RECORD_PAUSE:
            return False
        self._recorded.remember(about, now)
        return True
