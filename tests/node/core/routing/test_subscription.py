"""Subscription forwarding: figure 2's messages, covering, events and a full table."""

import random

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements import announced
from roamcast.node.core.routing.damage import Damage
from roamcast.node.core.routing.overrides import ALL_FILTERS, REMOTE_FILTERS
from roamcast.node.filters import parse
from tests.node.support.reconcile.tree_world import TreeWorld

GRAY = parse('kind = "gray"')
STAR = [(0, 1), (0, 2), (0, 3)]


def star(forwarding="identity"):
    world = TreeWorld(4, forwarding, edges=STAR)
    for core in world.cores:
        core.attach("c")
        core.sent.clear()
    links = {node: world.links[frozenset((0, node))] for node in (1, 2, 3)}
    return world.cores[0], links


def texts(core):
    """Return the sent messages as (peer, "SUB" or "UNSUB", filter text or hash)."""
    found = []
    for peer, name, message in core.take_sent():
        assert name in ("Sub", "Unsub")
        found += [(peer, name.upper(), str(f) if name == "Sub" else f) for f in message.filters]
    return sorted(found)


def test_the_first_subscription_goes_to_all_others_and_the_second_to_the_first():
    core, links = star()
    core.receive(links[1], wire.Sub((GRAY,), None))
    assert texts(core) == [(2, "SUB", str(GRAY)), (3, "SUB", str(GRAY))]
    core.receive(links[2], wire.Sub((GRAY,), None))
    assert texts(core) == [(1, "SUB", str(GRAY))]
    core.receive(links[3], wire.Sub((GRAY,), None))
    core.receive(links[3], wire.Sub((GRAY,), None))
    assert texts(core) == []


def test_the_second_last_unsubscription_goes_to_the_remaining_subscriber_and_the_last_to_all():
    core, links = star()
    for link in links.values():
        core.receive(link, wire.Sub((GRAY,), None))
    core.sent.clear()
    core.receive(links[3], wire.Unsub((GRAY.hash,)))
    assert texts(core) == []
    core.receive(links[2], wire.Unsub((GRAY.hash,)))
    assert texts(core) == [(1, "UNSUB", GRAY.hash)]
    core.receive(links[1], wire.Unsub((GRAY.hash,)))
    assert texts(core) == [(2, "UNSUB", GRAY.hash), (3, "UNSUB", GRAY.hash)]
    core.receive(links[1], wire.Unsub((GRAY.hash,)))
    assert texts(core) == []
    assert len(core.routing.table) == 0


def test_a_message_for_several_links_is_sent_once_to_allow_a_broadcast():
    core, links = star()
    core.clients.subscribe("c", GRAY)
    assert [(sorted(to), type(message)) for to, message in core.sent] == [(sorted(links.values()), wire.Sub)]


def test_two_clients_with_the_same_filter_appear_as_one_subscriber():
    core, _ = star()
    core.attach("d")
    core.clients.subscribe("c", GRAY)
    assert len(texts(core)) == 3
    core.clients.subscribe("d", GRAY)
    core.clients.unsubscribe("c", GRAY)
    assert texts(core) == []
    core.clients.unsubscribe("d", GRAY)
    assert len(texts(core)) == 3


def test_covering_announces_only_uncovered_filters():
    core, links = star("covering")
    wide = parse("x > 3")
    narrow = parse("x > 5")
    other = parse("y > 1")
    core.receive(links[1], wire.Sub((narrow, other), None))
    core.sent.clear()
    core.receive(links[2], wire.Sub((wide,), None))
    assert texts(core) == [(1, "SUB", "x > 3"), (3, "SUB", "x > 3"), (3, "UNSUB", narrow.hash)]
    core.receive(links[2], wire.Unsub((wide.hash,)))
    assert texts(core) == [(1, "UNSUB", wide.hash), (3, "SUB", "x > 5"), (3, "UNSUB", wide.hash)]


