"""A stranger against a key relays datagrams between distant nodes, and drops what their link needs."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import count, islice, product
from typing import Any

import pytest

from roamcast.node import wire
from roamcast.node.broker import Broker
from roamcast.node.roaming import beacons, session
from roamcast.node.roaming.device import Device
from roamcast.node.trees import detour
from tests.node import deaf
from tests.node.radio_world import RadioWorld

# Whether he drops a datagram with these kinds of messages, so many seconds after the latest link began.
Drops = Callable[[set[type], float], bool]
DROPS: dict[str, Drops] = {
    "joins": lambda kinds, _: wire.Join in kinds,
    "grants": lambda kinds, _: wire.Grant in kinds,
    "activation": lambda kinds, _: bool(kinds & {wire.Activate, wire.Data}),
    "data": lambda kinds, _: wire.Data in kinds,
    "data after a while": lambda kinds, age: wire.Data in kinds and age > 0.5,
}
LEASE = 15.0  # s, of the colored tree


class Tunneled(RadioWorld):
    """Host 0 publishes, and `victim` subscribes."""

    def __init__(self, nodes: int, victim: int, device: bool = False, **config: Any) -> None:
        def make(node: int, *rest: Any) -> Broker | Device:
            return Device(node, *rest, bytes(16)) if device and node == victim else Broker(node, *rest)

        super().__init__(nodes, make=make, secret="emulated", **config)
        self.victim, self.got, self.granted_at = victim, set(), 0.0
        self.delays: dict[type, float] = {wire.Grant: 0.2}  # s; so the repairs stay within their rate

    def tunnel(self, far: int, drops: Drops, near: int | None = None) -> None:
        near = self.victim if near is None else near
        for sender, to in (far, near), (near, far):
            env = self.envs[sender]
            heard = partial(self._heard, sender, to, drops)
            env.broadcast = partial(self._broadcast, env.broadcast, heard)
            env.unicast = partial(self._unicast, env.unicast, heard, to)

    def _broadcast(self, send: Callable, heard: Callable, datagram: bytes) -> None:
        send(datagram)
        if not wire.flags_of(datagram) & wire.COPY:
            heard(datagram)

    def _unicast(self, send: Callable, heard: Callable, other_end: int, to: int, datagram: bytes) -> None:
        send(to, datagram)
        if to == other_end:
            heard(datagram)

    def _heard(self, sender: int, to: int, drops: Drops, datagram: bytes) -> None:
        kinds = {type(m.message if type(m) is wire.Relay else m) for m in wire.decode(datagram, True).messages}
        if kinds & {wire.Grant, wire.Attached, wire.AskPlace}:
            self.granted_at = self.time
        from_device = type(self.brokers[sender]) is Device  # whose own channel would fail, and bar the broker
        if from_device or not drops(kinds, self.time - self.granted_at):
            delay = max(self.delays.get(kind, 0.001) for kind in kinds)
            self.at(self.time + delay, lambda: self.brokers[to].datagram_received(datagram, None, self.source(sender)))

    def subscribe(self) -> None:
        self.brokers[0].attach("program", lambda event: None)
        self.brokers[self.victim].attach("program", lambda event: self.got.add(event.attributes["n"]))
        self.brokers[self.victim].subscribe("program", "n >= 0")

    def delivered_of(self, events: int) -> int:
        for n in range(events):
            self.brokers[0].publish("program", {"n": n})
            self.run(0.1)
        self.run(1.0)
        return len(self.got)

    def detours(self) -> list[dict]:
        return [record for record in self.of_kind("refused") if "fail in a row" in record["what"]]


# The true links, the victim, the true link that fades, and the false neighbors.
LAYOUTS = {
    "a neighbor of the leader": ([0, 1, 2], 2, (1, 2), [0]),
    "a way that is deeper than the victim was": ([0, 1, 2, 3, 4], 4, (3, 4), [0]),
    "a way beyond the reach of a request": (list(range(13)), 12, (1, 2), [0]),
    "three false neighbors": ([0, 1, 2, 3, 4], 4, (3, 4), [0, 1, 2]),
}


@pytest.mark.parametrize("drops", DROPS)
@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_tree_returns_to_the_true_way(layout, drops):
    chain, victim, fading, false = LAYOUTS[layout]
    world = Tunneled(len(chain), victim)
    world.link(*chain)
    world.subscribe()
    world.run(8.0)
    for far in false:
        world.tunnel(far, DROPS[drops])
    world.run(3.0)
    world.unlink(*fading)
    world.run(3.0)
    world.link(*fading)
    world.run(30.0 * len(false))  # the bound of docs/security.md
    world.records.clear()
    assert world.delivered_of(60) == 60
    assert not world.of_kind("link_lost")


@pytest.mark.parametrize("drops", ["data", "data after a while"])
@pytest.mark.parametrize("false", [[0], [0, 1, 2]])
def test_the_colored_tree_returns_to_the_true_way(false, drops):
    world = Tunneled(5, 4, tree="colored", strategy="colored", reconcile="strawman", diameter=6, lease=LEASE)
    world.link(*range(5))
    world.subscribe()
    world.run(8.0)
    for far in false:
        world.tunnel(far, DROPS[drops])
    world.run(3.0)
    world.unlink(3, 4)
    world.run(3.0)
    world.link(3, 4)
    world.run(detour.FAILURES * (LEASE + 2.0) * len(false))  # the bound of docs/security.md
    world.records.clear()
    assert world.delivered_of(200) == 200
    assert not world.of_kind("link_lost")


WAYS = {"the walk": [0, 1, 2, 3, 4, 5], "the route": [1, 2, 3, 4, 5, 0]}  # the part of a JOIN's way that he is on


@pytest.mark.parametrize("dropped", [wire.Offer, wire.Join, wire.Grant, wire.RelayAck, None])
@pytest.mark.parametrize("way", WAYS)
def test_a_healthy_false_link_does_not_stop_the_joins_of_others(way, dropped):
    """It goes from the first of a chain to the fourth. If he drops nothing, he passes joins on as late as he can."""
    chain, drops = WAYS[way], set()
    world = Tunneled(6, chain[5] or chain[0])
    world.link(*chain[:3])
    world.link(*chain[4:])
    world.subscribe()
    world.run(10.0)
    world.delays = {}
    world.tunnel(chain[0], lambda kinds, _: bool(kinds & drops), near=chain[3])
    world.run(5.0)
    assert world.brokers[chain[3]].tree.parent == chain[0]
    drops.add(dropped)
    world.delays = {} if dropped else {wire.Join: 0.33, wire.Grant: 0.33}
    world.link(*chain)
    world.run(30.0)  # the bound of docs/security.md
    assert world.delivered_of(20) == 20


class Rotating(Tunneled):
    """He leaves out the seeker's own requests, so each false link opens at another node than the one before."""

    def _heard(self, sender: int, to: int, drops: Drops, datagram: bytes) -> None:
        if not any(type(one) is wire.Rreq and len(one.hops) == 1 for one in wire.decode(datagram, True).messages):
            super()._heard(sender, to, drops, datagram)


