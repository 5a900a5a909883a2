"""Short messages draw whole tables and replays only at one rate, however many ids send them."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.routing import retelling
from tests.node.attacked_chain import Field
from tests.node.intruder import Intruder

NAMES, SECONDS = range(100, 104), 4.0
BURST, RATE = 100_000, 20_000  # bytes, and per second; less than a node's, so that the tests are short
BOUND = 1.5 * (BURST + RATE * (SECONDS + 2))  # with the envelopes, and what may be overdrawn


class Attack:
    """Children of the last broker, which has a table of so many kB. They acknowledge everything."""

    def __init__(self, size, **config):
        self.field = field = Field(**config)
        self.victim, self.intruder = field.brokers[2], Intruder(field, 2)
        for number in range(size):
            self.victim.subscribe("c", f'a = "{number:04}{"z" * 980}"')
        field.run(1.0)
        self.links, self.drawn = {}, 0
        for name in NAMES:
            self.intruder.meet(name)
            self.links[name] = self.intruder.join(name)
        field.every(0.5, 30.0, lambda _: [self.intruder.beacon(name) for name in NAMES])
        field.every(0.02, 30.0, lambda _: [self.intruder.acknowledge(link) for link in self.links.values()])
        field.run(1.0)
        send = self.victim.links.send

        def counting(links, message):
            self.drawn += len(wire.encode_message(message)) * sum(link.far_end(2) in NAMES for link in links)
            send(links, message)

        self.victim.links.send = counting

    def rejoin(self, turn):
        name = NAMES[turn % len(NAMES)]
        self.links[name] = self.intruder.join(name)
        return self.links[name]

    def tell_all(self, message):
        for link in self.links.values():
            self.intruder.tell(link, message)

    def run(self, pause, action):
        """The bytes that it draws. No event may be lost."""
        field = self.field
        for turn in range(round(SECONDS / pause)):
            field.published.append(field.brokers[0].publish("c", {"x": turn}))
            action(turn)
            field.run(pause)
        assert len(field.got) == len(field.published)
        return self.drawn


@pytest.fixture(autouse=True)
def small_rates(monkeypatch):
    monkeypatch.setattr(retelling, "FILTERS", (BURST, RATE))
    monkeypatch.setattr(retelling, "EVENTS", (BURST, RATE))


@pytest.mark.parametrize(
    ("size", "config"),
    [(30, {}), (60, {}), (30, {"forwarding": "covering"}), (30, {"strategy": "leased"}), (30, {"strategy": "wrapped"})],
    ids=str,
)
def test_children_that_join_again_and_again(size, config):
    attack = Attack(size, **config)
    assert attack.run(0.1, attack.rejoin) < BOUND
    assert any("told again" in one["what"] for one in attack.field.of_kind("refused", 2))


@pytest.mark.parametrize("config", [{}, {"strategy": "leased"}, {"strategy": "wrapped"}], ids=str)
def test_an_honest_newcomer_loses_nothing_and_is_told_all_in_the_end(config):
    attack = Attack(30, **config)
    field = attack.field
    field.hears[3] = set()
    newcomer = field.boot(3)
    newcomer.attach("c", print)
    attack.run(0.1, lambda turn: (attack.rejoin(turn), turn == 8 and field.link(2, 3)))
    newcomer.publish("c", {"x": -1})
    field.run(0.2)
    assert -1 in field.got
    field.run(20.0)
    (told,) = [filters for hop, filters in newcomer.routing.snapshot().items() if hop in newcomer.routing.links]
    assert len(told) == 31


@pytest.mark.parametrize("forwarding", ["identity", "merging"])
def test_children_that_ask_for_snapshots(forwarding):
    attack = Attack(60, forwarding=forwarding)

    def ask(_):
        for link in attack.links.values():
            attack.intruder.tell(link, wire.Resync(attack.victim.routing.links[link].position))

    attack.field.run(8.0)
    attack.drawn = 0
    assert attack.run(0.5, ask) < BOUND


def test_a_snapshot_beyond_the_rate_still_heals():
    attack = Attack(30)
    field, middle = attack.field, attack.field.brokers[1].routing
    (link,) = [link for link in middle.links if link.far_end(1) == 2]
    attack.victim.routing.retold.charge(BURST + 8 * RATE)
    middle.restore(link, {})
    field.run(2.0)
    assert list(middle.table.filters_of(link).values()) == [parse("*")]
    field.run(20.0)
    assert len(middle.table.filters_of(link)) == 31


def test_a_filter_that_covers_all_comes_and_goes():
    attack, wide = Attack(30, forwarding="covering"), parse("a exists")
    flips = wire.Sub((wide,), None), wire.Unsub((wide.hash,))
    assert attack.run(0.2, lambda turn: attack.intruder.tell(attack.links[100], flips[turn % 2])) < BOUND


def test_an_advertisement_comes_and_goes():
    attack, wide = Attack(30, advertisements="on"), parse("a exists")
    attack.field.brokers[0].advertise("c", "x exists")
    flips = wire.Adv((wide,)), wire.Unadv((wide.hash,))
    attack.field.run(1.0)
    assert attack.run(0.2, lambda turn: attack.tell_all(flips[turn % 2])) < BOUND


def test_new_links_that_ask_for_replay():
    attack, everything = Attack(0), wire.Sub((parse("big exists"),), 65535)

    def ask(turn):
        attack.victim.publish("c", {"big": 1}, bytes(16000 if turn % 20 == 0 else 0))
        attack.intruder.tell(attack.rejoin(turn), everything)

    assert attack.run(0.1, ask) < BOUND + 2 * 16000 * len(NAMES)