def test_sub_goes_before_unsub():
    core, _ = star("covering")
    core.clients.subscribe("c", parse("x > 5"))
    core.sent.clear()
    core.clients.subscribe("c", parse("x > 3"))
    assert [type(message) for _, message in core.sent] == [wire.Sub, wire.Unsub]


def test_held_filters_are_announced_on_release_if_still_needed():
    core, links = star()
    core.receive(links[1], wire.Sub((GRAY, parse("x = 1")), None))
    core.sent.clear()
    link = links[3]._replace(link_token=99)
    core.routing.add_link(link, [GRAY.hash, parse("x = 1").hash])
    assert texts(core) == []
    core.receive(links[1], wire.Unsub((parse("x = 1").hash,)))
    core.sent.clear()
    core.routing.release(link)
    assert texts(core) == [(3, "SUB", str(GRAY))]
    core.routing.release(link)
    assert texts(core) == []


def test_deferred_filters_are_withdrawn_on_request():
    core, links = star()
    core.receive(links[1], wire.Sub((GRAY, parse("x = 1")), None))
    core.sent.clear()
    core.routing.remove_link(links[1], keep=True)
    assert texts(core) == []
    assert not core.routing.table.filters_of(links[1])
    core.receive(links[2], wire.Sub((GRAY,), None))
    core.receive(links[3], wire.Sub((GRAY,), None))
    core.routing.withdraw_deferred(links[1])
    gone = parse("x = 1").hash
    assert texts(core) == [(2, "UNSUB", gone), (3, "UNSUB", gone)]


@pytest.mark.parametrize("between", [False, True], ids=["while they are kept", "while they are withdrawn"])
def test_a_link_that_is_lost_twice_leaves_no_filters_behind(between):
    """A parent chooses the link token, so an attacker can reuse the id of a lost link."""
    core, links = star()
    for lot in (range(600), range(600, 1200), range(1200, 1800)):
        core.routing.add_link(links[1])
        core.routing.handle_sub(links[1], [parse(f"x = {i}") for i in lot], None)
        core.routing.remove_link(links[1], keep=True)
        if between:
            core.routing.withdraw_deferred(links[1])
    core.routing.withdraw_deferred(links[1])
    assert not core.routing.links[links[2]].filters
    assert not core.routing.table.quota.entries


def test_messages_of_an_unknown_link_change_nothing():
    core, links = star()
    unknown = links[1]._replace(link_token=99)
    for message in (
        wire.Sub((GRAY,), None),
        wire.Unsub((GRAY.hash,)),
        wire.Resync(0),
        wire.Snapshot(0, True, (GRAY,)),
        wire.Event(1, 1, 1, 0.0, 1, {"kind": "gray"}, b""),
    ):
        core.receive(unknown, message)
    assert len(core.routing.table) == 0
    assert not core.sent
    assert not core.env.of_kind("forwarded")
    assert core.drops == ["dead_link"] * 4


def test_long_unsubscriptions_are_split():
    core, links = star()
    filters = [parse(f"x = {i}") for i in range(300)]
    core.receive(links[1], wire.Sub(tuple(filters), None))
    core.sent.clear()
    core.routing.remove_link(links[1])
    hashes = [key for to, message in core.sent for key in message.filters]
    assert hashes == [f.hash for f in filters]
    assert all(len(to) == 2 and len(message.filters) <= announced.MAX_UNSUB_HASHES for to, message in core.sent)


# ---- events
def event(sequence=1, hops=1, kind="gray"):
    return wire.Event(9, 1, sequence, 0.0, hops, {"kind": kind}, b"")


def test_an_event_goes_to_matching_links_except_the_one_it_came_from():
    core, links = star()
    core.clients.subscribe("c", GRAY)
    for link in (links[1], links[2]):
        core.receive(link, wire.Sub((GRAY,), None))
    core.sent.clear()
    core.receive(links[1], event())
    assert core.sent == [((links[2],), event(hops=2))]
    assert core.delivered == [("c", event())]
    assert core.env.of_kind("forwarded") == [
        {"event": "9.1.1", "from": str(links[1]), "to": [str(links[2])], "published": event().published}
    ]
    core.receive(links[2], event())
    assert len(core.sent) == 1
    assert len(core.delivered) == 1
    assert core.env.of_kind("duplicate") == [{"event": "9.1.1", "published": 0.0, "link": str(links[2])}]