@pytest.mark.parametrize(("near", "far"), [([3, 4], [0]), ([3, 4, 5], [0]), ([3, 4], [0, 2]), ([13, 14], [0])])
def test_false_links_that_take_turns_are_avoided_too(near, far):
    """In the last case, the true way is beyond the reach of a request."""
    world = Rotating(near[-1] + 1, near[-1])
    world.link(*world.brokers)
    world.subscribe()
    world.run(8.0)
    world.delays = {}
    for one, other in product(near, far):
        if (other, one) != (2, 3):
            world.tunnel(other, lambda kinds, age: wire.Reset in kinds or wire.Data in kinds and age > 0.02, near=one)
    world.run(3.0)
    world.unlink(2, 3)
    world.run(3.0)
    world.link(2, 3)
    world.run(30.0 * len(near) * len(far))  # the bound of docs/security.md
    world.records.clear()
    assert world.delivered_of(100) == 100
    assert not world.of_kind("link_lost")


@pytest.mark.parametrize("victim", [7, 18], ids=["near the true way", "beyond the reach of a request"])
def test_ways_that_never_become_links_do_not_use_up_the_detours(victim):
    """He passes their replies only for as long as a detour lasts, and their grants never."""
    decoys = 3
    world = Tunneled(victim + 1, victim)
    world.link(*world.brokers)
    world.subscribe()
    world.run(20.0)

    def decoy(kinds: set[type], _: float) -> bool:
        sought_at = max((record["t"] for record in world.of_kind("link_lost", victim)), default=0.0)
        return wire.Grant in kinds or wire.Rrep in kinds and world.time - sought_at > 3.1

    world.tunnel(0, DROPS["activation"])
    for far in range(1, decoys + 1):
        world.tunnel(far, decoy)
    world.run(3.0)
    world.unlink(6, 7)
    world.run(3.0)
    world.link(6, 7)
    world.run(30.0 * (1 + decoys))
    assert world.delivered_of(60) == 60


