"""With a group key: which unicasts go out a second time, by broadcast.

A stranger can divert unicasts by forged ARP or neighbor discovery, but not broadcasts. So whatever is repeated for want
of an answer gets a *copy* by broadcast, and asks for copies in return. The unicast goes first, and both have the same
counter. A copy is therefore accepted only if its unicast is missing, and its receiver then goes on asking. Copies so
last while unicasts get lost, in the direction in which they do, and end by themselves.

A stranger can let just those unicasts through that have a copy, so that none is ever missed. A link would then carry
one datagram per timeout. So a node that has to repeat itself again and again also starts copies unasked, if it hears
the neighbor in between. One that has left is silent. A stranger cannot make it seem so: a repetition asks for a copy of
its answer.

He can also pass all unicasts on, but slowly. A radio keeps the order, or nearly so. So a unicast that comes long after
a later broadcast counts as missing, too. Beacons are such broadcasts, and `hurry` adds some.

Copies go at the base rate. In a busy cell they would fill the air, cause timeouts, and so keep each other going. So in
a crowd each link has a share for the copies of first tries. What is diverted beyond it comes with its repetition.
Whatever the crowd, a link whose round trips stay long despite copies is *choked*: it gets a smaller share, unless
the neighbor keeps asking for them.

On a link that is merely weak, the radio's own repetitions make the unicast the better of the two. It is left out only
for a challenge or reply beyond the station's rate.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, field

from roamcast.node import wire
from roamcast.node.bucket import Bucket
from roamcast.node.challenge import WINDOW
from roamcast.node.environment import Runtime
from roamcast.node.ids import NodeId
from roamcast.node.memory import Memory

REMEMBERED = 1024  # neighbors
LASTS = 2.5  # s of copies after requests, and of requests after a missing unicast; a device asks its broker more often
BRIEFLY = 0.25  # s of copies after a single request, which a collision may have caused: enough for the answer
LATE = 0.05  # s by which a broadcast may overtake a unicast; real radios have several queues
NOTED = 8  # broadcasts of one neighbor within that time
BAD_LUCK = 8, 0.05  # missing unicasts of one neighbor that are not recorded: at once, and per second
SHARE = 8192, 16384  # bytes of such copies to one neighbor, at once and per second; they count once for each crowd
SPARSE = 8  # beyond it, one unicast in so many has a copy, whose acknowledgement shows which are missing
JAMMED = 0.2  # s of a round trip despite copies, which only a full air explains
TIMED = 64  # copies to one neighbor whose round trips are measured at once
JAMS = 3  # so many in a row choke a link's copies
CHOKED = 4  # by this factor
NEEDED = 8  # unless so many of the neighbor's unicasts in a row have asked for them
MANY = 0.4  # share of missing unicasts from which a node asks that often
SLOWER = 3  # a relay's last try must still leave within 1 s, or a stranger could delay it beyond memory.LATELY
SHORT = 64  # bytes of a datagram, such as an ACK, that needs no share
RECORD_PAUSE = 60.0  # s between two records about one neighbor


@dataclass(slots=True)
class _Neighbor:
    luck: Bucket
    share: Bucket
    beyond: int = 0  # unicasts that found the share used up
    asked_at: float = -math.inf  # when it last asked for copies
    requests: int = 0  # its latest unicasts in a row that asked
    needed_at: float = -math.inf  # when they last were NEEDED
    repeated_at: float = -math.inf  # when we last repeated a unicast to it
    heard_since: bool = False  # since that repetition
    served_until: float = -math.inf  # with copies
    copied_at: list[float] = field(default_factory=list)  # of the latest first tries with a copy
    skipped_at: float = -math.inf  # of the latest that its share left without one
    jams: int = 0
    choked_until: float = -math.inf
    missed_at: float = -math.inf  # when a copy last came without its unicast, or a unicast came late
    missing: float = 0.0  # their share, of about the latest 16
    asking_at: float = -math.inf  # when our latest unicast to it left, if that asked
    recorded_at: float = -math.inf
    broadcasts: list[tuple[int, float]] = field(default_factory=list)  # counter and arrival, of the latest LATE s
    due: int = 0  # the counter of the broadcast before those

    def is_late(self, counter: int, broadcast: bool, now: float) -> bool:
        """Note a datagram; whether it is a unicast that a broadcast has overtaken by more than LATE."""
        while self.broadcasts and now - self.broadcasts[0][1] >= LATE:
            self.due = self.broadcasts.pop(0)[0]
        if broadcast and len(self.broadcasts) < NOTED:
            self.broadcasts.append((counter, now))
        return not broadcast and 0 < self.due - counter < WINDOW  # a number beyond that was of another life, or forged


class Copies:
    """It sends nothing and sets no timer. Only datagrams that were accepted have a lasting effect."""

    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._neighbors: Memory[NodeId, _Neighbor] = Memory(REMEMBERED)
        self._next: Memory[NodeId, bool] = Memory(REMEMBERED)  # whose next unicast gets a copy, and whether it asks
        self._choked_until = -math.inf  # any link

    def once(self, to: NodeId, asking: bool) -> None:
        """Copy the next unicast to this node. `asking`: it asks for copies in return."""
        self._next.remember(to, asking)

    def repeating(self, to: NodeId) -> None:
        """The next unicast to this node repeats one that got no answer. Those of one instant count once."""
        self.once(to, asking=True)
        now, neighbor = self._env.now(), self._neighbor(to)
        if neighbor.heard_since and 0 < now - neighbor.repeated_at < LASTS:
            neighbor.served_until = now + LASTS
        neighbor.repeated_at, neighbor.heard_since = now, False

    def _neighbor(self, node: NodeId) -> _Neighbor:
        now = self._env.now()
        neighbor = self._neighbors.get(node) or _Neighbor(Bucket(*BAD_LUCK, now), Bucket(*SHARE, now))
        self._neighbors.remember(node, neighbor)
        return neighbor

    def accepted(self, sender: NodeId, counter: int, flags: int) -> None:
        """Note a new datagram from a proven life, by its header."""
        now, neighbor = self._env.now(), self._neighbor(sender)
        neighbor.heard_since = True
        late = neighbor.is_late(counter, not flags & wire.ADDRESSED, now)
        if late:
            self.once(sender, asking=True)  # or he would hold back the request, too
        if flags & wire.ADDRESSED:
            neighbor.requests = neighbor.requests + 1 if flags & wire.ASKING else 0
            neighbor.missing += (bool(late or flags & wire.COPY) - neighbor.missing) / 16
        if flags & wire.ASKING:
            lasts = LASTS if now - neighbor.asked_at < LASTS else BRIEFLY
            neighbor.served_until = max(neighbor.served_until, now + lasts)
            neighbor.asked_at = now
            if neighbor.requests >= NEEDED:
                neighbor.needed_at = now
        if late or flags & wire.COPY:
            neighbor.missed_at = now
            if not neighbor.luck.take(1, now) and now - neighbor.recorded_at >= RECORD_PAUSE:
                neighbor.recorded_at = now
                self._env.record("unicasts_missing", neighbor=sender)

    def answered(self, by: NodeId, unicast_at: Sequence[float]) -> None:
        """An ACK has come for unicasts that were first sent then (s). A stranger can delay those without a copy."""
        now, neighbor = self._env.now(), self._neighbor(by)
        sent_at = max(set(neighbor.copied_at).intersection(unicast_at), default=None)
        if sent_at is None:
            return
        if sent_at <= neighbor.skipped_at:  # the rest of that burst may have had none
            neighbor.copied_at = [at for at in neighbor.copied_at if at > sent_at]
        neighbor.jams = neighbor.jams + 1 if now - sent_at > JAMMED else 0
        if neighbor.jams >= JAMS:
            neighbor.choked_until = self._choked_until = now + 2 * LASTS

    def slowness(self) -> int:
        """SLOWER while any link is choked, or else 1. All links share the air."""
        return SLOWER if self._env.now() < self._choked_until else 1

    def are_needed(self, by: NodeId) -> bool:
        """Whether this neighbor has lately kept asking for copies, as it does while many unicasts are missing."""
        neighbor = self._neighbors.get(by)
        return neighbor is not None and self._env.now() - neighbor.needed_at < LASTS

    def owes(self, to: NodeId) -> bool:
        """Whether the next unicast to this node gets a copy, whatever its share."""
        return to in self._next

    def affords(self, to: NodeId, size: int, crowds: float, tail: bool, given_at: float) -> bool:
        """Count a copy of so many bytes, if this neighbor's share is not used up.

        `tail`: it ends a long message. Nothing may follow that would show what is missing. `given_at`: when its
        sender takes it to have left (s)."""
        now, neighbor = self._env.now(), self._neighbor(to)
        choked = CHOKED if now < neighbor.choked_until and neighbor.requests < NEEDED else 1
        if size <= SHORT:
            return True
        if crowds * choked > 1 and neighbor.share.wait(now):
            neighbor.beyond += 1
            if neighbor.beyond % (SPARSE * choked) and not (tail and choked == 1):
                neighbor.skipped_at = given_at
                return False
        elif crowds * choked > 1:
            neighbor.share.charge(size * crowds * choked, now)
        neighbor.copied_at = [*neighbor.copied_at[1 - TIMED :], given_at]
        return True

    def take(self, to: NodeId) -> tuple[bool, bool]:
        """Of the unicast that is about to go to this node: whether it gets a copy, and whether it asks for copies."""
        copied, asking = to in self._next, self._next.pop(to, False)
        if (neighbor := self._neighbors.get(to)) is None:
            return copied, asking
        now = self._env.now()
        enough = neighbor.missing < MANY and now - neighbor.asking_at < BRIEFLY  # or one loss would lift a choke
        asking = asking or now - neighbor.missed_at < LASTS and not enough
        neighbor.asking_at = now if asking else -math.inf
        return copied or now < neighbor.served_until, asking
