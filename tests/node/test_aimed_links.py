"""A member that opens a crowd of tree links, to multiply the work and the airtime of each change."""

from __future__ import annotations

from collections import Counter

import pytest

from roamcast.node import intake, wire
from roamcast.node.filters import parse
from roamcast.node.routing import leased, leftovers, renewals, room, table
from roamcast.node.routing.forwarding import SubscriptionForwarding
from roamcast.node.routing.renewals import CoveringRenewals, Renewals
from roamcast.node.routing.told import UMBRELLA, Told
from roamcast.node.trees import merge
from tests.node import healing, test_leases
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed_churn import FILTERS, crowd, keep_up
from tests.node.test_members import each_leased

KEYS = {one.hash for one in FILTERS}
LEASED = [{"strategy": "leased", "forwarding": forwarding} for forwarding in ("identity", "covering")]


def calls(monkeypatch, world: RadioWorld, *methods: tuple[type, str]) -> Counter[float]:
    """How often they are called at each instant."""
    counted: Counter[float] = Counter()
    for owner, name in methods:
        real = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *all, real=real: counted.update([world.time]) or real(*all))
    return counted


@pytest.mark.parametrize("config", [{}, {"forwarding": "covering"}, *LEASED])
def test_only_the_oldest_links_are_told_filters_and_the_next_moves_up(config, monkeypatch):
    monkeypatch.setattr(room, "SERVED", 3)
    intruder, links = crowd(6, **config)
    told = intruder.broker.routing.links
    intruder.tell(links[0], wire.Sub(FILTERS[:2], None))
    keep_up(intruder, 0.1)
    assert [tuple(told[link].whole().values()) for link in links[1:]] == [FILTERS[:2]] * 2 + [(UMBRELLA,)] * 3
    assert len(intruder.world.of_kind("refused")) == 1
    intruder.relay(2, wire.Leave(links[1].nonce))
    keep_up(intruder, 0.1)
    assert [tuple(told[link].whole().values()) for link in links[2:]] == [FILTERS[:2]] * 2 + [(UMBRELLA,)] * 2


@pytest.mark.parametrize("config", [{}, {"strategy": "hierarchical"}, {"advertisements": "on"}, LEASED[1]])
def test_a_star_beyond_that_limit_keeps_nobody_out_and_loses_no_event(config, monkeypatch):
    monkeypatch.setattr(room, "SERVED", 2)
    world = RadioWorld(6, **config)
    for leaf in range(1, 6):
        world.link(0, leaf)
    world.run(4.0)
    for broker in world.brokers.values():
        broker.attach("a", lambda *_: None)
        broker.subscribe("a", FILTERS[0])
        if "advertisements" in config:
            broker.advertise("a", FILTERS[0])
    world.run(0.5)
    for broker in world.brokers.values():
        broker.publish("a", {"x": 0})
    world.run(0.5)
    assert len(world.of_kind("delivered")) == 6 * 6


@pytest.mark.parametrize("config", LEASED)
def test_leases_visit_a_crowd_of_links_in_slices_under_the_umbrella(config, monkeypatch):
    intruder, (member, *links) = crowd(24, **config)
    told = intruder.broker.routing.links
    visits = calls(monkeypatch, intruder.world, (Renewals, "renewed"), (CoveringRenewals, "renewed"))
    intruder.tell(member, wire.Sub(FILTERS, None))
    assert all(told[link].sheltered or told[link].filters.keys() == KEYS for link in links)
    keep_up(intruder, 0.4)
    assert all(told[link].whole().keys() == KEYS for link in links) and not told[member].whole()
    intruder.tell(member, wire.Sub(FILTERS, None))
    assert not any(told[link].sheltered for link in links), "a renewal can wait for a moment"
    keep_up(intruder, 0.2)
    assert visits.total() == 2 * 23 * 64 and max(visits.values()) <= 16 * 64


@each_leased
@test_leases.histories(3, 300)
def test_links_that_lag_lose_no_lease_and_no_event_and_damage_heals(forwarding, variant, count, monkeypatch):
    monkeypatch.setattr(leased, "FEW", 0)
    for seed in range(count):
        monkeypatch.setattr(leased, "VISIT", (4000, 1500)[seed % 2])
        test_leases.untouched_history(seed, faults=False, forwarding=forwarding, variant=variant, lease=1.6)
        world = healing.drawn(seed, forwarding=forwarding, variant=variant, hop_delay_max=0.1)
        for _ in range(8):
            world.run(world.chance.choice((0, 0.01, healing.REFRESH)) * world.chance.random())
            faults = [world.corrupt, world.add_entry, world.garble, world.tamper]
            world.happen([*faults, world.toggle_subscription, world.exchange_link])
        monkeypatch.setattr(leased, "VISIT", 0)  # variant 1 tells covered filters anew, which would raise umbrellas
        world.run(world.bound)
        world.stays_right(world.config.lease)


@each_leased
@test_leases.histories(3, 100)
def test_a_purge_after_every_withdrawal_costs_no_lease_its_events(forwarding, variant, count, monkeypatch):
    monkeypatch.setattr(leftovers, "LEFT", 0)
    test_links_that_lag_lose_no_lease_and_no_event_and_damage_heals(forwarding, variant, count, monkeypatch)


def test_the_umbrella_stands_in_for_renewals_that_are_late_or_ask_for_replay(monkeypatch):
    intruder, (member, link) = crowd(2, strategy="leased")
    told = intruder.broker.routing.links[link]
    intruder.tell(member, wire.Sub(FILTERS[:1], None))
    monkeypatch.setattr(leased, "FEW", 0)
    monkeypatch.setattr(leased, "VISIT", 10**6)
    with monkeypatch.context() as meanwhile:
        meanwhile.setattr(intruder.broker.routing._upkeep, "run", lambda job: False)
        intruder.tell(member, wire.Sub(FILTERS[:1], None))
        keep_up(intruder, renewals.LATE + 0.05)
        assert told.sheltered
    keep_up(intruder, 0.05)
    assert not told.sheltered
    intruder.tell(member, wire.Sub(FILTERS[:1], 100))
    assert told.asked[UMBRELLA.hash] < intruder.world.time


