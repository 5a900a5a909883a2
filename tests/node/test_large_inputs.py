"""The largest single messages, the reconcilers' steps and events that waited: bounded work, and the same outcome."""

from __future__ import annotations

from random import Random

import cbor2
import pytest
from hypothesis import given, settings

from roamcast.node import wire
from roamcast.node.broker import RECONCILERS
from roamcast.node.exchange.course import MOST_HELD
from roamcast.node.ids import LinkId
from roamcast.node.optimize.associativity import bounded, listed
from roamcast.node.reconcile.path import rec_steps
from roamcast.node.roaming.session import Session
from roamcast.node.routing import backlog, waiting
from roamcast.node.routing.strategy import Strategy
from roamcast.node.routing.table import SubscriptionTable, parts
from roamcast.node.routing.told import Told
from roamcast.node.schema import canonical
from tests.bench import members_inputs, members_large
from tests.bench.members_inputs import Stopwatch, Victim
from tests.bench.members_large import fitting, shapes
from tests.node import histories, test_colored_histories
from tests.node.exchange_histories import sweep
from tests.node.filter_strategies import filters
from tests.node.radio_world import RadioWorld
from tests.node.test_slices import MANY, Counting


# ---- decoding ----------------------------------------------------------------------------------------------
@pytest.mark.parametrize("item", [[], {}, 1, ""])
def test_a_message_of_too_many_items_is_refused_before_it_is_parsed(item, monkeypatch):
    monkeypatch.setattr(canonical, "loads", lambda *_: pytest.fail("it was parsed"))
    with pytest.raises(wire.Malformed, match="oversize"):
        wire.decode_message(cbor2.dumps([item] * wire.MAX_STEPS))
    assert wire.MAX_DATAGRAM * canonical.NESTED <= wire.MAX_STEPS, "datagrams are not counted"


def test_nobody_sends_a_message_of_too_many_items():
    with pytest.raises(wire.TooLong, match="steps"):
        wire.encode_message(wire.Sub(tuple(shapes()["v"][:10]), None))


def test_a_list_of_filters_has_a_limit_of_its_own():
    most = fitting(shapes()["c"])
    assert wire.decode_message(wire.encode_message(wire.Sub(most, None))).filters == most
    with pytest.raises(wire.Malformed, match="SUB.filters takes more than"):
        wire.decode_message(wire.encode_message(wire.Sub((*most, shapes()["c"][-1]), None)))


@settings(max_examples=50, deadline=None)
@given(filters())
def test_both_ways_to_count_a_filter_agree(one):
    assert wire.filter_steps(one) == canonical.steps(one.key, wire.MAX_STEPS)


def test_the_largest_messages_of_honest_brokers_pass():
    route, hashes = tuple(range(64)), tuple(one.hash for one in MANY[:4096])
    event = wire.Event(1, 1, 1, 0.0, 0, {f"a{n}": n for n in range(32)}, b"\x80" * 64, bytes(64))
    messages = [
        wire.End(1, hashes[:MOST_HELD]),
        wire.Handed(1, 1, "events", 0, True, (wire.Late(1, event),) * 64, b"", route),
    ]
    for some in (MANY[:512], *shapes().values()):
        zone = listed(bounded(some))
        messages += [wire.Dreq(1, route, zone, zone, 1.0, False), wire.Sub(next(parts(some)), None)]
    messages.append(wire.Rec((1, 2, 3), fitting(MANY), hashes[:1024]))
    for message in messages:
        assert wire.decode_message(wire.encode_message(message)) == message


def test_large_messages_behind_a_gap_are_decoded_one_input_after_another(monkeypatch):
    victim, times, decode = Victim(Stopwatch()), [], wire.decode_message
    monkeypatch.setattr(wire, "decode_message", lambda whole: (times.append(victim.world.time), decode(whole))[1])
    victim.receive("", victim.links[0], [wire.Zone(fitting(shapes()["c"]))] * 8)
    assert len(times) == 8 and max(map(times.count, times)) == 1


def test_a_long_message_is_handled_after_the_input_that_decodes_it_and_keeps_its_place():
    victim = Victim(Stopwatch())
    link, channels, filters = victim.links[0], victim.broker.links, fitting(shapes()["c"])
    victim.receive("", link, [wire.Sub(filters, None), wire.Unsub((filters[0].hash,))], 0.0)
    assert not victim.broker.routing.table and channels.received_position(link) < victim._sequences[link] - 1
    victim.do("", lambda: None)
    assert tuple(victim.broker.routing.table.distinct()) == filters[1:]
    assert channels.received_position(link) == victim._sequences[link]