@pytest.mark.parametrize("late", [0.0, 0.04], ids=["prompt", "the true reply is late"])
def test_a_false_link_that_always_works_for_a_while_does_not_keep_the_true_way_from_its_turn(late):
    world = Tunneled(3, 2)
    world.link(0, 1, 2)
    world.run(8.0)
    world.tunnel(0, lambda kinds, age: False)
    world.run(3.0)
    world.unlink(1, 2)
    world.run(3.0)
    world.link(1, 2)
    send = world.envs[1].unicast
    world.envs[1].unicast = lambda *told: world.at(world.time + late, partial(send, *told))
    for _ in range(detour.FAILURES):
        world.run(detour.YOUNG + 3.0)
        world.brokers[0].tree.link_failed(world.brokers[0].tree.links[2], "unanswered")
    world.run(3.0)
    assert world.brokers[2].tree.parent == 1 and not world.detours()


def test_a_link_does_not_count_as_good_because_its_little_news_came_late():
    world = RadioWorld(2, secret="emulated", leader_losses=20)
    leader = world.brokers[0].tree
    beacon, leader._beacon = leader._beacon, lambda: None
    for _ in range(detour.FAILURES):
        world.link(0, 1)
        world.run(detour.YOUNG + 4.0)
        beacon()
        world.run(0.5)
        world.unlink(0, 1)
        world.run(6.0)
    assert len(world.of_kind("refused")) == 1


def test_the_only_neighbor_is_avoided_seldom_and_taken_again():
    world = Tunneled(2, 1)
    world.subscribe()
    world.tunnel(0, lambda kinds, age: world.time < 60.0 and DROPS["activation"](kinds, age))
    world.run(65.0)
    assert 2 <= len(world.detours()) <= 4
    assert world.delivered_of(20) == 20


@pytest.mark.parametrize(
    ("secret", "lasts", "detours"), [("emulated", 4, 1), ("emulated", detour.YOUNG + 3, 0), ("", 4, 0)]
)
def test_only_young_links_count_and_only_with_a_key(secret, lasts, detours):
    world = RadioWorld(2, secret=secret)
    for _ in range(detour.FAILURES):
        world.link(0, 1)
        world.run(lasts)
        world.unlink(0, 1)
        world.run(6.0)
    assert len(world.of_kind("link_lost", 1)) == detour.FAILURES
    assert len(world.of_kind("refused")) == detours


