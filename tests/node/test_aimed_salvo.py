"""A crowd of ids arranges for much work to be due at one moment. A node's other timers must not wait for all of it."""

from __future__ import annotations

import heapq
from collections.abc import Callable

import pytest

from roamcast.node import allowance, wire
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.roaming import handoff, identity
from roamcast.node.roaming.sealing import Sealer, Secrets
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld

CROWD = range(100, 112)
WORK = 0.25  # s that each id costs


class Slow(RadioWorld):
    """One broker whose clock goes on while it works, as a real one's does."""

    def __init__(self) -> None:
        super().__init__(1)
        self.latest = 0.0  # s that a timer has waited at worst
        self.run(3.0)

    def run(self, seconds: float) -> None:
        until = self.time + seconds
        while self.heap and self.heap[0][0] <= until:
            due, _, action = heapq.heappop(self.heap)
            self.time, self.latest = max(self.time, due), max(self.latest, self.time - due)
            action()
        self.time = max(self.time, until)

    def works_at(self, kind: str) -> None:
        """Each record of this kind stands for WORK."""
        record = self.envs[0].record

        def slowly(made: str, **fields: object) -> None:
            self.time += WORK * (made == kind)
            record(made, **fields)

        self.envs[0].record = slowly


def paused_channels(intruder: Intruder) -> str:
    """Each link exceeds its allowance, so a timer delivers what follows."""
    intruder.broker.attach("c", lambda event: None)
    intruder.broker.subscribe("c", "*")
    for name in CROWD:
        intruder.meet(name)
        link = intruder.join(name)
        for _ in range(2):
            intruder.tell(link, *[wire.Leader(1, 1, 1, 0, False, ())] * (allowance.PASSED_ON // 2))
        intruder.tell(link, wire.Leader(1, 1, 1, 0, False, ()), wire.Event(name, 1, 1, 0.0, 0, {}, b""))
    return "delivered"


def attach(intruder: Intruder, name: int, holders: tuple = (), signer: bytes = b"") -> LinkId:
    broker = intruder.broker
    intruder.say(name, wire.Knock(5))
    invite = broker.sessions._door._invites[Peer(name, 1), 5][0]
    plain = wire.Attach(5, 1, holders, ((),) * len(holders), signer, b"", b"", b"", b"")
    secrets = Secrets(bytes(16), (bytes(16),) * len(holders))
    intruder.say(name, Sealer(Peer(name, 1), b"").seal(secrets, broker.me, invite, plain))
    return LinkId.between(name, intruder.node, 5)


def unanswered_handoffs(intruder: Intruder) -> str:
    """Each device names a former broker that does not exist, so a timer serves it."""
    for name in CROWD:
        intruder.tell(attach(intruder, name, ((77, 1, 0),)), wire.MoveIn(0))
    return "handoff_waited"


@pytest.mark.parametrize("salvo", [paused_channels, unanswered_handoffs])
def test_timers_wait_for_one_id_of_a_crowd_and_not_for_all(salvo: Callable[[Intruder], str]):
    world = Slow()
    kind = salvo(Intruder(world, 0))
    world.works_at(kind)
    world.run(2.0 + len(CROWD) * WORK)
    assert len(world.of_kind(kind)) >= len(CROWD) // 2  # the others have fallen silent meanwhile
    assert WORK / 2 < world.latest <= 2 * WORK + 1e-6


def test_an_old_link_does_not_wait_for_the_whole_crowd_before_each_event(monkeypatch):
    """Each event uses up the intake here, as one for many devices does, and takes 2 ms."""
    world = Slow()
    intruder, links, order = Intruder(world, 0), [], []
    for child in range(100, 200):
        intruder.meet(child)
        links.append(intruder.join(child))

    def handle(link: LinkId, message: wire.Message) -> None:
        order.append(link)
        world.time += 0.002
        intruder.broker.links.intake.spend(2 * allowance.STEPS)

    monkeypatch.setattr(intruder.broker, "link_message", handle)
    for link in reversed(links):
        intruder.tell(link, *[wire.Event(7, 1, number, 0.0, 0, {}, b"") for number in range(16)])
    order.clear()
    world.run(0.5)
    assert order.count(links[0]) == 15 and set(order) == set(links)


TRANSIT: dict[str, Callable[[int, int], wire.Message]] = {  # by its number and sender, from there to 99
    "FETCH": lambda n, me: wire.Fetch(0, 0, 0, b"", (me, 0, 99)),
    "HANDED": lambda n, me: wire.Handed(9, n, "", 0, True, (), b"", (me, 0, 99)),
    "STOP on its way": lambda n, me: wire.Stop(9, 1, 1, n, (), b"", (), (me,), (me, 0, 99)),
    "STOP to all": lambda n, me: wire.Stop(9, 1, 1, n, (), b"", (), (me,), ()),
}


@pytest.mark.parametrize("name", TRANSIT)
def test_tiny_messages_in_transit_leave_a_short_queue_for_events(name):
    world = RadioWorld(1)
    world.run(1.0)
    intruder = Intruder(world, 0)
    intruder.meet(99)
    far = intruder.join(99)
    for child in CROWD:
        intruder.meet(child)
        intruder.tell(intruder.join(child), *[TRANSIT[name](number, child) for number in range(32)])
        world.run(0.001)
    assert 64 < len(intruder.broker.links._links[far].queue) <= 128


SALVOS: dict[str, tuple[dict, Callable[[int, int], wire.Message]]] = {  # settings; a message by its number and sender
    "events at the hop limit": ({}, lambda n, me: wire.Event(7, 1, n, 0.0, 255, {"z": 0}, b"")),
    "late ones": ({}, lambda n, me: wire.Late(0, wire.Event(7, 1, n, 0.0, 255, {"z": 0}, b""))),
    "STOP": ({}, lambda n, me: wire.Stop(9, 1, 1, n, (), b"", (), (me,), ())),
    "HANDED": ({}, lambda n, me: wire.Handed(9, n, "", 0, True, (), b"", (me, 0, 199))),
    "COST_BROADCAST": ({"optimize": "mst"}, lambda n, me: wire.CostBroadcast((me,), (1.0,), (), b"")),
    "ZONE": ({"optimize": "associativity"}, lambda n, me: wire.Zone(())),
    "DREQ": ({"optimize": "associativity"}, lambda n, me: wire.Dreq(n, (me,), (), (), 0.0, False)),
    "NREP": ({"optimize": "associativity"}, lambda n, me: wire.Nrep(1, 1, True)),
}


@pytest.mark.parametrize("name", SALVOS)
def test_one_input_handles_few_messages_that_visit_a_crowd_of_links_and_the_rest_follow(name, monkeypatch):
    settings, message = SALVOS[name]
    world = RadioWorld(1, **settings)
    world.run(1.0)
    intruder, links, handled = Intruder(world, 0), [], []
    for child in range(100, 200):
        intruder.meet(child)
        links.append(intruder.join(child))
        intruder.tell(links[-1], wire.Sub((parse("z exists"),), None))
    world.run(0.05)
    handle = intruder.broker.link_message
    monkeypatch.setattr(intruder.broker, "link_message", lambda *what: (handled.append(what), handle(*what)))
    intruder.tell(links[0], *[message(number, 100) for number in range(24)])
    assert 0 < len(handled) <= 11
    world.run(0.1)
    assert len(handled) == 24


def test_all_neighbors_together_have_few_signatures_of_devices_checked():
    world = RadioWorld(1)
    world.run(3.0)
    intruder = Intruder(world, 0)
    attach(intruder, 9, signer=identity.public(b"key"))
    for name in CROWD:
        intruder.meet(name)
        stops = (wire.Stop(9, 1, 2, request, (), b"", (), (name,), (name, 0)) for request in range(handoff.SIGNATURES))
        intruder.tell(intruder.join(name), *stops)
    intruder.broker.flush_records()
    dropped = {one["reason"]: one["datagrams"] for one in world.of_kind("traffic")[-1]["dropped"]}
    assert dropped["bad_proof"] == handoff.ALL_SIGNATURES[0] and dropped["too_often"] and world.of_kind("refused")