@pytest.mark.parametrize(
    ("forwarding", "count", "taken"), [("identity", 309, 1), ("covering", 154, 1), ("covering", 155, 0)]
)
def test_covering_halves_the_room_of_a_rec(forwarding, count, taken):
    victim, reasons = Victim(Stopwatch(), forwarding=forwarding, reconcile="path"), []
    victim.broker.station.dropped = reasons.append
    victim.receive("", victim.links[0], [wire.Rec(LinkId(1, 8, 8), tuple(MANY[:count]), ())], 0.02)
    assert reasons == ([] if taken else ["oversize"])


def test_the_input_that_enters_a_large_rec_compares_and_replays_nothing():
    victim = Victim(Stopwatch(), forwarding="covering")
    (previous, onward, other), routing, filters = (
        victim.links,
        victim.broker.routing,
        fitting(MANY, rec_steps("covering")),
    )
    victim.receive("", other, [wire.Event(3, 1, 1, 0.0, 0, {"x": 1}, b"")], 0.01)
    routing.was_assumed(previous, filters)
    routing.assume(onward, filters, LinkId(1, 8, 8))
    routing.flush()
    assert routing.links[other].sheltered and not routing.links[other].filters
    assert not victim.world.of_kind("replayed")
    victim.do("", lambda: None)
    assert tuple(routing.links[other].whole().values()) == filters and victim.world.of_kind("replayed")