def test_a_true_neighbor_that_once_failed_gets_another_chance():
    world = Tunneled(3, 2)
    world.link(0, 1)
    world.subscribe()
    world.run(5.0)
    for _ in range(detour.FAILURES):
        world.link(1, 2)
        world.run(4.0)
        world.unlink(1, 2)
        world.run(6.0)
    world.tunnel(0, DROPS["activation"])
    world.run(3.0)
    world.link(1, 2)
    world.run(30.0)
    assert "neighbor 1 " in world.detours()[0]["what"]
    assert world.delivered_of(20) == 20


@pytest.mark.parametrize("false", [[0], [0, 1]])
@pytest.mark.parametrize("drops", ["data", "data after a while"])
def test_a_device_returns_to_the_true_broker(drops, false):
    world = Tunneled(4, 3, device=True)
    world.link(0, 1, 2, 3)
    world.subscribe()
    world.run(8.0)
    for far in false:
        world.tunnel(far, DROPS[drops])
    world.run(3.0)
    world.brokers[3].move_out()
    world.run(1.0)
    world.brokers[3].move_in()
    assert world.delivered_of(300 * len(false)) == 300 * len(false)  # the brokers have kept what came meanwhile
    assert len(world.of_kind("moved_in")) == 2 + len(false)
    assert world.brokers[3].broker == 2


def test_false_brokers_whose_attachments_last_do_not_keep_the_true_one_from_its_turn():
    world = Tunneled(4, 3, device=True)
    world.link(0, 1, 2, 3)
    world.run(8.0)
    for far in (0, 1):
        world.tunnel(far, lambda kinds, age: wire.Served in kinds and age > session.EARLY + 3)
    world.run(4.0)
    world.brokers[3].move_out()
    world.run(1.0)
    world.brokers[3].move_in()
    world.run(60.0)
    assert [record["broker"] for record in world.of_kind("moved_in")] in ([2, 0, 1, 2], [2, 1, 0, 2])


def test_nor_do_many_that_never_let_the_device_in():
    world = Tunneled(10, 9, device=True)
    world.link(*range(10))
    world.run(8.0)
    world.delays = {wire.Invite: 0.55}
    for far in range(8):
        world.tunnel(far, lambda kinds, _: wire.Attached in kinds)
    world.run(4.0)
    world.brokers[9].move_out()
    world.run(1.0)
    world.brokers[9].move_in()
    world.run(20.0)
    assert world.brokers[9].broker == 8


def test_a_false_broker_that_is_heard_better_lures_a_device_seldom():
    world = Tunneled(3, 2, device=True)
    world.link(0, 1, 2)
    world.subscribe()
    world.run(8.0)
    send, beacon = world.envs[1].broadcast, count()
    world.envs[1].broadcast = lambda datagram: next(beacon) % 5 in (1, 3) or send(datagram)
    world.tunnel(0, DROPS["data"])
    world.run(90.0 + (beacons.FAILURES - 1) * beacons.STAY + beacons.FORGIVEN)
    assert [record["broker"] for record in world.of_kind("moved_in")].count(0) == beacons.FAILURES + 1


@pytest.mark.parametrize(("lasts", "asked", "rank"), [(4.0, False, -1), (4.0, True, 0), (session.EARLY + 5, False, 0)])
def test_a_broker_is_not_blamed_for_long_attachments_or_for_programs_and_serves_if_alone(lasts, asked, rank):
    world = Tunneled(2, 1, device=True)
    device = world.brokers[1]
    for _ in range(beacons.FAILURES):
        world.link(0, 1)
        device.move_in()
        world.run(lasts)
        if asked:
            device.move_out()
        world.unlink(0, 1)
        world.run(6.0)
    assert device._beacons._of[0].rank(world.time) == rank
    world.link(0, 1)
    device.move_in()
    world.run(3.0)
    assert device.broker == 0


