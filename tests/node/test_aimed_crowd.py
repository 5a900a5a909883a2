"""A member that makes a broker crowded: with records, with STOPs and with tree links."""

from __future__ import annotations

import json
import shutil
from itertools import count
from random import Random

import pytest

from roamcast.emulation.field.logs import scan
from roamcast.node import schema, wire
from roamcast.node.filters import parse
from roamcast.node.routing import backlog, crowd, room
from roamcast.node.routing.forwarding import SubscriptionForwarding
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK
from roamcast.node.routing.told import UMBRELLA, Told
from roamcast.node.shell.logs import pieces
from tests.node import histories
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import DEVICE, begun, one, published
from tests.node.test_aimed_costly import Card
from tests.node.test_large_inputs import RECONCILERS
from tests.node.test_logs import BUDGET, kept, taken
from tests.node.test_members import history
from tests.support.field_logs import lines


# ---- records ----------------------------------------------------------------------------------------------
def link(card: Card, t: float, kind: str, number: int) -> None:
    reason = {"reason": "reset"} if kind == "link_lost" else {}
    card.offer(t, kind, link=f"3-{10 + number % 240}.{number:08x}", neighbor=10 + number % 240, **reason)


def crowded(path, budget: int, links: int) -> Card:
    card = Card(path, budget)
    for number in range(links):
        card.offer(0.0, "neighbor_up", neighbor=10 + number, epoch=1)
        link(card, 0.0, "link_gained", number)
    return card


def flood(card: Card, t: float, records: int) -> None:
    for _ in range(records):
        card.offer(t, "event_dropped", event="9.1.1", link="3-10.00000000", reason="overflow")


def standing(path) -> set[str]:
    """The links that a reader takes for open at the end."""
    links = set()
    for record in map(json.loads, lines(path)):
        if record["kind"] in ("link_gained", "link_lost"):
            (links.add if record["kind"] == "link_gained" else links.remove)(record["link"])
    return links


def is_sound(path) -> bool:
    found = scan(path, 3)
    return not (found.skipped or found.missing_segments or any(schema.faults(record) for _, record in found.records()))