# ---- bounded work ------------------------------------------------------------------------------------------
@pytest.fixture
def watch(monkeypatch):
    watch = Counting()

    def count(owner, name, steps):
        real = getattr(owner, name)

        def counted(*arguments):
            result = real(*arguments)
            watch.steps += steps(result)
            return result

        monkeypatch.setattr(owner, name, counted)

    count(SubscriptionTable, "remove", lambda gone: len(gone.key) // 2 if gone else 0)
    for name in ("tell", "withdraw"):
        count(Told, name, lambda _: 8)
    count(Strategy, "_forward", lambda _: 30)
    monkeypatch.setattr(members_inputs, "Stopwatch", lambda: watch)
    return watch


@pytest.mark.parametrize(
    ("setting", "size", "cells"), [("identity", 4095, 8), ("leased, covering", 300, 3), ("colored, covering", 300, 4)]
)
def test_no_input_of_the_benchmark_does_more_than_a_few_slices_of_work(setting, size, cells, watch):
    longest = members_large.attack(setting, MANY[:size])
    steps = {step: longest[step] for step in members_large.STEPS if step in longest}
    assert len(steps) == cells and max(steps.values()) <= 3 * backlog.STEPS, steps


@pytest.mark.parametrize("setting", ["wrapped, covering", "colored, covering"])
def test_all_tables_share_one_budget_for_a_client_that_leaves(setting):
    def removed_at_once(config):
        victim = Victim(Stopwatch(), **config)
        victim.broker.attach("program", lambda event: None)
        victim.client(lambda one: victim.broker.subscribe("program", one), MANY[:256])
        victim.fill_older_tables("program", MANY[:256])
        routing = victim.broker.routing
        tables = [one.inner.table for one in routing.tables] if config else [routing.table]
        victim.broker.detach("program")
        return sum(256 - len(table) for table in tables)

    assert 0 < removed_at_once(members_inputs.SETTINGS[setting]) < 1.2 * removed_at_once({})


def test_the_input_in_which_many_filters_leave_only_retires_them():
    victim = Victim(Stopwatch())
    victim.broker.attach("program", lambda event: None)
    victim.client(lambda one: victim.broker.subscribe("program", one), MANY[:300])
    table = victim.broker.routing.table
    victim.broker.detach("program")
    assert len(table.leaving["program"]) == 300 and not table.filters_of("program")
    victim.do("", lambda: None)
    assert not table and not any(told.filters for told in victim.broker.routing.links.values())


# ---- the same outcome --------------------------------------------------------------------------------------
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("reconcile", ["timed", "informed", "path"])
def test_reconcilers_in_tiny_slices_lose_nothing_and_end_at_the_oracle(reconcile, forwarding, monkeypatch):
    monkeypatch.setattr(backlog, "STEPS", 20)
    monkeypatch.setattr("roamcast.node.reconcile.path.LARGE", 0)
    for name in ("MANY_TO_TELL", "MANY_TO_REMOVE"):
        monkeypatch.setattr(f"roamcast.node.routing.forwarding.{name}", 0)
    for seed in range(40):
        histories.run(histories.drawn(Random(seed)), RECONCILERS[reconcile], forwarding)


def test_a_new_parent_is_told_a_large_table_and_the_former_nothing():
    victim = members_large.filled(Stopwatch(), MANY[:2000], strategy="hierarchical")
    members_large.new_parents(victim)
    assert [list(told.whole().values()) for told in victim.broker.routing.links.values()] == [[], [], MANY[:2000]]


@pytest.mark.parametrize("aborted", [False, True])
def test_a_full_queue_of_an_exchange_arrives_whole_and_in_order(aborted):
    world = members_large.wait_in_exchange(Stopwatch(), aborted)
    due = [one["event"] for one in world.of_kind("delivered", 2)]
    assert [int(name.rpartition(".")[2]) for name in due] == list(range(1, len(due) + 1))
    assert len(due) == len(members_large.full_queue(world.config.channel_queue)) > backlog.RELEASED
    assert [one["event"] for one in world.of_kind("delivered", 1)] == due


@pytest.mark.parametrize("faults", ["", "links"])
def test_exchanges_that_release_one_event_at_a_time_keep_every_promise(faults, monkeypatch):
    monkeypatch.setattr(backlog, "RELEASED", 1)
    assert sweep(range(18), faults)["done"] > 5


@pytest.mark.parametrize("order", ["fifo", "causal"])
def test_the_colored_tree_keeps_the_order_when_it_releases_one_event_at_a_time(order, monkeypatch):
    monkeypatch.setattr(backlog, "RELEASED", 1)
    monkeypatch.setattr(waiting, "PAUSE", 0.001)
    assert sum(test_colored_histories.exchange(seed, order)["exchanges"] for seed in range(5))


# ---- filters share messages --------------------------------------------------------------------------------
class SlowWorld(RadioWorld):
    def transmit(self, sender, receiver, datagram):
        self.at(self.time + 0.06, lambda: self.arrive(sender, receiver, datagram))
        return True


@pytest.mark.parametrize("config", [{}, {"optimize": "mst"}, {"strategy": "leased"}, {"strategy": "wrapped"}], ids=str)
def test_devices_with_many_filters_cost_no_slow_link(config):
    world = SlowWorld(2, **config)
    world.link(0, 1)
    world.run(10.0)
    parent, child = sorted(world.brokers.values(), key=lambda broker: broker.tree_status().depth)
    (link,), sessions = parent.routing.links, parent.sessions
    before = parent.links.sent_position(link)
    for device in (8, 9):
        own, session = LinkId.between(0, device, 9), Session(parent.station, parent.links, device, 1, b"")
        sessions.of[device] = sessions.hops[session.hop] = sessions.links[own] = session
        for part in parts(MANY[(device - 8) * 1024 :][:1024]):
            sessions.device_messages[wire.Want](own, wire.Want(part))
    sent = parent.links.sent_position(link) - before
    world.run(15.0)
    assert not world.of_kind("link_lost") and sent <= 2048 // 32
    assert len(child.routing.snapshot()[link]) == 2048


@pytest.mark.parametrize(
    "config", [{}, {"forwarding": "simple"}, {"strategy": "leased"}, {"strategy": "wrapped"}], ids=str
)
def test_single_changes_share_messages_behind_a_full_window(config):
    world = SlowWorld(2, **config)
    world.link(0, 1)
    world.run(10.0)
    near, far = world.brokers.values()
    (link,), window = near.routing.links, near.config.channel_window
    near.attach("program", lambda event: None)
    before = near.links.sent_position(link)
    for one in MANY[:512]:
        near.subscribe("program", one)
    assert window < near.links.sent_position(link) - before <= window + 512 // 16
    for one in MANY[:100]:
        near.unsubscribe("program", one)
    near.subscribe("program", MANY[0])
    world.run(2.0)
    assert set(far.routing.snapshot()[link].values()) == {MANY[0], *MANY[100:512]}
    assert not world.of_kind("link_lost") and not world.of_kind("table_healed")


def test_only_messages_that_differ_in_nothing_but_filters_are_joined():
    victim = Victim(Stopwatch(), channel_window=1)
    channels, (a, b, c) = victim.broker.links, MANY[:3]
    apart = [wire.Sub((a,), None), wire.Sub((b,), None), wire.Sub((c,), 5), wire.Unsub((a.hash,)), wire.Want((a,))]
    apart += [wire.ForTable(tag, wire.Sub((a,), None)) for tag in (1, 2)] + [wire.Unwant((a.hash,))]
    for message in (*apart, wire.Unwant((b.hash,))):
        channels.send(victim.links, message)
    first, second, _ = (list(channels._links[link].queue)[-len(apart) :] for link in victim.links)
    assert [one.message for one in first[1:]] == [*apart[1:-1], wire.Unwant((a.hash, b.hash))]
    assert first == second, "the links can still share broadcasts"
