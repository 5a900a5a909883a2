"""What lies beneath a broker and a device alike: one life of one node on the air.

Its identity, the counter of its datagrams and its limit, encoding and decoding, the group keys, and what is
counted as traffic.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence

from roamcast.node import __version__, wire
from roamcast.node.bucket import Bucket
from roamcast.node.challenge import Challenges
from roamcast.node.config import NodeConfig
from roamcast.node.copies import Copies
from roamcast.node.deafness import Deafness
from roamcast.node.environment import Environment
from roamcast.node.ids import Epoch, NodeId, Peer
from roamcast.node.keyring import Keyring
from roamcast.node.quota import Quota
from roamcast.node.traffic import Traffic
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue

DATAGRAMS = "datagrams of one life"  # as a record `refused` names it
ONLY_COUNTED = (*wire.REASONS, "own", "stale", "unproven")  # what `only_counts` may say
MOST_DATAGRAMS = 2**32 - 1  # that a life may send: the header's counter; 500 days at a hundred a second
ANSWERS = 16, 8  # to all hosts that are no partners, at once and per second
# Answers by unicast, to partners and others together; further ones are broadcast. The radio repeats a unicast that
# nobody acknowledges for about 14 ms, all else waits behind it, and not every radio tells. So even if none is
# acknowledged, they take a third of the radio's time, and hold up a beacon for less than makes a neighbor suspicious.
UNICAST_ANSWERS = 8, 24
SELDOM = 8, 0.1  # so many more, for the burst of a repair, which needs the radio's repetitions most
TWICE = 128, 16  # broadcast answers that go out twice, because a lost one stalls a busy channel
# Answers to all broadcasts together, such as a RESET to DATA for several links. One broadcast can name every node in
# range. Whoever gets no answer repeats by unicast.
TO_BROADCASTS = 4, 0.5
# Datagrams of channels that wait for room in a wary node's radio. As broadcasts they would take several times the air,
# just when it is full. The radio's next report releases them, or else the channel's timeout.
HELD = 256
CHEAP = 200  # bytes of messages that take little more air by broadcast, and so do not wait

# The types of which a datagram may hold several. The channels answer these together, and nothing answers a REPLY.
_BATCHED = frozenset(kind.name for kind in (wire.Data, wire.Fragment, wire.Once, wire.Ack, wire.Reset, wire.Reply))
_BULK = (wire.Data, wire.Fragment)
_ADDRESSED = (wire.Data, wire.Fragment, wire.Once, wire.Ack)  # all but their addressee pass them over
_FOR_ONE = frozenset((wire.Relay, wire.Attach, wire.Alive, wire.MoveOut))  # whoever gets them answers

Decode = Callable[[bytes, bool], wire.Datagram]
Heard = Callable[[Peer, int, bytes], bool]


class Station:
    """Sends while it is `running`; who is silent for another reason says so in the records."""

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode,
        keys: Keyring | None = None,
        relies_on: Callable[[NodeId], bool] = lambda node: False,
    ) -> None:
        """`keys`: by default the key of the configuration's `secret`, if it has one. With keys, the world must never
        give two lives of a node the same epoch. `relies_on(node)`: whether that node is a partner, such as a two-way
        neighbor."""
        self.me = Peer(node, epoch)
        self.config = config
        self.env = env
        self.limiter = RateLimiter(env)
        self.work = WorkQueue(env, self.limiter)
        self.traffic = Traffic(config, env)
        self.counter = 0  # of the datagrams sent in this life
        self.running = False
        self._decode = decode  # a world of many nodes brings one that remembers
        self._keys = keys or Keyring.of_text(config.secret)
        self.keyed = self._keys is not None
        self._copies = Copies(env)
        self._deafness = Deafness(env)
        self._challenges = (
            None if self._keys is None else Challenges(self, self._keys.sender, self._copies.once, relies_on)
        )
        self._held: deque[tuple[NodeId, tuple[wire.Message, ...], float]] = deque()
        self._relies_on = relies_on
        self._answers = Quota(env, "unicasts to strangers", *ANSWERS)
        self._unicast_answers = Bucket(*UNICAST_ANSWERS, env.now()), Bucket(*SELDOM, env.now())
        self._twice = Bucket(*TWICE, env.now())
        self._to_broadcasts = Bucket(*TO_BROADCASTS, env.now())
        self._to_all = False  # the latest datagram was for all in range
        self._spent = False  # that they are all sent was recorded

    @property
    def keys(self) -> Keyring | None:
        return self._keys

    def start(self) -> None:
        """Begin this life."""
        self.running = True
        self.env.record("node_started", epoch=self.me.epoch, version=__version__)

    def stop(self) -> None:
        self.traffic.report()
        self.env.record("node_stopped", epoch=self.me.epoch)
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
        self._challenges.rekey(keys.sender)

    # ---- what comes ---------------------------------------------------------------------------
    def received(self, datagram: bytes, source: bytes, heard: Heard, broadcast: bool = False) -> wire.Datagram | None:
        """What the radio heard; None for what is nothing to this node, which is counted and changes nothing else.
        `heard(sender, counter, source)` says whether the datagram is new, and its sender's. `broadcast`: it was not
        sent to this host alone."""
        if not self.running:
            return None
        try:
            opened = self._open(datagram, source)
        except wire.Malformed as error:
            self.dropped(error.reason)
            return None
        sender, counter, messages = opened
        if self._challenges is not None:
            flags = wire.flags_of(datagram)
            admitted = self._challenges.admit(opened, source, flags)
            if admitted is None:
                return None
            self._copies.accepted(sender.node, counter, flags)
            opened = wire.Datagram(sender, counter, admitted)
        if not heard(sender, counter, source):
            self.dropped("own" if sender.node == self.me.node else "stale")
            return None
        self.traffic.received(messages, len(datagram))
        self._to_all = broadcast and not wire.flags_of(datagram) & wire.ADDRESSED  # only one can check a copy
        if self._to_all and not _FOR_ONE.isdisjoint(map(type, messages)):
            self.dropped("misplaced")  # or all in range would answer
            return wire.Datagram(sender, counter, ())
        return opened

    def only_counts(self, datagram: bytes, source: bytes) -> str | None:
        """With a key: the reason under which `received` would count this datagram, if it would do nothing else. Asking
        changes nothing."""
        if self._challenges is None or not self.running:
            return None
        try:
            return self._challenges.only_counts(self._open(datagram, source), source, wire.flags_of(datagram))
        except wire.Malformed as error:
            return error.reason

    def _open(self, datagram: bytes, source: bytes) -> wire.Datagram:
        """Raises Malformed. It leaves out the messages of a datagram that the challenges will drop anyway."""
        if self._keys is not None:
            wire.verify(datagram, self._keys, source, self.me.node)
            sender, counter, first = wire.glance(datagram)
            if self._challenges and not self._challenges.must_read(datagram, sender, counter, first, source):
                return wire.Datagram(sender, counter, ())
        opened = self._decode(datagram, self.keyed)
        if len(opened.messages) > 1 and _repeats(opened.messages, self.keyed):
            raise wire.Malformed("misplaced")
        return opened

    def dropped(self, reason: str) -> None:
        """Count something received that was turned away."""
        self.traffic.dropped(reason)

    def unicast_ended(self, to: NodeId, acknowledged: bool) -> None:
        """The radio's report on one unicast."""
        if self.running:
            self._deafness.ended(to, acknowledged, self._copies.are_needed(to))
            self._release()

    def answered(self, by: NodeId, unicast_at: Sequence[float]) -> None:
        """This neighbor has acknowledged messages that were first unicast at these times."""
        self._deafness.answered(by, unicast_at)
        if self.keyed and unicast_at:
            self._copies.answered(by, unicast_at)

    # ---- what goes out --------------------------------------------------------------------------
    def broadcast(self, *messages: wire.Message) -> None:
        """One datagram with these messages to all in radio range."""
        if self.running and self._challenges is not None:
            messages += self._challenges.riders(messages)
        if datagram := self._datagram(messages, None):
            self.env.broadcast(datagram)

    def unicast(self, to: NodeId, *messages: wire.Message) -> None:
        """One datagram with these messages to one radio neighbor. A wary node may delay it, or broadcast it instead.
        Without a key, that works only for messages that name their addressee; others are then as if lost."""
        if self._must_wait(to, messages):
            self._held.append((to, messages, self.env.now()))
        else:
            self._unicast(to, messages, self.env.now())
        self._release()

    def _must_wait(self, to: NodeId, messages: tuple[wire.Message, ...]) -> bool:
        if not isinstance(messages[0], _BULK) or self._copies.owes(to):
            return False
        if self._held and any(node == to for node, _, _ in self._held):  # a channel takes what is overtaken for lost
            return True
        return self._deafness.is_only_busy(to) and sum(map(wire.encoded_size, messages)) > CHEAP

    def _release(self) -> None:
        while self._held and (len(self._held) > HELD or not self._deafness.is_only_busy(self._held[0][0])):
            self._unicast(*self._held.popleft())

    def _unicast(self, to: NodeId, messages: tuple[wire.Message, ...], given_at: float) -> None:
        if self._challenges is not None:
            messages += self._challenges.unicast_riders(to, messages)
        if self._deafness.holds_back(to):
            if self.keyed:
                self._copy_alone(to, messages)
            elif isinstance(messages[0], _ADDRESSED):
                self.broadcast(*messages)
            return
        self._deafness.sending(to)
        owed = self._copies.owes(to)
        copied, asking = self._copies.take(to) if self.keyed else (False, False)
        marks = wire.ASKING if asking else 0
        if datagram := self._datagram(messages, to, marks):
            self.env.unicast(to, datagram)
            if copied and not owed and self._challenges is not None:
                tail = any(type(one) is wire.Fragment and one.last for one in messages)
                copied = self._copies.affords(to, len(datagram), self._challenges.crowds(), tail, given_at)
            if copied:
                self.env.broadcast(self._encoded(messages, self.counter, to, marks | wire.COPY))

    def answer(self, to: NodeId, message: wire.Message) -> bool:
        """What anyone can provoke. Returns whether it was sent."""
        if self._to_all and not self._to_broadcasts.take(1, self.env.now()):
            return False
        allowed = self._relies_on(to) or self._answers.allows(self.me.node)
        if allowed:
            self.acknowledge(to, message)
        return allowed

    def acknowledge(self, to: NodeId, *messages: wire.Message) -> None:
        """What a neighbor can provoke at will, and all others pass over. Without a key, a RESET is not broadcast but
        as if lost: it names only a nonce, so whoever asks with that of another's link would have this node end it."""
        if self._may_answer_by_unicast(to):
            self.unicast(to, *messages)
            return
        if type(messages[0]) is wire.Reset and not self.keyed:
            return
        self.broadcast(*messages)
        if self._twice.take(1, self.env.now()):
            self.broadcast(*messages)

    def handshake(self, to: NodeId, *messages: wire.Message) -> None:
        """Likewise for a challenge or a reply. Others would answer its broadcast, so it goes as a copy alone."""
        if self._may_answer_by_unicast(to):
            self.unicast(to, *messages)
        else:
            self._copy_alone(to, messages)

    def _copy_alone(self, to: NodeId, messages: tuple[wire.Message, ...]) -> None:
        _, asking = self._copies.take(to)
        if datagram := self._datagram(messages, to, wire.COPY | (wire.ASKING if asking else 0)):
            self.env.broadcast(datagram)

    def repeating(self, to: NodeId) -> None:
        """The next unicast to this neighbor repeats one that got no answer."""
        if self.keyed:
            self._copies.repeating(to)

    def slowness(self) -> int:
        """By what factor answers may take longer than usual, because the air is full."""
        return self._copies.slowness()

    def vouches_for(self, to: NodeId) -> bool:
        """Whether this node is wary, and still has room for a unicast to this neighbor."""
        return self._deafness.is_wary and not self._deafness.holds_back(to)

    def _may_answer_by_unicast(self, to: NodeId) -> bool:
        now, (usual, seldom) = self.env.now(), self._unicast_answers
        return (usual.take(1, now) or seldom.take(1, now)) and not self._deafness.holds_back(to)

    def _may_send(self) -> bool:
        """Whether the counter of datagrams goes on. Once it does not the node is silent, and the others repair."""
        if self.counter < MOST_DATAGRAMS:
            return True
        if not self._spent:
            self._spent = True
            self.env.record("refused", what=DATAGRAMS, limit=MOST_DATAGRAMS)
        return False

    def _datagram(self, messages: tuple[wire.Message, ...], to: NodeId | None, marks: int = 0) -> bytes | None:
        """None if this life is silent, or if what came from a neighbor has grown too long here, which is counted."""
        if not self.running or not self._may_send():
            return None
        try:
            datagram = self._encoded(messages, self.counter + 1, to, marks)
        except wire.TooLong:
            self.dropped("oversize")
            return None
        self.counter += 1
        return datagram

    def _encoded(self, messages: tuple[wire.Message, ...], counter: int, to: NodeId | None, marks: int) -> bytes:
        """The datagram, which is counted as sent. Raises TooLong."""
        seal = None if self._keys is None else wire.Seal(self._keys.sender, self.env.source(), to, marks)
        datagram = wire.encode(self.me, counter, messages, seal)
        self.traffic.sent(messages, len(datagram))
        return datagram


def _repeats(messages: tuple[wire.Message, ...], keyed: bool) -> bool:
    """Whether a type comes twice. Each would get an answer, so one datagram could make a node send hundreds."""
    batched = _BATCHED
    names = [message.name for message in messages if message.name not in batched]
    return len(set(names)) < len(names)