@pytest.mark.parametrize(("budget", "links", "own"), [(1_000_000, 240, 0), (BUDGET, 0, 20)])
def test_a_flood_that_fills_file_after_file_does_not_repeat_the_state_for_each(tmp_path, budget, links, own):
    card = crowded(tmp_path / "3.jsonl", budget, links)
    for number in range(own):
        card.offer(0.0, "subscribed", client="a", filter="x", hash=f"{number:016x}", constraints=[])
    for k in range(1, 61):
        card.publish(k, k)
        flood(card, k, budget // 800)
        kept(card.records)
        assert taken(card.path) <= budget
    kinds = card.read()
    assert kinds["published"] == 60 and kinds["link_gained"] == links and not kinds["records_lost"]
    assert kinds["records_thinned"] + kinds["event_dropped"] + kinds["neighbor_up"] == 60 * (budget // 800) + links
    assert is_sound(card.path) and len(pieces(card.path)) < 10


@pytest.mark.parametrize("deliveries", [0, 8])
def test_links_that_come_and_go_give_way_to_publications_and_the_rest_stays_true(tmp_path, deliveries):
    """All within the rates of these records, and no kind alone makes a flood."""
    card = crowded(tmp_path / "3.jsonl", BUDGET, 10)
    for k in range(1, 501):
        if k % 5 == 0:
            card.publish(k, k)
        link(card, k, "link_lost", k - 1)
        link(card, k, "link_gained", k + 9)
        card.offer(k, "tree_state", leader=k, depth=1, parent=10, seeking=False)
        for number in range(4):
            card.offer(k, "datagram_sent", counter=128 * k + 32 * number)
        for number in range(deliveries):
            card.deliver(k, 8 * k + number)
        kept(card.records)
        assert taken(card.path) <= BUDGET
    kinds = card.read()
    assert kinds["published"] == 100 and is_sound(card.path)
    assert standing(card.path) == {f"3-{10 + number % 240}.{number:08x}" for number in range(500, 510)}
    gone = ("link_lost", "link_gained", "tree_state", "datagram_sent", "delivered", "records_lost")
    assert sum(kinds[kind] for kind in gone) == 10 + 500 * (7 + deliveries)


def test_a_file_that_was_joined_to_another_and_is_still_there_counts_once(tmp_path):
    """After a power cut, or in a copy of the card that was brought up to date. The node then removes it."""
    (tmp_path / "card").mkdir()
    card, copy = crowded(tmp_path / "card" / "3.jsonl", BUDGET, 10), tmp_path / "copy" / "3.jsonl"
    for k in range(1, 41):
        card.publish(k, k)
        flood(card, k, 100)
        kept(card.records)
        shutil.copytree(card.path.parent, copy.parent, dirs_exist_ok=True)
    assert len(pieces(copy)) > len(pieces(card.path)) and list(lines(copy)) == list(lines(card.path))
    assert is_sound(copy)
    card.records.close()
    again = Card(copy, BUDGET)
    for k in range(41, 61):
        flood(again, k, 100)
        kept(again.records)
    assert again.read()["published"] == 40 and taken(copy) <= BUDGET


# ---- STOPs ------------------------------------------------------------------------------------------------
@pytest.mark.parametrize("made_up", [0, 1, 40])
@pytest.mark.parametrize("at", [1, 2])
def test_a_members_stops_leave_room_for_those_of_others(at, made_up):
    """The member hangs at a broker on the way of the handoff, and may make up the brokers behind itself."""
    world, numbers = begun(hears=(0,), delay=0.002), count(1)
    broker = world.sim.brokers[at]
    link = next(iter(broker.routing.links)).between(at, 9, 1)

    def stop() -> None:
        number = next(numbers)
        route = (*range(100 * number, 100 * number + made_up), 9)
        broker.sessions.handoffs._stop(link, wire.Stop(77, 1, 1, number, (), b"p" * 64, (), route, ()))

    world.every(1 / 32, stop, until=600)
    world.run(15.0)
    for goal in (3, 0, 3):
        world.hear(DEVICE, [])
        world.run(4.0)
        events = published(world, 3, host=1)
        world.hear(DEVICE, [goal])
        world.run(3.0)
        assert world.got(DEVICE)[-3:] == events
        assert one(world, "handoff", holder=3 - goal)["asked"] == 1
    assert world.drops()["too_often"]


# ---- tree links -------------------------------------------------------------------------------------------
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
def test_an_input_visits_a_crowd_of_links_only_a_few_times(forwarding, monkeypatch):
    monkeypatch.setattr(room, "SERVED", 120)
    world = RadioWorld(1, forwarding=forwarding)
    intruder, links, visits = Intruder(world, 0), [], []
    for name in range(1, 121):
        intruder.meet(name)
        links.append(intruder.join(name))
    routing = world.brokers[0].routing
    for owner, name in (
        (SubscriptionForwarding, "more_wanted"),
        (SubscriptionForwarding, "less_wanted"),
        (Told, "ask"),
    ):
        real = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *all, real=real: visits.append(world.time) or real(*all))

    def told() -> set[frozenset]:
        return {frozenset(routing.links[link].whole()) for link in links[3:]}

    def settled() -> set[frozenset]:
        for turn in range(50):
            world.run(0.05)
            for link in links:
                if turn % 10 == 0:
                    intruder.beacon(link.far_end(0))
                intruder.acknowledge(link)
        assert max(map(visits.count, set(visits))) <= 6 * len(links)
        return told()

    filters = tuple(parse(f"a = {number}") for number in range(64))
    keys = tuple(wanted.hash for wanted in filters)
    intruder.tell(links[0], wire.Sub(filters, None))
    assert all(UMBRELLA.hash in one or one == set(keys) for one in told()), "no event is lost meanwhile"
    assert not routing.links[links[0]].whole()
    assert settled() == {frozenset(keys)}
    intruder.tell(links[1], wire.Sub(filters, 1000))
    assert settled() == {frozenset(keys)}
    intruder.tell(links[1], wire.Unsub(keys))
    intruder.tell(links[0], wire.Unsub(keys[:32]))
    assert settled() == {frozenset(keys[32:])}
    intruder.say(1, wire.Reset(links[0].nonce))
    assert settled() == {frozenset()}


@pytest.mark.parametrize("ads", [False, True])
@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
def test_links_that_are_passed_over_lose_no_event_and_end_at_the_oracle(forwarding, ads, monkeypatch):
    monkeypatch.setattr(crowd, "FEW", 0)
    for seed in range(9):
        monkeypatch.setattr(crowd, "VISIT", (4000, 500, 300)[seed % 3])
        history(seed, forwarding, ads, MAX_FILTERS_PER_LINK)


@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("reconcile", ["timed", "informed", "path"])
def test_reconcilers_lose_nothing_if_links_are_passed_over(reconcile, forwarding, monkeypatch):
    monkeypatch.setattr(crowd, "FEW", 0)
    for seed in range(40):
        monkeypatch.setattr(crowd, "VISIT", backlog.STEPS // (1, 5)[seed % 2])
        histories.run(histories.drawn(Random(seed)), RECONCILERS[reconcile], forwarding)
