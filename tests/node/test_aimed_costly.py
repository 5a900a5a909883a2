"""A fifth reading of the node by an attacker: cheap events that cost a broker much time, or its records."""

from __future__ import annotations

import json
from collections import Counter

import pytest

from roamcast.emulation.field.logs import scan
from roamcast.node import intake, wire
from roamcast.node.allowance import STEPS
from roamcast.node.event import version_of
from roamcast.node.ids import Peer
from roamcast.node.recovery import counters, pull
from roamcast.node.recovery.lost import Lost
from roamcast.node.roaming.session import Session
from roamcast.node.routing.duplicates import STALE, WINDOW, SeenEvents
from roamcast.node.shell.logs import FieldRecords, pieces
from roamcast.node.shell.rates import BUFFERS, STRANGERS
from tests.node.attacked_chain import hello
from tests.node.crowd import Crowd, alike, colliding
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed import grown, say
from tests.node.test_aimed_again import hear
from tests.node.test_logs import BUDGET, kept, taken
from tests.support.field_logs import lines

DEVICES = 32


def events(many: int, first: int = 0) -> list[wire.Event]:
    return [wire.Event(9, 1, first + k, 0.0, 0, {}, b"") for k in range(many)]


def behind_a_gap(world: RadioWorld, messages: list[wire.Message], together: int) -> None:
    """Host 1 sends the first message last, so that host 0 has them all at once."""
    link = world.brokers[1].tree.links[0]
    first = world.brokers[0].links.received_position(link)
    world.brokers[1]._hop[wire.Ack] = lambda sender, message: None
    data = [wire.Data(((0, link.nonce, first + k),), message) for k, message in enumerate(messages)]
    for at in range(1, len(data), together):
        hear(world, 1, 0, *data[at : at + together])
    world.run(0.01)
    hear(world, 1, 0, data[0])


def beside_the_channel(world: RadioWorld, some: list[wire.Event]) -> None:
    nonce = next(iter(world.brokers[1].routing.links)).nonce
    hear(world, 1, 0, *(wire.Once(((0, nonce),), one) for one in some))


# ---- events for many devices ------------------------------------------------------------------------------
@pytest.mark.parametrize("way", ["behind a gap", "beside the channel", "flooded by a newcomer"])
def test_events_for_many_devices_are_taken_a_few_at_a_time(way, monkeypatch):
    flooded = way.startswith("flooded")
    world = RadioWorld(1, strategy="flood", tree="none") if flooded else grown((0, 1))
    Crowd(world, 0, DEVICES)
    instants, deliver = Counter(), Session.deliver
    monkeypatch.setattr(Session, "deliver", lambda *given: instants.update([world.time]) or deliver(*given))
    if flooded:
        messages = [*map(wire.Flood, events(32)), *(hello(k, (0, 1)) for k in range(1, 4))]
        for counter, message in enumerate(messages, 1):
            world.brokers[0].datagram_received(wire.encode(Peer(7, 1), counter, [message]))
    elif way == "behind a gap":
        behind_a_gap(world, events(32), 32)
    else:
        beside_the_channel(world, events(32))
    world.run(0.5)
    assert max(instants.values()) <= STEPS // intake.DELIVERY + DEVICES
    for session in world.brokers[0].sessions.of.values():
        assert [one.event for one in session.buffer.events()] == events(32)


def test_what_finds_no_room_beside_the_channel_is_recorded(monkeypatch):
    monkeypatch.setattr(intake, "WAITING", 8)
    world = grown((0, 1))
    Crowd(world, 0, DEVICES)
    beside_the_channel(world, events(32))
    world.run(0.5)
    buffer = next(iter(world.brokers[0].sessions.of.values())).buffer
    assert len(world.of_kind("event_dropped")) == 32 - len(buffer) == 20 and not world.of_kind("link_lost")