@pytest.mark.parametrize(("sender", "to"), [(2, 0), (0, 2)])
def test_a_link_that_only_trickles_ends(sender, to):
    """He holds one end's data and passes it on one datagram at a time, before its channel would give up."""
    world = Tunneled(3, 2)
    world.link(0, 1)
    world.run(6.0)
    world.tunnel(0, lambda kinds, age: False)
    world.run(3.0)
    world.link(1, 2)
    got = []
    world.brokers[to].attach("program", got.append)
    world.brokers[to].subscribe("program", "*")
    world.brokers[sender].attach("program", lambda event: None)
    world.run(3.0)
    assert world.brokers[2].tree.parent == 0
    received, held = world.brokers[to].datagram_received, {}

    def hold(datagram: bytes, *rest: Any) -> bool:
        opened = wire.decode(datagram, True)
        data = [one for one in opened.messages if type(one) is wire.Data]
        if not data or rest[1] != world.source(sender):
            return received(datagram, *rest)
        held[data[0].addressees[0]] = partial(received, datagram, *rest)
        return False

    def drip(number: int) -> None:
        if due := next((passes for (_, _, sequence), passes in held.items() if sequence == number), None):
            due()
        world.at(world.time + 0.9, partial(drip, number + bool(due)))

    world.brokers[to].datagram_received = hold
    for n in range(200):
        world.brokers[sender].publish("program", {"n": n}, bytes(900))
        world.run(0.1)
        if n == 0:
            drip(min(sequence for _, _, sequence in held))
    assert world.of_kind("link_lost", sender)[0]["reason"] == "channel"
    assert world.brokers[2].tree.parent == 1
    assert got[-1].attributes["n"] == 199


def test_a_dead_link_counts_although_a_deep_node_notices_it_late():
    """He also drops the parent's word that the link is over, so only the leader's silence ends it."""
    world = Tunneled(8, 7)
    world.link(*range(8))
    world.subscribe()
    world.run(10.0)
    world.tunnel(5, lambda kinds, age: bool(kinds & {wire.Leave, wire.Reset}) or wire.Data in kinds and age > 0.5)
    world.run(3.0)
    world.unlink(6, 7)
    world.run(3.0)
    world.link(6, 7)
    world.run(50.0)
    assert [record["reason"] for record in world.of_kind("link_lost", 7)[1:]] == ["no_leader"] * detour.FAILURES
    assert world.delivered_of(20) == 20


def test_an_honest_link_that_is_only_slow_goes_on():
    """At 50 kbit/s, an event of 30 kB takes as long as a message may be in flight."""
    world, free, got = RadioWorld(2, secret="emulated"), [0.0, 0.0], []
    world.link(0, 1)
    world.brokers[0].attach("program", got.append)
    world.brokers[0].subscribe("program", "*")
    world.brokers[1].attach("program", lambda event: None)
    world.run(8.0)

    def transmit(sender: int, receiver: int, datagram: bytes) -> bool:
        if free[sender] - world.time < 3.0:  # the radio's queue has room
            free[sender] = max(free[sender], world.time) + (len(datagram) + 60) * 8 / 50e3
            world.at(free[sender], lambda: world.arrive(sender, receiver, datagram))
        return True

    world.transmit = transmit
    for n in range(4):
        world.brokers[1].publish("program", {"n": n}, bytes(30_000))
        world.run(15.0)
    assert len(got) == 4 and not world.of_kind("link_lost")


def test_a_members_flushes_do_not_make_an_honest_link_seem_stalled():
    world, got = RadioWorld(4, secret="emulated", reconcile="notified"), []
    world.link(0, 1, 2)
    world.link(1, 3)
    world.brokers[0].attach("program", got.append)
    world.brokers[0].subscribe("program", "*")
    world.brokers[1].attach("program", lambda event: None)
    world.run(10.0)
    for number in range(144):
        member = world.brokers[2 + number % 2]
        member.links.send(list(member.routing.links), wire.Flush((50, 51, number + 1), ()))
    world.run(0.5)
    world.brokers[1].publish("program", {}, bytes(32_000))
    world.run(25.0)
    assert len(got) == 1 and not world.of_kind("link_lost")


