"""Which brokers a device hears, and which of them it should be attached to.

cugola-murphy-picco-mobile-environment, section 4 leaves the choice to the client ("usually the closest one"). Radios
behind a UDP socket tell no signal strength; what a device can measure is which of the beacons come, and that is
what counts in the end. The choice has hysteresis, so that a device does not flap between two brokers: another one
must be heard better by `roam_margin` for `roam_dwell` s on end; only a broker that is gone is left at once.

A stranger can relay a distant broker's beacons, tags and all, and drop its data. So with a group key, an attachment has
*failed* unless its channel has carried both ways all up to the second READY (session.py). Failures count for more than
beacons: the device goes back to where it was served, or tries all brokers in turn, and then stays (docs/security.md).
"""

from __future__ import annotations

import math

from roamcast.node import wire
from roamcast.node.beacon import WHOLE, Known
from roamcast.node.binding import Binding
from roamcast.node.ids import NodeId, Peer
from roamcast.node.memory import Memory
from roamcast.node.neighbor import Neighbor, believed
from roamcast.node.seams import Radio

BROKERS = 256  # heard and remembered; made-up ids must not push a broker out between two of its beacons
WINDOW = 16  # beacons that count
FIRM = 8  # beacon slots below which nobody counts as heard well enough to leave another for
LATEST = 4
BARRED_FIRST, BARRED_LAST = 2.0, 32.0  # s that a broker is not asked after it did not answer, or refused
FAILURES = 3  # in a row at one broker, that move it back by one rank; at any, from which all brokers take turns
STAY = 60.0  # s for which a device that has had to come back does not move to a better broker
APART = 30.0  # s of hearing two trees for each record; a repair takes much less
UNTOLD = 5 * WHOLE  # beacons without a known leader that count as much
AWAY = 10.0  # s without a beacon after which a broker is no home: the device may have walked away from it
LEADERS = 8  # lost ones that are remembered of each broker
SETTLED = 120.0  # s of service without a lost leader, after which the rest of its tree counts as a tree of its own
FORGIVEN = 120.0  # s after its latest failure, from which a broker has its full rank until the next


