"""Neighbors that each keep their allowance must not make a broker exceed its own, so that events wait behind it."""

from __future__ import annotations

from functools import partial

import pytest

from roamcast.node import allowance, wire
from roamcast.node.allowance import FILTERS
from roamcast.node.filters import parse
from roamcast.node.routing import pace
from tests.node.test_aimed import grown, say


def snapshot(liar: int, turn: int) -> list[wire.Message]:
    """Each causes a SUB and an UNSUB."""
    return [wire.Snapshot(0, True, (parse(f"x{liar} = {turn}"),))]


def toggle(liar: int, turn: int) -> list[wire.Message]:
    one = parse(f"x{liar} = {turn // 2}")
    return [wire.Unsub((one.hash,)) if turn % 2 else wire.Sub((one,), None)]


@pytest.fixture(autouse=True)
def small_burst(monkeypatch):
    """So that it is soon used up."""
    for module in (allowance, pace):
        monkeypatch.setattr(module, "FILTERS", 64)


@pytest.mark.parametrize(
    ("message", "members", "config"),
    [
        (snapshot, 1, {}),
        (toggle, 2, {}),
        (toggle, 2, {"forwarding": "covering"}),
        (snapshot, 1, {"strategy": "hierarchical"}),
    ],
    ids=lambda value: getattr(value, "__name__", str(value)),
)
def test_events_do_not_wait_behind_the_changes_of_others(message, members, config):
    """Each event from above has a new subscription just before it."""
    liars = range(2, 2 + members)
    world, got = grown((0, 1), *((1, liar) for liar in liars), **config), []
    for node in (0, 1):
        world.brokers[node].attach("c", got.append)
    world.brokers[0].subscribe("c", "up exists")
    link = world.brokers[1].tree.links[0]
    before = world.brokers[1].links.sent_position(link)
    for turn in range(180):
        for liar in liars:
            world.at(world.time + liar / 300, partial(say, world, liar, 1, *message(liar, turn)))
        if turn % 20 == 0:
            world.brokers[1].subscribe("c", f"down = {turn}")
        elif turn % 20 == 2:
            world.brokers[1].publish("c", {"up": turn})
            world.brokers[0].publish("c", {"down": turn - 2})
        elif turn % 20 == 4:
            assert len(got) == 2 * (turn // 20 + 1)
        world.run(1 / 60)
    changes = world.brokers[1].links.sent_position(link) - before - len(got) // 2
    assert changes <= pace.PACE_SHARE * (64 + 3 * allowance.FILTERS_A_SECOND) + 4  # a batch may overdraw
    world.run(2)
    assert not world.of_kind("link_lost") and not world.of_kind("refused", 0)
    assert [one["limit"] for one in world.of_kind("refused", 1) if str(link) in one["what"]] == [48]
    told = world.brokers[0].routing.table.filters_of(link)
    wanted = {key for key, _ in world.brokers[1].routing.table} - {parse("up exists").hash}
    assert set(told) == wanted  # without the umbrella


def test_the_umbrella_itself_keeps_the_pace():
    """Each filter is gone before the next slice, so nothing else is left to tell."""
    world = grown((0, 1), (1, 2), (1, 3))
    for turn in range(180):
        liar = 2 + turn % 2
        say(world, liar, 1, *toggle(liar, 2 * turn), *toggle(liar, 2 * turn + 1))
        world.run(1 / 60)
    assert world.of_kind("refused", 1) and not world.of_kind("refused", 0)


HEALING = {"lease": 2.0, "refresh": 0.5, "hop_delay_max": 0.1, "diameter": 4}


def for_tables(world, liar: int, message: wire.Message, turn: int) -> wire.Message:
    """The two tables in use get every other pair of messages."""
    routing, age = world.brokers[liar].routing, -1 - turn // 2 % 2
    if world.config.strategy == "leased":
        return message
    table = routing.tables[age]
    return wire.ForTable(table.color if world.config.tree == "colored" else [*table.tags.values()][0], message)


@pytest.mark.parametrize(
    "config",
    [
        {"strategy": "leased"},
        {"strategy": "leased", "forwarding": "covering"},
        {"strategy": "wrapped"},
        {"strategy": "colored", "tree": "colored"},
    ],
    ids=str,
)
def test_leases_and_several_tables_keep_one_pace(config):
    liars = range(2, 6)
    world, got = grown((0, 1), *((1, liar) for liar in liars), **HEALING | config), []
    for node in (0, 1):
        world.brokers[node].attach("c", got.append)
    world.brokers[0].subscribe("c", "up exists")
    world.brokers[1].subscribe("c", "always exists")
    for turn in range(300):
        for liar in liars:
            say(world, liar, 1, for_tables(world, liar, *toggle(liar, turn), turn))
            world.run(1 / 200)
        if turn % 20 == 0:
            world.brokers[1].subscribe("c", f"down = {turn}")
        elif turn % 20 == 2:
            world.brokers[1].publish("c", {"up": turn})
            world.brokers[0].publish("c", {"down": turn - 2})
            world.brokers[0].publish("c", {"always": turn})
        elif turn % 20 == 4:
            assert len(got) == 3 * (turn // 20 + 1)
    world.run(3 * world.config.lease)
    assert not world.of_kind("link_lost") and not world.of_kind("refused", 0)
    told = world.brokers[0].routing.snapshot()[next(iter(world.brokers[0].routing.links))]
    assert len(told) == 16 and parse("*").hash not in told


@pytest.mark.parametrize("config", [{}, {"forwarding": "simple"}, {"forwarding": "covering"}], ids=str)
def test_long_filters_that_come_and_go_do_not_overflow_a_link(monkeypatch, config):
    """The allowance counts messages, and lets far more bytes through at once than a channel holds."""
    for module in (allowance, pace):
        monkeypatch.setattr(module, "FILTERS", FILTERS)
    world, got = grown((0, 1), **config), []
    long = parse(" and ".join(f'a{number} = "{"z" * 1000}"' for number in range(4)))
    for node in (0, 1):
        world.brokers[node].attach("c", got.append)
    for _ in range(150):
        for change in (world.brokers[0].subscribe, world.brokers[0].unsubscribe):
            change("c", long)
            world.run(1e-5)  # a program's requests are separate inputs
    world.brokers[0].subscribe("c", "x exists")
    world.run(1)
    world.brokers[1].publish("c", {"x": 1})
    world.run(1)
    assert not world.of_kind("link_lost") and len(got) == 1
    assert [str(one) for _, one in world.brokers[1].routing.table] == ["x exists"]