@pytest.mark.parametrize("config", LEASED)
def test_a_lagging_link_keeps_no_note_of_leases_that_came_and_went(config, monkeypatch):
    monkeypatch.setattr(leased, "FEW", 0)
    monkeypatch.setattr(leased, "VISIT", 10**6)
    intruder, (_, link) = crowd(2, **config)
    routing = intruder.broker.routing
    for one in FILTERS:
        routing.subscribe("a", one)
        routing.unsubscribe("a", one.hash)
    assert not routing.renewals[link].due


def test_leases_that_devices_have_given_up_leave_a_crowd_of_links_in_slices_at_the_limit_too(monkeypatch):
    intruder, links = crowd(24, strategy="leased")
    first, second = intruder.attach(900, 5), intruder.attach(901, 5)
    intruder.tell(first, wire.Want(FILTERS))
    keep_up(intruder, 0.2)
    monkeypatch.setattr(table, "MAX_DEVICES_FOOTPRINT", 0)
    withdrawals = calls(monkeypatch, intruder.world, (Told, "withdraw"))
    intruder.say(900, wire.MoveOut(5, True))
    intruder.tell(second, wire.Want((last := parse("y = 0"),)))
    keep_up(intruder, 0.2)
    assert max(withdrawals.values()) < 20 * 64
    assert all(list(intruder.broker.routing.links[link].whole()) == [last.hash] for link in links)


def test_a_hierarchical_broker_visits_no_child_for_a_change(monkeypatch):
    intruder, links = crowd(4, strategy="hierarchical")
    methods = [(SubscriptionForwarding, name) for name in ("more_wanted", "less_wanted")]
    visits = calls(monkeypatch, intruder.world, *methods)
    intruder.tell(links[0], wire.Sub(FILTERS, None))
    intruder.tell(links[0], wire.Unsub(tuple(KEYS)))
    assert not visits and not len(intruder.broker.routing.table)


def test_a_salvo_of_small_changes_for_a_crowd_of_links_takes_several_inputs(monkeypatch):
    monkeypatch.setattr(intake, "LINK", 25)
    intruder, links = crowd(20)
    intruder.tell(links[0], *(wire.Sub((one,), None) for one in FILTERS[:20]))
    assert len(intruder.broker.routing.table) == 5
    keep_up(intruder, 0.1)
    assert len(intruder.broker.routing.table) == 20


def test_a_purge_takes_several_inputs_and_ends_without_any(monkeypatch):
    intruder, (member, *links) = crowd(20)
    routing = intruder.broker.routing
    intruder.tell(member, wire.Sub(FILTERS, None))
    keep_up(intruder, 0.3)
    monkeypatch.setattr(leftovers, "LEFT", 0)
    withdrawals = calls(monkeypatch, intruder.world, (Told, "withdraw"))
    for key in KEYS:  # as if every link were behind
        routing.table.remove(member, key)
    routing.flush()
    keep_up(intruder, 0.1)
    assert max(withdrawals.values()) <= leftovers.PORTION and not any(routing.links[link].filters for link in links)


@pytest.mark.parametrize("config", [{}, {"advertisements": "on"}, {"hierarchical": True}])
def test_a_new_table_of_the_wrapper_takes_a_crowd_of_links_in_one_pass(config, monkeypatch):
    monkeypatch.setattr(room, "SERVED", 3)
    intruder, links = crowd(12, strategy="wrapped", **config)
    routing = intruder.broker.routing
    passes = calls(monkeypatch, intruder.world, (room.Room, "turning"))
    routing._overrun()
    assert passes.total() <= 3 and list(routing.newer.inner.links) == links
    assert sum(told.sheltered for told in routing.newer.inner.links.values()) == (0 if "hierarchical" in config else 9)


@pytest.mark.parametrize("config", [{"strategy": "wrapped"}, {"strategy": "colored", "tree": "colored", "diameter": 3}])
def test_a_new_table_for_a_crowd_of_links_lets_the_next_message_wait(config, monkeypatch):
    monkeypatch.setattr(intake, "LINK", 30)
    broker = crowd(20, max_children=20, **config)[0].broker
    broker.env.world.run(0.01)
    assert not broker.links.intake.is_spent
    (broker.tree._period_over if "tree" in config else broker.routing._overrun)()
    assert broker.links.intake.is_spent


def test_a_new_color_takes_its_links_in_one_pass(monkeypatch):
    intruder, links = crowd(8, strategy="colored", tree="colored", diameter=3)
    passes = calls(monkeypatch, intruder.world, (room.Room, "turning"))
    intruder.broker.tree._period_over()
    assert passes.total() == 1 and list(intruder.broker.routing.new.inner.links) == links


def test_many_changes_of_leader_in_one_datagram_share_a_look_at_the_neighbors(monkeypatch):
    world = RadioWorld(2)
    world.link(0, 1)
    world.run(10)
    parent, looks = world.brokers[0], []
    monkeypatch.setattr(merge.Merge, "_compare_all", lambda _: looks.append(world.time))
    for k in range(50):
        parent.links.send(list(parent.routing.links), wire.Leader(900 + k % 2, 1, 99 + k, 0, False, (0,)))
    world.run(0.1)
    assert merge.CHANGES_AT_ONCE < len(looks) < 20