class Heard:
    """One life of one broker, as far as its beacons go."""

    __slots__ = (
        "barred_until",
        "beacon_at",
        "entry",
        "leader",
        "lost",
        "led_since",
        "left_at",
        "failures",
        "given_up_at",
        "home_since",
        "pause",
        "says",
        "slots",
        "tried_at",
    )

    def __init__(self, entry: Neighbor, now: float) -> None:
        self.entry = entry
        self.says = Known()  # only with a key
        self.leader: NodeId | None = None  # the latest that it is known to have named
        self.lost: Memory[NodeId, float] = Memory(LEADERS)  # its former ones, and until when it named them
        self.led_since = self.beacon_at = now
        self.slots = 0  # beacons that could have come since the first
        self.barred_until = -math.inf
        self.pause = BARRED_FIRST
        self.given_up_at = -math.inf  # when it had last been heard, when it was given up
        self.failures, self.left_at = 0, -math.inf
        self.home_since = math.inf  # when it was first left after an attachment that worked
        self.tried_at = -math.inf  # with a key: when it was last left, or asked in vain

    @property
    def peer(self) -> Peer:
        return self.entry.peer

    def quality(self, now: float) -> float:
        """Share of its latest beacons that came; one that is overdue did not."""
        overdue = min(max(int((now - self.beacon_at) / self.entry.interval - 0.25), 0), WINDOW)
        slots = min(max(self.slots + overdue, FIRM), WINDOW)
        return ((self.entry.beacons << overdue) & (1 << WINDOW) - 1).bit_count() / slots

    def freshness(self, now: float) -> float:
        """The same of the latest LATEST of them: who has just come into range is not behind who will soon be out of
        it."""
        overdue = min(max(int((now - self.beacon_at) / self.entry.interval - 0.25), 0), WINDOW)
        slots = min(max(self.slots + overdue, 1), LATEST)
        return ((self.entry.beacons << overdue) & (1 << LATEST) - 1).bit_count() / slots

    def rank(self, now: float) -> int:
        """0, or less after failures. It goes on falling, so a true broker that once failed gets its turn."""
        return -(self.failures // FAILURES) if now - self.left_at < FORGIVEN else 0

    def has_served(self) -> bool:
        """Whether the latest attachment to it has worked, and it has not been asked in vain since."""
        return self.failures == 0 and self.tried_at == self.left_at > -math.inf

    def is_cut_off_from(self, other: Heard) -> bool:
        """Whether it seems to have left the other's tree, and not the other way round."""
        lost = {leader for leader, at in self.lost.items() if self.left_at - at < SETTLED or self.is_alone()}
        if not lost or other.is_alone() and not self.is_alone():
            return False
        if other.leader is None:  # a HELLO will tell, unless a stranger withholds it
            return other.slots < UNTOLD
        return other.leader in lost

    def is_alone(self) -> bool:
        """Whether it is known to hear no broker."""
        return self.says.hello is not None and not self.says.hello.hearing

    def is_gone(self, now: float) -> bool:
        return now - self.entry.heard_at > self.entry.patience or self.entry.heard_at == self.given_up_at

    def is_suspected(self, now: float) -> bool:
        return now - self.entry.heard_at >= 1.25 * self.entry.interval


class Beacons:
    """The brokers in range of a device."""

    def __init__(self, station: Radio) -> None:
        self._station = station
        self._env, self._config = station.env, station.config
        self._of: dict[NodeId, Heard] = {}
        self._binding = Binding(station, lambda entry: entry.beacons != 0)
        self._serving: NodeId | None = None  # the broker that answered last; no crowd pushes it out of the table
        self._better_since: tuple[NodeId, float] | None = None
        self._failures = 0  # of the latest attachments, in a row
        self._stays_until = -math.inf  # s
        self._apart = 0.0  # s of hearing two trees, less those of hearing one

    def heard(self, sender: Peer, counter: int, source: bytes) -> bool:
        """Note a sound datagram; False if it is to be dropped: replayed, of a past life, of our own id, or from another
        source than that of the living node that it names."""
        if sender.node == self._station.me.node:
            return False
        known, now = self._of.get(sender.node), self._env.now()
        if known is not None and known.peer == sender and (known.entry.source == source or self._station.keyed):
            return self._binding.goes_on(known.entry, counter)
        fresh = Neighbor(sender, counter, now, self._config.hello_interval, source)
        if known is not None and not self._binding.succeeds(fresh, known.entry):
            return False
        if known is None and len(self._of) >= BROKERS:
            del self._of[min(self._of, key=lambda node: (node == self._serving, self._of[node].entry.heard_at))]
        self._of[sender.node] = Heard(fresh, now)
        return True

    def hello(self, sender: Peer, hello: wire.Hello) -> None:
        """A beacon of a broker from which `heard` took the datagram."""
        if not self._binding.is_late(self._of[sender.node].entry, hello.sequence):
            self._came(sender, hello.sequence, believed(hello.interval, self._config.hello_interval))
            if self._station.keyed:
                self._of[sender.node].says.whole(hello)

    def short(self, sender: Peer, message: wire.News | wire.Beat) -> None:
        """Likewise."""
        entry = self._of[sender.node].entry
        sequence = entry.counted(message.sequence, self._env.now())
        if sequence is not None:
            self._came(sender, sequence, entry.interval)
            self._of[sender.node].says.learn(message)

    def _came(self, sender: Peer, sequence: int, interval: float) -> None:
        known = self._of[sender.node]
        before, silence = known.entry.sequence, self._env.now() - known.beacon_at
        if before is not None and sequence - before > LATEST + 2 * silence / known.entry.interval:
            before = known.entry.sequence = sequence - 1  # too many to have been missed so soon: one number was forged
        if silence > max(AWAY, LATEST * interval):
            known.home_since = math.inf
        known.slots += 1 if before is None else min(sequence - before, WINDOW)
        known.entry.beacon(sequence, interval, self._config.hello_losses)
        known.beacon_at = known.entry.beacon_at = self._env.now()

    def life_of(self, node: NodeId) -> Peer | None:
        """The life of a broker that is heard now; None if none is."""
        known = self._of.get(node)
        return None if known is None or known.is_gone(self._env.now()) else known.peer

    def home(self, among: list[NodeId], present: NodeId) -> Peer | None:
        """Of these brokers, the one that has served first and been heard ever since, if it may be asked now. It must
        have served before the present one, or the device would go back and forth."""
        now, known = self._env.now(), (self._of[node] for node in among if node in self._of)
        fit = [one for one in known if one.has_served() and self._is_fit(one, now)]
        fit = [one for one in fit if not one.is_cut_off_from(self._of[present])]
        first = min(fit, key=lambda one: one.home_since, default=None)
        return first.peer if first and first.home_since < self._of[present].home_since else None

    def best(self, but: NodeId | None = None) -> Peer | None:
        """Whom to ask when attached to nobody: who is heard best of late, of equals who came into range last. With
        a key, failures come before that, and equals take turns."""
        now = self._env.now()
        fit = [one for one in self._of.values() if one.peer.node != but and self._is_fit(one, now)]
        if self._failures:
            fit = [one for one in fit if one.has_served()] or fit
        if self._failures >= FAILURES:
            earliest = min((one.tried_at for one in fit), default=now)
            fit = [one for one in fit if one.tried_at == earliest]
        best = max(
            fit,
            key=lambda one: (one.rank(now), one.freshness(now), -one.tried_at, one.entry.since, -one.peer.node),
            default=None,
        )
        return None if best is None else best.peer

    def better(self, than: NodeId) -> Peer | None:
        """Whom to move to while attached; None to stay."""
        now, current = self._env.now(), self._of.get(than)
        least = (current.quality(now) if current is not None else 0.0) + self._config.roam_margin
        others = (one for one in self._of.values() if one.peer.node != than and one.rank(now) == 0)
        fit = [one for one in others if self._is_fit(one, now) and one.quality(now) >= least]
        best = max(fit, key=lambda one: (one.quality(now), -one.peer.node), default=None)
        if best is None or now < self._stays_until:
            self._better_since = None
            return None
        if self._better_since is None or self._better_since[0] != than:
            self._better_since = than, now
        if now - self._better_since[1] < self._config.roam_dwell:
            return None
        self._better_since = None
        return best.peer

    def apart_from(self, broker: NodeId) -> list[NodeId]:
        """Record each time that brokers have named another leader than ours for APART. Returns those that have had
        their leader for longer: of a tree that splits, the part that keeps its leader is more likely the larger one.

        Call it twice a beacon interval. A stranger can withhold what our broker names, so an unknown leader counts,
        too, but slowly: an honest one is unknown until a HELLO arrives."""
        now, step = self._env.now(), self._config.hello_interval / 2
        leaders = {n: one.says.hello.leader for n, one in self._of.items() if one.says.hello and not one.is_gone(now)}
        for node, leader in leaders.items():
            if (one := self._of[node]).leader != leader:
                if one.leader is not None and one.leader < leader:  # a merge lowers the id, and a split raises it
                    one.lost.remember(one.leader, now)
                one.lost.pop(leader, None)
                one.leader, one.led_since = leader, now
        others = [node for node, leader in leaders.items() if leader != leaders.get(broker)]
        if not others:
            self._apart = max(self._apart - step, 0.0)
        else:
            self._apart += step if broker in leaders else APART / (2 * UNTOLD)
        if self._apart < APART:
            return []
        self._apart = 0.0
        self._env.record("partition_heard", broker=broker, other=min(others))
        ours = self._of[broker].led_since if broker in leaders else now
        return [node for node in others if self._of[node].led_since < ours]

    def is_suspected(self, node: NodeId) -> bool:
        """Silent for a beacon and the jitter of the next: it should be asked whether it is there."""
        known = self._of.get(node)
        return known is None or known.is_suspected(self._env.now())

    def odds(self, node: NodeId, tries: int) -> float:
        """Probability that a broker in range is as silent as this one, and that so many questions got no answer."""
        known = self._of.get(node)
        if known is None:
            return 0.0
        entry = known.entry
        missed = max(int((self._env.now() - entry.heard_at) / entry.interval - 0.25), 0)
        return entry.loss**missed * (1 - (1 - entry.loss) ** 2) ** tries

    def give_up(self, node: NodeId) -> None:
        """It does not answer: if it is silent, it is gone until it is heard again; if not, it does not hear us."""
        known = self._of.get(node)
        if known is not None and known.is_suspected(self._env.now()):
            known.given_up_at = known.entry.heard_at
        else:
            self.bar(node)

    def bar(self, node: NodeId) -> None:
        """It did not answer, or refused: ask others for a while, ever longer."""
        known = self._of.get(node)
        if known is not None:
            if self._station.keyed:
                known.tried_at = self._env.now()
                self._failures += self.keeps_failing(node)  # such attempts last as long as a dead attachment
            known.barred_until = self._env.now() + known.pause
            known.pause = min(2 * known.pause, BARRED_LAST)

    def keeps_failing(self, node: NodeId) -> bool:
        """Whether it is heard, but has been barred up to the longest pause."""
        return self.life_of(node) is not None and self._of[node].pause == BARRED_LAST

    def serves(self, node: NodeId) -> None:
        """It answered."""
        self._serving, self._apart = node, self._apart if node == self._serving else 0.0
        known = self._of.get(node)
        if known is not None:
            known.pause = BARRED_FIRST
            wary = self._failures >= (1 if known.has_served() else FAILURES)
            self._stays_until = self._env.now() + STAY if wary else -math.inf

    def left(self, node: NodeId, worked: bool) -> None:
        """An attachment has ended, and not by a program's will. Without a key, anyone could end it."""
        known = self._of.get(node)
        if known is not None and self._station.keyed:
            known.failures = 0 if worked else known.failures + 1
            self._failures = 0 if worked else self._failures + 1
            known.left_at = known.tried_at = self._env.now()
            if worked:
                known.home_since = min(known.home_since, known.left_at)

    def _is_fit(self, one: Heard, now: float) -> bool:
        """Heard often enough of late to be asked."""
        recent = one.entry.beacons & (1 << self._config.hello_window) - 1
        return recent.bit_count() >= self._config.hello_up and not one.is_gone(now) and now >= one.barred_until