def test_the_memory_of_sessions_that_have_ended_is_free_again():
    world = grown((0, 1), client_age=2.0)
    Crowd(world, 0, 2)
    beside_the_channel(world, events(8))
    world.run(0.5)
    sessions = world.brokers[0].sessions
    assert sessions._pool.taken == sum(one.buffer.footprint for one in sessions.of.values()) > 0
    world.run(3)
    assert not sessions.of and not sessions._pool.taken


def test_a_publisher_cannot_give_its_events_one_hash():
    """A session's dicts would take quadratic time, above all when it merges a full buffer."""
    chosen = alike(50)
    assert len({hash(one[:4]) for one in chosen}) == 1
    assert len({hash(version_of(one)) for one in chosen}) == 50


def test_gossip_cannot_fill_a_table_with_ids_of_one_hash():
    """Lattice reduction finds thousands like these."""
    ids = [(1928579931, 2068373662, 2245501442), (2027030752, 2043508539, 2370381937)]
    assert hash(ids[0]) == hash(ids[1])
    world = grown((0, 1), recovery="push")
    broker = world.brokers[0]
    broker.attach("c", print)
    digest = tuple((source, epoch, (number,)) for source, epoch, number in ids)
    say(world, 1, 0, wire.PushGossip((1,), broker.subscribe("c", "*").hash, digest))
    world.run(0.1)
    assert len(set(map(hash, broker.recovery._missed))) == 2


def test_a_member_cannot_fill_the_cache_or_the_answers_with_ids_of_one_hash():
    recovery, key = grown((0, 1), recovery="subscriber_pull").brokers[0].recovery, bytes(16)
    for before in (), (key,):
        for name in colliding(50, before):
            event = wire.TaggedEvent(*name, 0.0, 0, {}, b"", ((key, name[2]),), ())
            recovery.cache.add(event, False)
            recovery.answer((0, 1), event)
    cache = recovery.cache
    for table in cache._entries, cache._numbered, cache._others._places, recovery._answers._given:
        assert len(set(map(hash, table))) == len(table) >= 50


def test_a_member_cannot_fill_the_losses_with_numbers_of_one_hash():
    lost, key = Lost(1.0, float), bytes(16)
    numbers = [(key, *name) for name in colliding(50, (key,))]
    for number in numbers:
        lost.add(number)
    assert len(set(map(hash, numbers))) == 1 and lost.of_pattern(key) == numbers
    assert len(set(map(hash, lost._entries))) == 50


def test_a_stranger_cannot_have_floods_of_one_hash_held():
    broker = RadioWorld(1, strategy="flood", tree="none").brokers[0]
    for name in colliding(50):
        broker.routing.hop_messages[wire.Flood](Peer(7, 1), wire.Flood(wire.Event(*name, 0.0, 0, {}, b"")))
    assert len(set(map(hash, broker.routing._held))) == 50


def test_the_tags_of_events_show_a_limited_number_of_losses_per_input():
    world = grown((0, 1), recovery="subscriber_pull")
    broker = world.brokers[0]
    broker.attach("c", lambda event: None)
    key = broker.subscribe("c", "*").hash
    world.run(1)
    tags = [tuple((key, (16 * k + place) * counters.GAP) for place in range(16)) for k in range(4)]
    behind_a_gap(world, [wire.TaggedEvent(*one[:7], own, ()) for one, own in zip(events(4), tags)], 2)
    world.run(0.01)
    assert pull.NOTICED <= len(broker.recovery.lost) <= pull.NOTICED + counters.GAP


# ---- forged numbers ---------------------------------------------------------------------------------------
def test_forged_numbers_cannot_be_set_to_hide_a_publisher_much_later():
    """The true numbers go on in the window from before the jump, until they reach its end."""
    now = 0.0
    seen = SeenEvents(lambda: now)
    for sequence in (1, 100 + WINDOW, 99 + 2 * WINDOW):
        assert seen.first_time(9, 1, sequence, 0.0)
    for sequence in range(2, 200):
        now += STALE / 20
        assert seen.first_time(9, 1, sequence, now) and not seen.first_time(9, 1, sequence, now)


