"""Without a key, anyone can send in a neighbor's name: from another address, or from the neighbor's own."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.channel import PAST, SPAN
from roamcast.node.forgery import CLAIMS
from roamcast.node.ids import Peer
from tests.node.attacked_chain import ATTACKER, Field, hello

MIDDLE = b"host 1"
SOURCES = pytest.mark.parametrize("source", [ATTACKER, MIDDLE], ids=["own address", "forged address"])
TOP = 2**32 - 1
FORGERIES = {
    "highest counter": lambda i, counter: (1, TOP),
    "next counters": lambda i, counter: (1, counter + 1 + i % 2),
    "highest epoch": lambda i, counter: (TOP, 1 + i),
    "rising epochs": lambda i, counter: (2 + i, TOP),
}


def conflicts(field):
    return {record["other"] for record in field.of_kind("identity_conflict")}


@SOURCES
@pytest.mark.parametrize("pause", [12.0, 3.0, 0.05], ids=["once", "now and then", "all the time"])
@pytest.mark.parametrize("forgery", FORGERIES)
def test_a_forged_counter_or_epoch_costs_at_most_5_s(forgery, pause, source):
    field = Field()

    def attack(i):
        epoch, counter = FORGERIES[forgery](i, field.brokers[1].station.counter)
        for receiver in (0, 2):
            field.forge(receiver, Peer(1, epoch), counter, wire.Reset(0), source=source)

    field.every(pause, 12.0, attack)
    share = field.stream(12.0)
    if source == MIDDLE and "epoch" in forgery:
        assert field.longest_gap() <= 5.0 and conflicts(field) == {1}
        assert len(field.of_kind("neighbor_down", 0)) == 1, "only the first forgery is believed"
    else:
        assert share == 1 and field.longest_gap() < 1.0 and not field.of_kind("neighbor_down")


@SOURCES
@pytest.mark.parametrize("rate", [1.0, 5.6, 50.0])
@pytest.mark.parametrize("ahead", [1, 1000])
def test_hellos_that_list_nobody_end_no_link(ahead, rate, source):
    field = Field(loss=0.05)
    victim = field.brokers[1]

    def attack(i):
        beacon = hello(victim.neighbors._sequence + ahead + i)
        for receiver in (0, 2):
            field.forge(receiver, victim.me, victim.station.counter + ahead, beacon, source=source)

    field.every(1 / rate, 15.0, attack)
    share = field.stream(15.0)
    assert share == 1 and conflicts(field) == {1}


def acknowledge(field, source, seconds):
    """The attacker acknowledges to node 0, in the name of node 1, whatever node 0 has sent."""
    sender, victim = field.brokers[0], field.brokers[1]

    def attack(i):
        for link in list(sender.routing.links):
            ack = wire.Ack(0, link.nonce, sender.links.sent_position(link), 0)
            field.forge(0, victim.me, victim.station.counter + 1, ack, source=source)

    field.every(1 / 15, seconds, attack)


def lose_unicasts(field, when):
    """Node 0's unicasts do not arrive while `when()`."""
    env = field.envs[0]
    unicast = env.unicast
    env.unicast = lambda to, datagram: when() or unicast(to, datagram)


def test_a_man_in_the_middle_gets_neither_the_address_nor_the_acknowledgements():
    field = Field()
    receive, learned = field.brokers[0].datagram_received, [MIDDLE]

    def as_the_shell_does(datagram, signal, source):
        if receive(datagram, signal, source):
            learned.append(source)

    field.brokers[0].datagram_received = as_the_shell_does
    lose_unicasts(field, lambda: learned[-1] != MIDDLE)
    acknowledge(field, ATTACKER, 12.0)
    assert field.stream(10.0) == 1
    assert set(learned) == {MIDDLE} and conflicts(field) == {1}


def test_acknowledgements_from_a_forged_address_are_exposed_and_the_lost_events_recorded():
    field = Field()
    began = field.time
    lose_unicasts(field, lambda: 2.0 < field.time - began < 2.5)
    acknowledge(field, MIDDLE, 12.0)
    field.stream(10.0)
    lost = {event for x, event in enumerate(field.published) if x not in field.got}
    dropped = {record["event"] for record in field.of_kind("event_dropped", 0)}
    assert dropped and lost <= dropped and field.longest_gap() < 2.0
    assert [record["neighbor"] for record in field.of_kind("acknowledgement_forged")] == [1]


def test_the_receiver_exposes_them_if_its_own_acknowledgements_are_jammed():
    field = Field()
    began, env = field.time, field.envs[1]
    lose_unicasts(field, lambda: 2.0 < field.time - began < 2.5)
    unicast = env.unicast
    env.unicast = lambda to, datagram: (
        (any(type(message) is wire.Ack for message in field.decode(datagram, False).messages) and to == 0)
        or unicast(to, datagram)
    )
    broadcast = env.broadcast
    env.broadcast = lambda datagram: type(field.decode(datagram, False).messages[0]) is wire.Lack or broadcast(datagram)
    acknowledge(field, MIDDLE, 14.0)
    field.stream(12.0)
    assert len(field.published) - len(field.got) <= SPAN + PAST
    assert field.of_kind("acknowledgement_forged", 1)


