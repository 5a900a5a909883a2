"""A stranger against a key relays distant brokers to a device, which hears them better than its true one."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.broker import Broker
from roamcast.node.roaming import beacons
from roamcast.node.roaming.device import HOLDERS, Device
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed_wormhole import Drops, Tunneled

BEACONS = {wire.Hello, wire.News, wire.Beat}
TURN = 25.0  # s that each false broker may cost until the true one has served (docs/security.md)


class Lured(Tunneled):
    """The brokers form a chain. The last is in range of the device, which misses the share `loss` of its broadcasts.

    He relays the others. Once the device is attached, he drops their events, and saves up their answers to ALIVE."""

    def __init__(self, false: int, loss: float, lull: float = 0.0) -> None:
        """`lull`: s of each false attachment in which he offers no better broker."""
        self.true, self.beacon_loss, self.lull = false, loss, lull
        super().__init__(false + 2, false + 1, device=True)
        self.saved: deque[Callable[[], None]] = deque()
        self.link(*self.brokers)
        self.subscribe()

    def begin(self) -> None:
        for far in range(self.true):
            self.tunnel(far, lambda kinds, age: wire.Data in kinds)

    def transmit(self, sender: int, receiver: int, datagram: bytes) -> bool:
        broadcast = not wire.flags_of(datagram) & wire.ADDRESSED
        lost = broadcast and receiver == self.victim and self.radio.random() < self.beacon_loss
        return not lost and super().transmit(sender, receiver, datagram)

    def _heard(self, sender: int, to: int, drops: Drops, datagram: bytes) -> None:
        kinds = {type(one) for one in wire.decode(datagram, True).messages}
        passes = partial(super()._heard, sender, to, drops, datagram)
        if wire.Attached in kinds:
            self.saved.clear()
        if sender == self.brokers[self.victim].broker and wire.Ack not in kinds:
            self.saved.extend([passes] * (wire.Served in kinds))
            return
        at_false = self.brokers[self.victim].broker not in (None, self.true)
        if at_false and kinds <= BEACONS and self.time - self.granted_at < self.lull:
            return
        if wire.Alive in kinds and self.saved and self.brokers[self.victim]._question._tries >= 5:
            self.saved.popleft()()
        passes()

    def share_at_true_broker(self, since: float) -> float:
        moves = [one for one in self.records if one["kind"] in ("moved_in", "moved_out") and one["broker"] == self.true]
        times = [max(one["t"], since) for one in moves] + [self.time]
        return sum(out - came for came, out in zip(times[::2], times[1::2])) / (self.time - since)


@pytest.mark.parametrize(("false", "lull", "peace"), [(3, 6.0, 20.0), (10, 0.0, 0.0)])
def test_a_device_comes_back_from_each_dead_attachment_and_stays(false, lull, peace):
    world = Lured(false, 0.5, lull)
    world.run(peace)
    world.begin()
    world.run(8.0 if peace else TURN * false)
    since = world.time
    for n in range(30):
        world.brokers[0].publish("program", {"n": n})
        world.run(5.0)
    world.run(TURN)
    assert sum(one["broker"] != world.true for one in world.of_kind("moved_in")) >= 2
    assert len(world.got) == 30
    assert world.share_at_true_broker(since) > 0.55


@pytest.mark.parametrize("false", [4, 10])
def test_relayed_handshakes_do_not_make_a_device_forget_who_holds_its_events(false):
    world = Tunneled(false + 3, false + 2, device=True, client_age=300.0)
    world.link(*world.brokers)
    world.subscribe()
    world.run(20.0)
    world.unlink(false + 1, world.victim)
    world.delivered_of(10)
    heard = world._heard

    def handshakes(sender: int, to: int, drops: Drops, datagram: bytes) -> None:
        kinds = set(map(type, wire.decode(datagram, True).messages))
        if wire.Data not in kinds and len(world.of_kind("moved_in")) <= 2 * HOLDERS:
            heard(sender, to, drops, datagram)

    world._heard = handshakes
    for far in range(false):
        world.tunnel(far, lambda kinds, age: False)
    world.run(120.0)
    assert len(world.of_kind("moved_in")) > 2 * HOLDERS and not world.got
    world.link(false, world.victim)
    world.run(15.0)
    assert len(world.got) == 10


def test_a_true_broker_that_has_never_served_gets_its_turn():
    world = Lured(5, 0.0)
    send, beacon = world.envs[world.true].broadcast, count()
    world.envs[world.true].broadcast = lambda datagram: next(beacon) % 4 == 0 or send(datagram)
    world.brokers[world.victim].move_out()
    world.begin()
    world.run(8.0)
    world.brokers[world.victim].move_in()
    world.run(TURN * world.true)
    visited = [one["broker"] for one in world.of_kind("moved_in")]
    assert visited[0] != world.true == visited[-1] and len(set(visited)) == len(visited)


@pytest.mark.parametrize(("secret", "each"), [("emulated", 2), ("", 1)])
def test_ready_comes_twice_per_attachment_and_only_with_a_key(secret, each):
    world = RadioWorld(2, make=lambda n, *rest: Device(n, *rest, bytes(16)) if n else Broker(n, *rest), secret=secret)
    device, came = world.brokers[1], []
    device._link[wire.Ready] = lambda at, message: (came.append(at.turn), device._ready(at, message))
    device.attach("program", lambda event: None)
    device.subscribe("program", "*")
    world.link(0, 1)
    for _ in range(2):
        device.move_in()
        world.run(30.0)
        device.move_out()
    assert came == [1] * each + [2] * each and len(world.of_kind("let_in")) == 2


def test_an_attachment_that_carries_no_publication_has_failed_in_spite_of_both_readys(monkeypatch):
    monkeypatch.setattr("roamcast.node.roaming.session.EARLY", 0.0)  # as if he had held up MOVE_IN and the first READY
    world, readys = Tunneled(2, 1, device=True), []
    device = world.brokers[1]
    device._link[wire.Ready] = lambda at, message: (readys.append(at.turn), device._ready(at, message))

    def heard(sender: int, to: int, drops: Drops, datagram: bytes) -> None:
        kinds = [type(one.message) for one in wire.decode(datagram, True).messages if type(one) is wire.Data]
        if wire.Publish not in kinds:
            Tunneled._heard(world, sender, to, drops, datagram)

    world._heard = heard
    world.tunnel(0, lambda kinds, age: False)
    device.attach("program", lambda event: None)
    device.publish("program", {})
    world.run(60.0)
    assert len(readys) > len(set(readys))
    assert device._beacons._of[0].failures == len(world.of_kind("moved_out")) > 2


def test_a_broker_that_once_served_comes_first_only_while_it_answers():
    world = Tunneled(4, 3, device=True)
    world.brokers[3].move_out()
    for broker in range(3):
        world.link(broker, 3)
    world.run(5.0)
    heard = world.brokers[3]._beacons
    heard.left(0, worked=True)
    heard.left(1, worked=False)
    assert heard.best().node == 0
    world.run(1.0)
    heard.bar(0)
    world.run(5.0)
    assert heard.best().node == 2


@pytest.mark.parametrize("islands", [1, 3])
def test_a_device_comes_back_from_another_partition_each_time(islands):
    device = 2 + islands
    world = Tunneled(device + 1, device, device=True)
    world.link(0, 1, device)
    world.subscribe()
    world.run(30.0)
    for far in range(2, device):
        world.tunnel(far, lambda kinds, age: False)
    for n in range(90):
        if n % 30 in (5, 7):
            (world.unlink if n % 30 == 5 else world.link)(1, device)
        world.brokers[0].publish("program", {"n": n})
        world.run(1.0)
    assert len(world.got) == 90 and world.brokers[device].broker == 1
    assert [one["broker"] > 1 for one in world.of_kind("moved_out") if one["reason"] == "stranded"] == [True] * 3


@pytest.mark.parametrize("joined", [False, True])
def test_a_device_that_begins_in_another_partition_records_it(joined):
    world = Tunneled(3, 2, device=True)
    world.tunnel(0, lambda kinds, age: False)
    world.run(10.0)
    world.link(*([0] * joined), 1, 2)
    world.run(70.0)
    told = {(one["broker"], one["other"]) for one in world.of_kind("partition_heard")}
    assert told == (set() if joined else {(0, 1)})


def test_brokers_that_are_asked_in_vain_take_turns_with_one_that_is_heard_worse():
    world = Tunneled(3, 2, device=True)
    send, beacon = world.envs[1].broadcast, count()
    world.envs[1].broadcast = lambda datagram: next(beacon) % 4 == 0 or send(datagram)
    world.brokers[2].move_out()
    world.link(0, 2, 1)
    world.run(10.0)
    heard = world.brokers[2]._beacons
    assert heard.best().node == 0
    for _ in range(7):
        heard.bar(0)
    world.run(40.0)
    assert heard.best().node == 1


def test_a_device_is_not_pulled_back_to_a_broker_that_it_has_walked_away_from():
    world = Tunneled(3, 2, device=True)
    world.link(0, 2)
    world.run(30.0)
    world.unlink(0, 2)
    world.link(1, 2)
    world.run(15.0)
    world.tunnel(0, lambda kinds, age: False)
    world.run(90.0)
    assert [one["broker"] for one in world.of_kind("moved_in")] == [0, 1]


@pytest.mark.parametrize(("withheld", "seconds"), [(set(), 70.0), ({wire.Hello}, 200.0)])
def test_a_device_comes_home_although_its_handoff_went_through(withheld, seconds):
    world = Tunneled(3, 2, device=True)
    world.link(1, 0, 2)
    world.run(30.0)
    world.tunnel(1, lambda kinds, age: bool(kinds & withheld))
    world.run(5.0)
    world.unlink(0, 2)
    world.run(3.0)
    world.link(0, 2)
    world.unlink(0, 1)
    world.run(seconds)
    assert [one["broker"] for one in world.of_kind("moved_in")] == [0, 1, 0] and world.of_kind("partition_heard")


def test_a_device_does_not_follow_a_former_broker_out_of_the_tree():
    world = Tunneled(4, 3, device=True)
    world.link(0, 1, 2, 3)
    world.run(30.0)
    world.link(1, 3)
    world.run(5.0)
    world.unlink(2, 3)
    world.run(3.0)
    world.link(2, 3)
    world.run(10.0)
    world.unlink(1, 2)
    world.run(90.0)
    assert [one["broker"] for one in world.of_kind("moved_in")] == [2, 1] and world.of_kind("partition_heard")


def test_an_open_handoff_does_not_send_a_device_back_to_a_broker_that_has_left_the_tree():
    world = Tunneled(4, 3, device=True)
    world.link(0, 1, 2, 3)
    world.subscribe()
    world.run(30.0)
    world.unlink(1, 2)
    world.link(1, 3)
    world.run(15.0)
    world.unlink(2, 3)
    world.run(3.0)
    world.link(2, 3)
    world.run(90.0)
    assert [one["broker"] for one in world.of_kind("moved_in")] == [2, 1]


# The links that break, the broker that then comes into range, s until home fades, and who serves the device.
SPLITS = {
    "the leader alone leaves": ([(0, 1)], 0, 40.0, [3, 0, 3]),
    "home loses two leaders": ([(1, 2), (2, 3)], 1, 40.0, [3, 1]),
    "the other leader is still unknown": ([(2, 3)], 1, 2.0, [3, 1]),
}


@pytest.mark.parametrize("split", SPLITS)
def test_after_a_split_a_device_does_not_end_at_the_lone_broker(split):
    broken, other, wait, visited = SPLITS[split]
    world = Tunneled(5, 4, device=True)
    world.link(*range(5))
    world.subscribe()
    world.run(30.0)
    for link in broken:
        world.unlink(*link)
        world.run(15.0)
    world.link(other, 4)
    world.run(wait)
    world.unlink(3, 4)
    world.run(3.0)
    world.link(3, 4)
    world.run(90.0)
    assert [one["broker"] for one in world.of_kind("moved_in")] == visited


@pytest.mark.parametrize(("ago", "withheld"), [(20.0, set()), (beacons.SETTLED + 10, {wire.Hello})])
def test_a_device_comes_home_from_an_island_although_home_once_lost_a_leader(ago, withheld):
    world = Tunneled(6, 5, device=True)
    world.link(0, 3, 4, 5)
    world.link(1, 2)
    world.subscribe()
    world.run(30.0)
    world.stop(0)
    world.run(ago)
    world.tunnel(1, lambda kinds, age: bool(kinds & withheld))
    world.run(40.0)
    world.unlink(4, 5)
    world.run(3.0)
    world.link(4, 5)
    world.run(10.0)
    assert [one["broker"] for one in world.of_kind("moved_in")] == [4, 1, 4]