@pytest.mark.parametrize("config", [{}, {"tree": "colored", "strategy": "colored", "diameter": 4}])
def test_a_publisher_records_that_forged_numbers_hide_its_own_event(config):
    world = grown((0, 1), **config)
    publisher = world.brokers[0]
    publisher.attach("c", print)
    forged = wire.Event(*publisher.me, 2 * WINDOW, 0.0, 0, {}, b"")
    beside_the_channel(world, [wire.InColor(publisher.routing.current.color, forged) if config else forged])
    world.run(0.1)
    name = publisher.publish("c", {})
    assert [one["event"] for one in world.of_kind("duplicate", 0)] == [str(name)]


# ---- records ----------------------------------------------------------------------------------------------
class Card:
    """The records of a field node, as its shell offers them."""

    def __init__(self, path, budget: int | None) -> None:
        self.path, self.records = path, FieldRecords(path, 3, budget, None)
        self.offer(0.0, "node_started", epoch=7, version="1")

    def offer(self, t: float, kind: str, **fields: object) -> None:
        if self.records.admits(t, kind, fields):
            self.records.append(t, kind, fields)

    def publish(self, t: float, number: int) -> None:
        self.offer(t, "published", client="a", event=f"3.7.{number}", attributes=[], bytes=1)

    def deliver(self, t: float, number: int) -> None:
        self.offer(t, "delivered", client="a", event=f"9.1.{number}", hops=1, published=0.0, recovered=False)

    def read(self) -> Counter[str]:
        """Records by kind, and what the marks count."""
        self.offer(1000.0, "node_stopped", epoch=7)
        self.records.close()
        kinds: Counter[str] = Counter()
        for record in map(json.loads, lines(self.path)):
            kinds[record["kind"]] += record.get("records", 1)
        return kinds


@pytest.mark.usefixtures("quick_disk")
def test_a_flood_of_deliveries_does_not_push_out_publications(tmp_path):
    card = Card(tmp_path / "3.jsonl", BUDGET)
    for k in range(1, 61):
        card.publish(k, k)
        for forged in range(40):  # one datagram
            card.deliver(k, 40 * k + forged)
        kept(card.records)
        assert taken(card.path) <= BUDGET
    kinds = card.read()
    assert kinds["published"] == 60 and kinds["delivered"] + kinds["records_lost"] == 2400
    assert kinds["delivered"] > 200 and not scan(card.path, 3).skipped


@pytest.mark.usefixtures("quick_disk")
@pytest.mark.parametrize("publications", [0, 20])
def test_without_such_a_flood_the_oldest_pieces_go_whole(tmp_path, publications):
    card = Card(tmp_path / "3.jsonl", BUDGET)
    for k in range(1, 41):
        for number in range(40):
            (card.publish if number < publications else card.deliver)(k, 40 * k + number)
        kept(card.records)
    assert not card.read()["records_lost"] and pieces(card.path)[0].suffix != ".1"


def test_changes_of_the_tree_and_drops_from_buffers_have_a_rate(tmp_path):
    card = Card(tmp_path / "3.jsonl", None)
    card.offer(0.0, "link_gained", link="3-4.00000001", neighbor=4)
    for k in range(2000):
        card.offer(k / 1000, "link_gained", link=f"3-9.{k:08x}", neighbor=9)
        card.offer(k / 1000, "tree_state", leader=k, depth=1, parent=9, seeking=False)
        card.offer(k / 1000, "link_lost", link=f"3-9.{k:08x}", neighbor=9, reason="left")
        for device in range(10):
            card.offer(k / 1000, "buffer_dropped", device=device, event=f"9.1.{k}", reason="bytes")
    card.offer(2.0, "link_lost", link="3-4.00000001", neighbor=4, reason="silent")
    kinds = card.read()
    assert kinds["link_gained"] == kinds["link_lost"] == kinds["tree_state"] == STRANGERS[0] + 1
    assert kinds["buffer_dropped"] <= BUFFERS[0] + 2 * BUFFERS[1]
    assert sum(kinds[kind] for kind in ("link_gained", "tree_state", "buffer_dropped", "records_limited")) == 24_001