@pytest.mark.parametrize(
    ("ahead", "loss"), [(1, 0.0), (1, 0.2), (1000, 0.0), (-30, 0.0)], ids=["next counters", "lossy", "ahead", "behind"]
)
def test_an_attacker_who_diverts_all_and_acknowledges_all_is_exposed_by_broadcast(ahead, loss):
    field = Field()
    field.run(60.0)  # a counter can be 30 behind
    field.loss = loss
    for env in (field.envs[0], field.envs[1]):
        env.unicast = lambda to, datagram, unicast=env.unicast: to == 2 and unicast(to, datagram)
    counters = {}

    def attack(i):
        for sender, victim in ((0, 1), (1, 0)):
            near, far = field.brokers[sender], field.brokers[victim]
            for link in [link for link in near.routing.links if link.far_end(sender) == victim]:
                counters[victim] = counters.get(victim, far.station.counter + ahead - 1) + 1
                ack = wire.Ack(sender, link.nonce, near.links.sent_position(link), 0)
                field.forge(sender, far.me, counters[victim], ack, source=field.addresses[victim])

    field.every(1 / 15, 12.0, attack)
    assert field.stream(10.0) == 0
    sent = {record["event"] for record in field.of_kind("forwarded", 0) if record["to"]}
    assert sent and sent <= {record["event"] for record in field.of_kind("event_dropped", 0)}
    assert field.of_kind("acknowledgement_forged", 0)[0]["t"] - field.began < (4.0 if loss else 2.0)


@pytest.mark.parametrize("first", [0, 1], ids=["the sender objects", "the receiver objects"])
def test_no_event_vanishes_if_the_sender_hears_no_objection_but_has_one_itself(first):
    """The receiver may have left the link before the sender's first CLAIM."""
    field = Field(leader_interval=30.0)
    (link,), env = field.brokers[0].routing.links, field.envs[1]
    broadcast = env.broadcast
    env.broadcast = lambda datagram: type(field.decode(datagram, False).messages[0]) is wire.Lack or broadcast(datagram)
    lose_unicasts(field, lambda: True)
    env.unicast = lambda to, datagram: None
    acknowledge(field, MIDDLE, 3.0)

    def claim(i):
        end = (first + i) % 2
        station = field.brokers[1 - end].station
        station.counter += 1  # the attacker has used the next one
        station.broadcast(wire.Claim(end, link.nonce, 1000))

    field.every(0.5, 1.0, claim)
    assert field.stream(2.0) == 0
    sent = {record["event"] for record in field.of_kind("forwarded", 0) if record["to"]}
    assert len(sent) > 3 and sent <= {record["event"] for record in field.of_kind("event_dropped", 0)}


@pytest.mark.parametrize(
    ("sign", "later", "recorded"),
    [(None, 0.0, False), ("counter", 0.0, True), ("counter", 6.0, False), ("proof", 6.0, True), ("proof", 60.0, False)],
)
def test_after_a_sign_of_forgery_a_link_that_ends_unexposed_records_its_acknowledged_events(sign, later, recorded):
    field = Field()
    sender = field.brokers[0]
    known, (link,) = sender.neighbors._table[1], sender.routing.links
    if sign == "counter":
        field.forge(0, known.peer, known.counter, wire.Reset(0), source=MIDDLE)
    elif sign == "proof":
        field.brokers[1].station.unicast(0, wire.Ack(0, link.nonce, 1000, 0))
    field.run(later)
    field.stream(0.5)
    (link,) = sender.routing.links
    sender.tree.lose(link, "far_end")
    assert [record["event"] for record in field.of_kind("event_dropped")] == field.published * recorded


def test_the_end_that_objects_gives_the_link_up_too():
    field = Field(leader_interval=30.0)
    (link,) = field.brokers[2].routing.links
    field.envs[1].unicast = lambda to, datagram: None  # diverted, so the child hears no LEAVE
    parent = field.brokers[1].station
    parent.broadcast(wire.Claim(2, link.nonce, 1000))
    field.run(1.0)
    assert [record["reason"] for record in field.of_kind("link_lost", 2)] == ["forged"]


def test_a_repeated_datagram_costs_a_few_claims_and_no_link():
    field = Field(loss=0.1)
    known = field.brokers[0].neighbors._table[1]
    field.forge(0, known.peer, known.counter, wire.Reset(0), source=MIDDLE)
    assert field.stream(10.0) == 1 and not field.of_kind("link_lost")
    assert (field.sent("CLAIM"), field.sent("LACK")) == (CLAIMS, 0)


def test_a_node_whose_restart_was_forged_hears_that_its_link_is_closed():
    field = Field(leader_interval=30.0)  # or the leader's beacons would tell it
    field.forge(0, Peer(1, TOP), 1, wire.Reset(0), source=MIDDLE)
    field.run(3.0)
    assert [record["neighbor"] for record in field.of_kind("link_lost", 1)] == [0]


@pytest.mark.parametrize("restart", [False, True], ids=["same life", "restarted"])
def test_a_node_that_changes_its_address_is_followed(restart):
    field = Field()
    for address in (b"elsewhere", MIDDLE):
        field.addresses[1] = address
        if restart:
            field.crash(1)
            field.boot(1)
        field.got.clear()
        field.stream(8.0)
        assert field.longest_gap() <= 5.0
    assert not conflicts(field)


def test_a_neighbor_that_was_away_gets_its_id_back_from_an_impostor():
    field = Field()
    field.unlink(0, 1)
    field.every(0.2, 20.0, lambda i: field.forge(0, Peer(1, 1), 1 + i, hello(1 + i, (0, 1))))
    field.run(10.0)
    assert field.brokers[0].neighbors._table[1].source == ATTACKER
    field.link(0, 1)
    field.stream(8.0)
    assert field.longest_gap() <= 5.0 and conflicts(field) == {1}