def test_a_members_burst_of_made_up_answers_ends_no_honest_link():
    chain, numbers = deaf.Chain(1, secret="emulated"), count(10)
    chain.attract(1, pause=1e6)
    route = (*range(10**6, 10**6 + 40), 0, deaf.VICTIM, deaf.FIRST)

    def burst() -> None:
        for number in islice(numbers, 128):
            chain.say(deaf.FIRST, wire.Relay(number, wire.Refuse(number, route, (), "gone")))

    chain.records.clear()
    chain.every(2.0, burst, float("inf"))
    chain.stream(10)
    assert not [record for record in chain.kinds("link_lost") if record[-1]["neighbor"] < deaf.FIRST]


@pytest.mark.parametrize("held", [0.0, 6.0, 12.0])
def test_a_link_that_brings_beacons_but_carries_no_event_has_failed(held):
    """He holds back the parent's SUB, drops the child's events, and ends the link before its channel would.

    These channels are patient. With the defaults, he needs exact timing."""
    world, got, child, fading = Tunneled(13, 12, channel_give_up=15.0, leader_losses=8), [], 12, (1, 2)
    world.link(*world.brokers)
    world.brokers[0].attach("program", got.append)
    world.brokers[0].subscribe("program", "*")
    world.brokers[child].attach("program", lambda event: None)
    world.run(12.0)
    heard, world.delays = world._heard, {}

    def hollow(sender: int, to: int, drops: Drops, datagram: bytes) -> None:
        carried = {type(one.message) for one in wire.decode(datagram, True).messages if type(one) is wire.Data}
        if sender == 0 and wire.Sub in carried:
            world.at(max(world.time, world.granted_at + held), partial(heard, sender, to, drops, datagram))
        elif wire.Event not in carried:
            heard(sender, to, drops, datagram)

    world._heard = hollow
    world.tunnel(0, lambda kinds, age: False)
    world.run(3.0)
    world.unlink(*fading)
    world.run(3.0)
    world.link(*fading)
    for n in range(600):
        world.brokers[child].publish("program", {"n": n})
        world.run(0.1)
        if world.time - world.granted_at > detour.YOUNG + 3 and (link := world.brokers[0].tree.links.get(child)):
            world.brokers[0].tree.link_failed(link, "unanswered")
    assert [event.attributes["n"] for event in got[-150:]] == list(range(450, 600))


@pytest.mark.parametrize("passed", [0.0, 0.5], ids=["no beacon", "one beacon"])
@pytest.mark.parametrize("near", [[6], [3], [1, 6]], ids=str)
def test_a_merge_with_a_silent_island_does_not_tear_a_healthy_tree_apart(near, passed):
    """He relays host 0, which is alone, but drops its data after so many s of each link."""
    world = Tunneled(7, 6)
    world.link(*range(1, 7))
    world.subscribe()
    world.brokers[1].attach("program", lambda event: None)
    world.run(20.0)
    heard, world.delays = world._heard, {wire.Data: 0.03}  # so that the ACK comes alone
    world._heard = lambda sender, to, drops, datagram: heard(sender, to, (lambda *_: 0) if sender else drops, datagram)
    for host in near:
        world.tunnel(0, lambda kinds, age: bool(kinds & {wire.Data, wire.Leave, wire.Reset}) and age >= passed, host)
    for n in range(180):
        world.brokers[1].publish("program", {"n": n})
        world.run(0.5)
    world.run(10.0)
    assert sum(record["neighbor"] == 0 for record in world.of_kind("link_lost")) >= 3
    assert len(world.got) == 180


@pytest.mark.parametrize(("times", "worked"), [([0, 2, 4, 6], 6), ([0, 6, 6, 6], 2), ([6, 6, 6, 6], 0)])
def test_beacons_that_were_held_back_do_not_count_as_service(times, worked):
    service = detour.Service(2.0)
    for now in times:
        service.news(now, sent=0, acknowledged=0)
    assert service.seconds == worked
