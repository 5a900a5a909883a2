"""With a group key: which lives have proved that they are here now, and which of their datagrams are new.

RFC 8967, section 4.3. A right tag shows that a member sent the datagram, but not when. So a node believes nothing of a
life until that life has returned a fresh nonce. The reply's counter then shuts out all earlier datagrams, and a window
shuts out repeats of later ones. A node that restarts or forgets simply asks again.

The RFC's index is our epoch, which a real host draws at random when it has a key. Epochs then have no order: the life
that answers is the current one.

A stranger can record what a node did not hear and play it there later, from the sender's address. A proof therefore
ends after QUIET beacon intervals of silence, and after LASTS seconds in any case. Renewing it so often must be cheap,
so a node *calls*: one challenge to all rides on its beacon, and the replies ride on theirs.

A member can send a high counter in another's name, and so make that life's own datagrams look old. Such a datagram is
therefore challenged, too, and the reply moves the window back. For a while, the counter then leaps only with a reply.

Recordings of many senders use up the rate of challenges. The node then calls in a broadcast of its own, which costs the
same however many seem to be there, and which only those answer who are. Replies beyond their rate wait
for the next beacon. If there are too many, lots decide, so that no timing of recordings pushes out a true one.

All in range hear the same recordings, and their answers share the air. So in a crowd, a node keeps to its share of the
rates, and once it has reached one, of the places on its beacon. Calls that keep coming wait for the beacon, too.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from hashlib import blake2s

from roamcast.node import wire
from roamcast.node.bucket import Bucket
from roamcast.node.ids import Epoch, NodeId, Peer
from roamcast.node.keyring import Key
from roamcast.node.memory import Memory, Once
from roamcast.node.seams import Radio
from roamcast.node.window import slid

REMEMBERED = 1024  # entries of each table; more than a node has partners
WINDOW = 64  # counters behind the newest that are still told apart
OVERTAKEN = 1.0  # s after which the window closes its gaps; the relay remembers a message over four times as long
QUIET = 20  # beacon intervals; longer than a neighbor or a device may be silent
CALLED = 15.0  # s between two calls on beacons
RENEWED, LASTS = 18.0, 30.0  # s after a proof: no call has renewed it, so we ask its sender alone; it ends
PACED, SLOWEST = 0.5, 10.0  # these three grow with a beacon interval above PACED s, up to SLOWEST times
STANDS = 3  # beacon intervals of silence before a life gives way to the twin that it replaced

NONCE_BYTES = 8
NONCE_ASKED, NONCE_LASTS = 3.0, 5.0  # s for which one nonce is sent; for which it may come back
PAUSE_FIRST, PAUSE_LAST = 0.25, 2.0  # s between two challenges to one id at one source; it doubles
REPLY_PAUSE = 0.1  # s between two replies to one life; on average, once it is proven
SPARED = 3.0  # s between two challenges, or two replies, to one partner beyond the rate
CALL_PAUSE = 1.0  # s between two calls that stand in for refused challenges
# Challenges at once and per second, to all proven lives and to all others; replies likewise. A unicast to a recorded
# sender is never acknowledged, so the radio repeats it, and many of them would block our own queue.
RATES = {True: (100, 100), False: (32, 8)}
CROWD = 4  # more lives than this share the rates for unproven senders
LIMITED = 10.0  # s for which such a rate counts as reached
OF_A_DEVICE = 8.0  # a device then divides them by this at least, because it cannot count the other devices
FEWEST_OWED = 16  # places for replies on a beacon, in any crowd
RECORD_PAUSE = 60.0  # s between two records of one conflict or limit

_MASK = (1 << WINDOW) - 1
_RATED = ("challenges", "replies")
_HANDSHAKE = (wire.Challenge, wire.Reply)
_BEACONS = (wire.Hello, wire.News, wire.Beat)
_BODY = wire.MAX_DATAGRAM - wire.overhead(tagged=True)
_RIDER_BYTES = wire.encoded_size(wire.Reply(bytes(NONCE_BYTES)))  # a challenge has as many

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
    # A stranger can hold challenges back, and play them just before a true one. But no more than the window holds.
    replies: Bucket = field(default_factory=lambda: Bucket(WINDOW, 1 / REPLY_PAUSE, -math.inf))
    seen: int = _MASK  # bit i: `counter - i` has come, or is older than the proof
    mark: tuple[int, float] = 0, -math.inf  # its counter a while ago, and when
    wary_until: float = -math.inf  # a member has forged its counter
    called: tuple[wire.Reply, float] | None = None  # the reply to its latest call of its own, and when that came
    answered_at: float = -math.inf  # when such a call last had its reply at once
    spared_at: dict[str, float] = field(default_factory=dict)  # of _RATED -> when it last had one beyond the rate

    def leaps(self, counter: int, source: bytes) -> bool:
        """Whether the window cannot hold both this datagram and the newest."""
        return abs(counter - self.counter) >= WINDOW or source != self.source

    def is_new(self, counter: int, source: bytes, now: float) -> bool:
        """A late datagram from an address that the life has left is not: it would lead answers there."""
        behind = self.counter - counter
        return behind < 0 or behind < WINDOW and source == self.source and not self._closed(now) >> behind & 1

    def _closed(self, now: float) -> int:
        """`seen`; a silence closes all gaps, however rare the beacons are."""
        return self.seen if now - self.heard_at < OVERTAKEN else _MASK

    def accept(self, counter: int, source: bytes, now: float) -> None:
        """Slide the window over a datagram that is new. What was overtaken long ago no longer is: it has been
        repeated, and a stranger could keep it until the repetition is forgotten."""
        window = slid(self.counter, self._closed(now), counter, _MASK)
        assert window is not None
        (self.counter, self.seen), self.source, self.heard_at = window, source, now
        if now - self.mark[1] >= OVERTAKEN:
            self.seen |= _MASK << min(max(self.counter - self.mark[0], 0), WINDOW) & _MASK
            self.mark = self.counter, now


@dataclass(slots=True)
class _Question:
    """The challenges to one id at one source."""

    nonce: bytes | None = None  # None once it has come back
    drawn_at: float = -math.inf
    asked_at: float = -math.inf
    pause: float = 0.0


@dataclass(slots=True)
class _Call:
    """The latest challenge to all in range."""

    nonce: bytes | None
    made_at: float
    answered: Once[NodeId] = field(default_factory=lambda: Once(REMEMBERED))


def _nonces(seed: bytes, key: Key) -> blake2s:
    return blake2s(seed, key=key.secret, digest_size=NONCE_BYTES, person=b"nonce")


class Challenges:
    """Stands between the tag and the rest of the node. It sends only in answer to a datagram, and sets no timer."""

    def __init__(
        self, station: Radio, key: Key, copy: Callable[[NodeId, bool], object], relies_on: Callable[[NodeId], bool]
    ) -> None:
        """`key` hides the nonces from strangers, who see other numbers of the node's random stream on the air.
        `copy`: see `Copies.once`. `relies_on(node)`: whether no crowd may push out that node's proof."""
        self._station = station
        self._copy = copy
        self._relies_on = relies_on
        self._env = env = station.env
        self._interval = station.config.hello_interval
        self._pace = min(max(self._interval / PACED, 1.0), SLOWEST)
        self._nonces = _nonces(env.random.randbytes(16), key)
        self._lives: Memory[NodeId, _Life] = Memory(REMEMBERED)
        self._questions: Memory[tuple[NodeId, bytes], _Question] = Memory(REMEMBERED)
        self._answered: Memory[Peer, tuple[int, float]] = Memory(REMEMBERED)  # unproven challenges: counter, and when
        self._recorded: Memory[NodeId | str, float] = Memory(REMEMBERED)
        self._rates = {(what, proven): Bucket(*RATES[proven], env.now()) for what in _RATED for proven in RATES}
        self._call = _Call(None, env.now())
        self._owed: Memory[Peer, wire.Reply] = Memory(_BODY // _RIDER_BYTES)  # replies that wait for our next beacon
        self._crowded_out = 0  # replies since the latest beacon that found no free place
        self._beacon: wire.Message | None = None
        self._limited_until = -math.inf  # a rate for unproven senders was reached
        self._crowd, self._counted_at = 1.0, -math.inf

    def rekey(self, key: Key) -> None:
        """Hide further nonces under this key. Whoever had the old one can work out all nonces under it. He could have
        them answered in advance, and replay the answers after he is shut out."""
        self._nonces = _nonces(self._draw(), key)

    def riders(self, messages: Messages) -> Messages:
        """What to add to a broadcast. A beacon carries the call and the replies to those of others, as far as they fit.
        It is noted, too: a reply to a single challenger repeats it, because the challenger had to drop it."""
        if type(messages[0]) not in _BEACONS:
            return ()
        self._beacon = messages[0]
        due = self._env.now() - self._call.made_at >= CALLED * self._pace
        riders = (*([self._new_call()] if due else []), *self._owed.values())
        self._owed.clear()
        self._crowded_out = 0
        sharers = self.crowds() if self._env.now() < self._limited_until else 1.0
        self._owed.most = max(int(_BODY // _RIDER_BYTES / sharers), FEWEST_OWED)
        return riders and riders[: max(_BODY - 1 - sum(map(wire.encoded_size, messages)), 0) // _RIDER_BYTES]

    def unicast_riders(self, to: NodeId, messages: Messages) -> Messages:
        """What to add to a unicast. A device has no beacon for the replies that it leaves out, so a broker may lack
        its proof. Its ATTACH therefore answers that broker's latest call."""
        life = self._lives.get(to) if type(messages[0]) is wire.Attach else None
        if life is None or life.called is None or self._env.now() - life.called[1] > NONCE_LASTS:
            return ()
        return (life.called[0],)

    def must_read(self, datagram: bytes, sender: Peer, counter: int, first: int | None, source: bytes) -> bool:
        """Whether the messages of a datagram matter, if the first has this code. Decoding takes far longer than
        checking a tag, and a stranger can play the costliest datagram again and again. Of a datagram that is not new,
        only two things matter: an unanswered challenge, which comes first, and a reply that is awaited."""
        if sender == self._station.me:
            return False
        life = self._heard_lately(sender)
        if life is not None and self._is_proven(life) and not self._is_disputed(life, counter, source):
            return life.is_new(counter, source, self._env.now())
        if first is None or first == wire.Challenge.code and self._is_unanswered(sender, counter):
            return True
        question = self._questions.get((sender.node, source))
        nonces = self._call.nonce, question and question.nonce
        return any(nonce and nonce in datagram and self._awaits(sender.node, source, nonce) for nonce in nonces)

    def only_counts(self, datagram: wire.Datagram, source: bytes, flags: int) -> str | None:
        """The reason to drop a datagram that has no other effect. It must change nothing: a journal leaves these
        datagrams out, so its replay never asks."""
        sender, counter, messages = datagram
        if sender == self._station.me:
            return "own"
        life = self._heard_lately(sender)
        if life is not None and not self._is_proven(life):
            life = None
        if life is not None and not self._is_disputed(life, counter, source):
            new = life.is_new(counter, source, self._env.now())
            return None if new else "copy" if flags & wire.COPY else "stale"
        proves = any(type(one) is wire.Reply and self._awaits(sender.node, source, one.nonce) for one in messages)
        asks = any(type(one) is wire.Challenge for one in messages) and type(messages[0]) in _HANDSHAKE
        asks = asks and (life is None or counter <= life.counter)
        if proves or asks and self._is_unanswered(sender, counter) or self._would_ask(sender.node, source):
            return None
        return "unproven" if life is None else "stale"

    def admit(self, datagram: wire.Datagram, source: bytes, flags: int = wire.ADDRESSED) -> Messages | None:
        """The messages to handle of a datagram with a right tag; None if it is dropped, which is counted."""
        if reason := self.only_counts(datagram, source, flags):
            self._station.dropped(reason)
            return None
        sender, counter, messages = datagram
        now, life = self._env.now(), self._heard_lately(sender)
        if life is None or not self._is_proven(life):
            return self._handshake(datagram, source, flags, None, unheard=life is None)
        if self._is_disputed(life, counter, source):
            return self._disputed(datagram, source, flags, life)
        life.accept(counter, source, now)
        plain = type(messages[0]) not in _HANDSHAKE and type(messages[-1]) not in _HANDSHAKE
        if plain and now - life.proved_at < RENEWED * self._pace:
            return messages
        return self._handshake(datagram, source, flags, life, unheard=False)

    def _is_disputed(self, life: _Life, counter: int, source: bytes) -> bool:
        now = self._env.now()
        if life.is_new(counter, source, now):
            return now < life.wary_until and life.leaps(counter, source)
        return life.leaps(counter, source) or now - life.heard_at > STANDS * self._interval  # no mere repeat

    def _disputed(self, datagram: wire.Datagram, source: bytes, flags: int, life: _Life) -> Messages | None:
        """A datagram of a proven life that does not fit its window. It may be a replay or a member's forgery, or the
        window may have followed one. Only a reply can tell."""
        sender, counter, _ = datagram
        now, back = self._env.now(), counter <= life.counter
        drawn_at = self._proof(datagram, source)
        # a reply that a stranger has held back must not reopen the window for what came meanwhile
        if drawn_at is not None and not (back and life.heard_at >= drawn_at):
            if back:
                life.wary_until = now + LASTS * self._pace
                self._conflict(sender, sender.epoch)
            self._questions.pop((sender.node, source), None)  # its pause must not delay the next dispute
            life.counter, life.seen, life.source, life.heard_at, life.proved_at = counter, _MASK, source, now, now
            return self._handshake(datagram, source, flags, life, unheard=True)
        if drawn_at is not None:  # it has used up the nonce, so the next challenge would not ask for a copy
            life.proved_at = now
        out = self._answer(datagram, flags, False) if back else []  # it may be disputing our counter, too
        if out and flags & (wire.COPY | wire.ASKING):
            self._with_copy(sender.node, "replies", False)
        if nonce := self._nonce(sender.node, source, False):
            out.insert(0, wire.Challenge(nonce))
        if out:
            self._station.handshake(sender.node, *out)
        self._station.dropped("stale")
        return None

    def _proof(self, datagram: wire.Datagram, source: bytes) -> float | None:
        """When the nonce was drawn that this datagram returns; None if it returns none."""
        node = datagram.sender.node
        for one in datagram.messages:
            if type(one) is wire.Reply and self._came_back(node, source, one.nonce):
                return self._call.made_at if one.nonce == self._call.nonce else self._questions[node, source].drawn_at
        return None

    def _heard_lately(self, sender: Peer) -> _Life | None:
        life = self._lives.get(sender.node)
        if life is None or life.epoch != sender.epoch or self._env.now() - life.heard_at > QUIET * self._interval:
            return None
        return life

    def _is_proven(self, life: _Life) -> bool:
        return self._env.now() - life.proved_at <= LASTS * self._pace

    def _handshake(
        self, datagram: wire.Datagram, source: bytes, flags: int, life: _Life | None, unheard: bool
    ) -> Messages | None:
        """Take a reply, answer a challenge and ask for a proof, as far as each is due. `life`: the sender's, if its
        proof holds. `unheard`: the beacon in a reply cannot have come before."""
        sender, counter, messages = datagram
        now = self._env.now()
        if (drawn_at := self._proof(datagram, source)) is not None:
            life = life or self._begin(sender, counter, source, drawn_at)
            if life is not None:
                life.proved_at = now
        proven, out = life is not None, self._answer(datagram, flags, life is not None)
        if out and (flags & (wire.COPY | wire.ASKING) or self._is_call_to_meet(datagram, flags, proven)):
            self._with_copy(sender.node, "replies", proven)
        due = life is None or now - life.proved_at >= RENEWED * self._pace
        if due and (nonce := self._nonce(sender.node, source, proven)):
            out.insert(0, wire.Challenge(nonce))
        if out:
            self._station.handshake(sender.node, *out)
        if not proven:
            self._station.dropped("unproven")
            return None
        if type(messages[0]) in _HANDSHAKE and not unheard:
            return ()
        return tuple(one for one in messages if not isinstance(one, _HANDSHAKE))

    def _is_call_to_meet(self, datagram: wire.Datagram, flags: int, proven: bool) -> bool:
        """Whether a challenge is a call of its own, from one that may lack our proof; only a partner is known to have
        it. A call cannot ask for copies, so a stranger who forces calls could divert every reply that has none."""
        call = not flags & wire.ADDRESSED and type(datagram.messages[0]) in _HANDSHAKE
        return call and not (proven and self._relies_on(datagram.sender.node))

    def _answer(self, datagram: wire.Datagram, flags: int, proven: bool) -> list[wire.Message]:
        """What to send at once for the challenge in a datagram, if it has one."""
        sender, counter, messages = datagram
        reply = next((wire.Reply(one.nonce) for one in messages if type(one) is wire.Challenge), None)
        riding = reply is not None and type(messages[0]) not in _HANDSHAKE
        if reply is None or riding and not proven:  # or every recorded beacon with a call would cost a reply
            return []
        call = proven and not riding and not flags & wire.ADDRESSED
        if call:
            self._lives[sender.node].called = reply, self._env.now()
        again = call and self._calls_again(sender)
        if again or riding and self._beacon is not None and self._interval < NONCE_ASKED:
            self._owe(sender, reply)
            return []
        if not self._may_answer(sender, counter, proven):
            return []
        if not self._within_rate("replies", proven) and not (proven and self._is_spared("replies", sender.node)):
            disputed = not proven and (life := self._heard_lately(sender)) is not None and self._is_proven(life)
            if not disputed or sender not in self._owed:  # a recording must not replace a true one
                self._owe(sender, reply)
            return []
        if call:
            self._lives[sender.node].answered_at = self._env.now()
        if self._beacon is None or 2 * _RIDER_BYTES + wire.encoded_size(self._beacon) > _BODY:
            return [reply]
        return [reply, self._beacon]

    def _is_spared(self, what: str, node: NodeId) -> bool:
        """Whether a partner gets a challenge or a reply beyond the rate. A member's many ids can use that up, and the
        proofs between us and the partner would end."""
        life, now = self._lives[node], self._env.now()
        if now - life.spared_at.get(what, -math.inf) < SPARED or not self._relies_on(node):
            return False
        life.spared_at[what] = now
        return True

    def _calls_again(self, sender: Peer) -> bool:
        """Whether this life's last call was answered too lately. A device has no beacon for a reply to wait for, so
        it always answers its broker. Others than partners get a copy, too, and so wait twice as long."""
        partner = self._relies_on(sender.node)
        if self._beacon is None and partner:
            return False
        at = self._lives[sender.node].answered_at  # other replies have no copy, so they may have been diverted
        return self._env.now() - at < (self.crowds() - 1) * CALL_PAUSE * (1 if partner else 2)

    def crowds(self) -> float:
        """How many times CROWD lives are heard; at least 1."""
        now = self._env.now()
        if now - self._counted_at >= CALL_PAUSE:
            heard = sum(now - life.heard_at <= QUIET * self._interval for life in self._lives.values())
            self._crowd, self._counted_at = max(heard / CROWD, 1.0), now
        return self._crowd

    def _cost(self) -> float:
        """What a datagram to an unproven sender takes of its rate."""
        limited = self._env.now() < self._limited_until
        return max(self.crowds(), OF_A_DEVICE if limited and self._beacon is None else 1.0)

    def _owe(self, sender: Peer, reply: wire.Reply) -> None:
        """Keep a reply for the next beacon. Each has the same chance, whenever it came (Vitter's algorithm R)."""
        if len(self._owed) == self._owed.most and sender not in self._owed:
            self._crowded_out += 1
            lot = int.from_bytes(self._draw(), "big") % (self._owed.most + self._crowded_out)
            if lot >= self._owed.most:
                return
            del self._owed[list(self._owed)[lot]]
        self._owed.remember(sender, reply)

    def _with_copy(self, to: NodeId, what: str, proven: bool) -> None:
        """The copy counts against the rate, so recordings provoke no more datagrams than without copies."""
        self._rates[what, proven].charge(1 if proven else self._cost(), self._env.now())
        self._copy(to, what == "challenges")

    def _awaits(self, node: NodeId, source: bytes, nonce: bytes) -> bool:
        """Whether this is the nonce that we sent there, or to all, a moment ago, and it has not come back yet."""
        if nonce == self._call.nonce:
            return self._env.now() - self._call.made_at <= NONCE_LASTS and node not in self._call.answered
        question = self._questions.get((node, source))
        return question is not None and question.nonce == nonce and self._env.now() - question.drawn_at <= NONCE_LASTS

    def _came_back(self, node: NodeId, source: bytes, nonce: bytes) -> bool:
        """Take a nonce if it is awaited. It counts once."""
        if not self._awaits(node, source, nonce):
            return False
        if nonce == self._call.nonce:
            self._call.answered.remember(node, None)
        else:
            self._questions[node, source].nonce = None
        return True

    def _begin(self, sender: Peer, counter: int, source: bytes, drawn_at: float) -> _Life | None:
        """A life has returned the nonce of that time. None if another running node has its id: this one, or one that
        we hear."""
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
            # A stranger may have held the reply back while later datagrams came. A higher counter from before the
            # challenge is a member's forgery, and would shut this life out for good.
            if standing.epoch == sender.epoch and standing.heard_at >= drawn_at:
                counter = max(counter, standing.counter)
        for what in _RATED:  # it was no recording, so a crowd that meets keeps its pace
            self._rates[what, False].charge(2 * (1 - self._cost()), now)
        life = _Life(sender.epoch, replaced, source, counter, now, now)
        forgotten = self._lives.remember(sender.node, life)
        while forgotten is not None and self._relies_on(forgotten[0]):  # a member can answer one call under any ids
            forgotten = self._lives.remember(*forgotten)
        return life

    def _would_ask(self, node: NodeId, source: bytes) -> bool:
        """Whether `_nonce` would do anything for an unproven sender: challenge, call, or record the refusal."""
        now, question = self._env.now(), self._questions.get((node, source))
        if question is not None and now - question.asked_at < question.pause:
            return False
        unrecorded = now - self._recorded.get("challenges", -math.inf) >= RECORD_PAUSE
        return self._rates["challenges", False].holds(1, now) or now - self._call.made_at >= CALL_PAUSE or unrecorded

    def _nonce(self, node: NodeId, source: bytes, proven: bool) -> bytes | None:
        """The nonce to challenge with; None if it is too soon. The pause is not per life, so that replays of many
        past lives cost no more than one, and their challenge reaches the current life, too."""
        now = self._env.now()
        question = self._questions.get((node, source)) or _Question()
        waited = now - question.asked_at
        if waited < question.pause:
            return None
        if not self._within_rate("challenges", proven) and not (proven and self._is_spared("challenges", node)):
            if now - self._call.made_at >= CALL_PAUSE:
                self._station.broadcast(self._new_call())
            return None
        if question.nonce is not None and waited <= 2 * PAUSE_LAST * self._pace:  # the last one got no reply
            self._with_copy(node, "challenges", proven)
        question.pause = PAUSE_FIRST if proven or waited > 2 * PAUSE_LAST else min(2 * question.pause, PAUSE_LAST)
        question.asked_at = now
        if question.nonce is None or now - question.drawn_at > NONCE_ASKED:
            question.nonce, question.drawn_at = self._draw(), now
        self._questions.remember((node, source), question)
        return question.nonce

    def _new_call(self) -> wire.Challenge:
        nonce = self._draw()
        self._call = _Call(nonce, self._env.now())
        return wire.Challenge(nonce)

    def _draw(self) -> bytes:
        self._nonces.update(b"\0")
        return self._nonces.digest()

    def _may_answer(self, sender: Peer, counter: int, proven: bool) -> bool:
        """Note a challenge; whether it may be answered now. The window has judged a proven one."""
        if proven:
            return self._lives[sender.node].replies.take(1, self._env.now())
        return self._is_unanswered(sender, counter) and self._has_paused(sender, counter)

    def _is_unanswered(self, sender: Peer, counter: int) -> bool:
        """A challenge is answered once, so that replaying it cannot use up the replies of its sender. Its counter
        is not believed for ever, because a member may have forged it."""
        latest, at = self._answered.get(sender, (-1, -math.inf))
        return counter > latest or self._env.now() - at > QUIET * self._interval

    def _has_paused(self, sender: Peer, counter: int) -> bool:
        """A challenge that comes too soon still makes all earlier ones worthless. Otherwise a stranger could play an
        earlier one just before each true one, and keep the true one for later."""
        now, (_, at) = self._env.now(), self._answered.get(sender, (-1, -math.inf))
        paused = now - at >= REPLY_PAUSE
        self._answered.remember(sender, (counter, now if paused else at))
        return paused

    def _within_rate(self, what: str, proven: bool) -> bool:
        """Proven lives have rates of their own, which no recording can use up."""
        now, rate = self._env.now(), self._rates[what, proven]
        if rate.take(1, now):
            rate.charge(0 if proven else self._cost() - 1, now)
            return True
        if not proven:
            self._limited_until = now + LIMITED
        if self._is_news(what):
            self._env.record("refused", what=f"{what} a second", limit=RATES[proven][1])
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