def test_an_event_that_has_crossed_255_links_goes_no_further():
    core, links = star()
    core.receive(links[2], wire.Sub((GRAY,), None))
    core.sent.clear()
    core.receive(links[1], event(hops=255))
    assert core.sent == []
    assert core.env.of_kind("event_dropped") == [
        {"event": "9.1.1", "published": 0.0, "link": str(links[2]), "reason": "hops"}
    ]


def test_own_events_that_come_back_are_duplicates():
    core, links = star()
    core.clients.subscribe("c", GRAY)
    core.clients.publish("c", {"kind": "gray"})
    assert len(core.delivered) == 1
    core.receive(links[1], core.delivered[0][1]._replace(hop_count=2))
    assert len(core.delivered) == 1
    assert len(core.env.of_kind("duplicate")) == 1


# ---- bounds
def test_a_full_table_gives_links_the_wildcard_but_admits_local_clients(monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_ENTRIES", 20)
    core, links = star()
    many = [parse(f"x = {i}") for i in range(30)]
    core.receive(links[1], wire.Sub(tuple(many), None))
    core.receive(links[1], wire.Unsub((parse("*").hash,)))
    core.clients.subscribe("c", many[-1])
    assert core.routing.table.distinct() == [*many[:20], parse("*"), many[-1]]
    assert [(one["name"], one["limit"]) for one in core.env.of_kind("limit_reached")] == [("wildcard_table_full", 20)]


def test_a_late_event_keeps_its_age_crosses_a_blocked_link_and_is_recorded_as_late():
    core, links = star()
    for link in (links[2], links[3]):
        core.receive(link, wire.Sub((GRAY,), None))
    core.sent.clear()
    core.routing.blocked_link = links[3]
    core.receive(links[1], event(1))
    core.receive(links[1], wire.Late(4000, event(2)))
    assert core.sent == [((links[2],), event(1, hops=2)), ((links[2], links[3]), wire.Late(4000, event(2, hops=2)))]
    assert [record.get("late") for record in core.env.of_kind("forwarded")] == [None, True]


def test_an_offer_is_answered_with_one_bit_for_each_unseen_event():
    core, links = star()
    for sequence in (1, 3):
        core.receive(links[1], event(sequence))
    offer = wire.BackfillOffer(tuple((9, 1, sequence, 0.0) for sequence in range(1, 6)), ())
    core.receive(links[2], offer)
    core.receive(links[2]._replace(link_token=99), offer)
    core.receive(links[2], wire.Late(0, wire.Unsub(())))
    assert (core.sent, core.drops) == ([((links[2],), wire.EventRequest(0b11010))], ["dead_link", "misplaced"])


@pytest.mark.parametrize(("held", "at_once"), [(ALL_FILTERS, []), (REMOTE_FILTERS, ["x = 1"])])
def test_a_link_that_holds_filters_back_is_synchronized_only_after_the_last_release(held, at_once):
    core, links = star()
    core.receive(links[1], wire.Sub((GRAY,), None))
    core.clients.subscribe("c", "x = 1")
    core.sent.clear()
    new = links[3]._replace(link_token=99)
    core.routing.add_link(new, held)
    assert [text for _, _, text in texts(core)] == at_once
    core.routing.release(new, [GRAY.hash])
    assert [text for _, _, text in texts(core)] == ([] if at_once else ["x = 1"])
    assert (new in core.routing.synchronized_links(), core.routing.is_reconciling(new)) == (False, True)
    core.routing.release(new)
    assert texts(core) == [(3, "SUB", str(GRAY))]
    assert (new in core.routing.synchronized_links(), core.routing.is_reconciling(new)) == (True, False)


def test_an_assumed_entry_survives_an_unsub_and_a_snapshot_until_the_peer_knows_it():
    core, links = star()
    core.routing.assume_subscribed(links[1], [GRAY], links[2])
    core.receive(links[1], wire.Unsub((GRAY.hash,)))
    core.receive(links[1], wire.Snapshot(0, True, ()))
    assert (core.routing.table.distinct(), core.routing.is_reconciling(links[1])) == ([GRAY], True)
    core.routing.confirm_assumed(links[1], links[2])
    core.receive(links[1], wire.Unsub((GRAY.hash,)))
    assert (core.routing.table.distinct(), core.routing.is_reconciling(links[1])) == ([], False)


@pytest.mark.parametrize("way", ["clear", "snapshot", "reopen"])
def test_the_wildcard_of_a_full_table_leaves_no_trace_that_would_keep_a_later_one(way, monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_ENTRIES", 1)
    core, links = star()
    core.receive(links[1], wire.Sub((GRAY, parse("x = 1")), None))
    if way == "clear":
        core.routing.clear_entries(links[1])
    elif way == "snapshot":
        core.receive(links[1], wire.Snapshot(0, True, ()))
    else:
        core.routing.remove_link(links[1])
        core.routing.add_link(links[1])
    core.receive(links[1], wire.Sub((announced.WILDCARD,), None))
    core.receive(links[1], wire.Unsub((announced.WILDCARD.hash,)))
    assert core.routing.table.distinct() == []


@pytest.mark.parametrize("what", ["tables", "clients", "flags"])
def test_a_fault_hits_only_its_kind_of_entries_and_counts_each_difference(what):
    core, links = star()
    core.receive(links[1], wire.Sub(tuple(parse(f"x = {number}") for number in range(6)), None))
    for number in range(4):
        core.clients.subscribe("c", f"y = {number}")
    core.sent.clear()

    def entries():
        return {(hop, key) for hop, filters in core.routing.snapshot().items() for key in filters}

    before = entries()
    count = core.routing.corrupt(Damage(what, random.Random(1), 1.0))
    changed = before ^ entries()
    assert (count, core.sent) == (len(changed), [])
    assert {hop for hop, _ in changed} == {"tables": set(links.values()), "clients": {"c"}, "flags": set()}[what]


def test_a_publication_that_looks_old_is_recorded_unless_a_device_merely_repeats_it():
    core, _ = star()
    own = event()._replace(source=0)
    for publication in (event(9000), event(9000), event(2), own, own):
        core.routing.publish(publication)
    assert [(one["event"], one["link"]) for one in core.env.of_kind("duplicate")] == [("9.1.2", None), ("0.1.1", None)]


def test_a_flush_rides_only_on_the_subs_of_its_own_reconfiguration():
    core, links = star()
    for number, reconfiguration_id in enumerate([links[2], links[3]]):
        first, second = parse(f"x = {number}"), parse(f"y = {number}")
        core.routing.begin_piggyback(reconfiguration_id)
        core.receive(links[1 + number], wire.Sub((first,), None))
        assert core.routing.end_piggyback() == set(links.values()) - {links[1 + number]}
        core.receive(links[1], wire.Sub((second,), None))
        assert [message for _, message in core.sent[-2:]] == [
            wire.SubFlush((first,), None, reconfiguration_id),
            wire.Sub((second,), None),
        ]


@pytest.mark.parametrize("forwarding", ["identity", "simple"])
def test_the_entries_of_one_link_can_be_given_to_another_with_their_owners(forwarding):
    core, links = star(forwarding)
    for client in "cd":
        core.world.cores[1].routing.subscribe(client, GRAY)
    core.world.settle()
    for message in core.routing.entries_as_subs(links[1]):
        core.receive(links[2], message)
    first, second = (core.routing.table.filters_of(links[node]) for node in (1, 2))
    assert (first, len(second)) == (second, 2 if forwarding == "simple" else 1)
