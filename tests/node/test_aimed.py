"""Aimed sequences of a hostile neighbor, which random fuzzing does not find."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.clients import ClientError
from roamcast.node.exchange.course import Phase
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.memory import Memory
from roamcast.node.shell import signals
from roamcast.node.shell.radio import Radio
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld


def grown(*edges, **config) -> RadioWorld:
    """A tree of exactly these links."""
    world = RadioWorld(len(edges) + 1, **config)
    for ends in edges:
        world.link(*ends)
    world.run(8)
    assert len(world.leaders()) == 1
    return world


def say(world: RadioWorld, sender: int, to: int, *messages: wire.Message) -> None:
    """Over the air, in the channel of their tree link."""
    broker = world.brokers[sender]
    for message in messages:
        broker.links.send([link for link in broker.routing.links if link.far_end(sender) == to][:1], message)


def drops(world: RadioWorld, reason: str) -> int:
    for broker in world.brokers.values():
        broker.flush_records()
    rows = (row for one in world.of_kind("traffic") for row in one["dropped"])
    return sum(row["datagrams"] for row in rows if row["reason"] == reason)


def test_a_link_that_forged_exchanges_added_to_the_tree_does_not_last():
    """3 and 4 each pretend to have dropped the old link, so 1 and 2 take each other for a child."""
    world = grown((0, 1), (0, 2), (1, 3), (2, 4), make_before_break="on")
    world.link(1, 2)
    world.run(4)
    own, other = wire.Separator(7, False), wire.Separator(7, True)
    for liar, near, far in ((3, 1, 2), (4, 2, 1)):
        say(world, liar, near, wire.Lock(7, (far, liar, near), 0), wire.Relayed(7, own))
        say(world, liar, near, own, wire.End(7, ()), other, wire.Unlock(7))
    before = world.tree_links()
    world.run(1)
    assert [one["outcome"] for one in world.of_kind("exchange_ended")] == ["done", "done"]
    assert 2 in world.brokers[1].tree.links
    world.run(world.config.leader_interval * (world.config.leader_losses + 2))
    assert world.tree_links() == before


def test_a_broker_that_is_orphaned_while_it_takes_a_new_parent_stops_seeking():
    """The new link to 2 supersedes one of a locked cycle. That aborts the exchange, which gives up the turned link."""
    world = grown((0, 1), make_before_break="on")
    victim, intruder = world.brokers[1], Intruder(world, 1)
    intruder.meet(2)
    intruder.join(2)
    above = victim.tree.links[0]
    lies = enumerate((wire.Lock(7, (9, 0, 1, 2), 0), wire.Turn(7)), victim.links.received_position(above))
    intruder.say(
        0,
        *(wire.Data(((1, above.nonce, at),), lie) for at, lie in lies),
        wire.Relay(1, wire.Activate(None, (), (0, 1, 2), 5, above.nonce)),
    )
    world.crash(0)
    for number in victim.relay._flights.copy():
        intruder.say(2, wire.RelayAck(number))
    for _ in range(20):
        world.run(0.1)
        intruder.acknowledge(LinkId(1, 2, 5))
    assert victim.tree.parent == 2
    assert len(world.of_kind("repair_started", 1)) == len(world.of_kind("repair_ended", 1)) == 2


def largest(make) -> wire.Message:
    """`make(filters)` with as many bytes as a channel carries. The filters are two, one of them many times."""
    long = parse(" and ".join(f'{name} = "{"x" * 1000}"' for name in "ab"))

    def padded(length: int) -> wire.Message:
        return make((*[long] * 32, parse(f'a = "{"y" * length}"')))

    return padded(300 + wire.MAX_MESSAGE - len(wire.encode_message(padded(300))))


def event_of(size: int) -> wire.Event:
    """An event of so many encoded bytes, whose count of hops takes one byte more on the next link."""
    event = wire.Event(9, 1, 1, 0.0, 23, {f"a{n}": "x" * 1024 for n in range(32)}, bytes(300))
    return event._replace(payload=bytes(300 + size - len(wire.encode_message(event))))


def listening(*edges, **config) -> tuple[RadioWorld, list]:
    """Host 2 subscribes to everything."""
    world, got = grown(*edges, **config), []
    world.brokers[2].attach("c", got.append)
    world.brokers[2].subscribe("c", "*")
    world.run(1)
    return world, got


def test_the_largest_event_costs_only_its_sender_a_link():
    world, got = listening((0, 1), (1, 2))
    say(world, 0, 1, event_of(wire.MAX_MESSAGE))
    world.run(2)
    assert not got and {(one["neighbor"], one["reason"]) for one in world.of_kind("link_lost", 1)} == {(0, "malformed")}


def test_a_program_can_publish_what_brokers_take_and_no_more():
    world, got = listening((0, 1), (1, 2))
    attributes, publisher = event_of(40000).attributes, world.brokers[0]
    room = wire.MAX_EVENT - wire.event_bytes(attributes, b"")
    publisher.attach("c", print)
    with pytest.raises(ClientError, match="found 60001 bytes"):
        publisher.publish("c", attributes, bytes(room + 1))
    publisher.publish("c", attributes, bytes(room))
    world.run(2)
    assert len(got) == len(world.of_kind("published")) == 1


def test_whatever_else_grows_too_long_on_its_way_is_counted():
    world = grown((0, 1))
    too_long = wire.Late(1, event_of(wire.MAX_MESSAGE))
    say(world, 0, 1, too_long)
    world.brokers[0].courier.send((0, 1), too_long)
    assert [one["reason"] for one in world.of_kind("event_dropped")] == ["overflow"] and drops(world, "oversize") == 1


def test_the_largest_sub_does_not_stop_the_broker_that_must_relay_it():
    world = grown((0, 1), (1, 2), (2, 3), make_before_break="on")
    world.link(0, 3)
    world.run(4)
    world.brokers[2].exchange.received = lambda link, message, honest=world.brokers[2].exchange.received: (
        type(message) is wire.Begin or honest(link, message)
    )
    world.brokers[0].exchange.exchange((0, 1, 2, 3), 1)
    world.run(0.1)
    assert world.brokers[1].exchange.course.phase is Phase.RELAYED
    say(world, 2, 1, largest(lambda filters: wire.Sub(filters, None)))
    world.run(10)
    assert not world.brokers[1].exchange.busy and not world.of_kind("link_lost") and drops(world, "oversize") == 1


def test_the_largest_discovery_does_not_stop_the_broker_that_must_pass_it_on():
    world = grown((0, 1), (1, 2), optimize="associativity")
    world.brokers[2].attach("c", print)
    world.brokers[2].subscribe("c", "*")
    world.run(3)
    say(world, 0, 1, largest(lambda filters: wire.Dreq(1, (0,), filters, (), 0.0, False)))
    world.run(2)
    assert not world.of_kind("link_lost") and drops(world, "bad_discovery") == 1


def test_a_broker_that_never_grants_a_place_leaves_no_links_behind():
    world = RadioWorld(2, tree="colored", strategy="colored", diameter=8)
    root, seeker = world.brokers[0], world.brokers[1]

    def tease(sender, message):
        root.links.open(link := LinkId(0, 1, message.nonce))
        root.links.send([link], wire.Recolored())
        world.at(world.time + 0.005, lambda: root.relay.send(1, wire.Pointer(message.nonce, 0)))

    root.relay.begin({**root.tree.relayed_messages, wire.AskPlace: tease})
    world.link(0, 1)
    world.run(8)
    assert len(world.of_kind("link_gained", 1)) > 20 and len(seeker.routing.links) <= 1


def test_places_are_granted_at_a_rate():
    world = RadioWorld(2, tree="colored", strategy="colored", diameter=8)
    world.link(0, 1)
    world.run(4)
    for nonce in range(1, 500):
        world.brokers[1].relay.send(0, wire.AskPlace(nonce))
        world.run(0.004)
    world.run(40)
    assert 128 < len(world.of_kind("link_gained", 0)) < 150 and drops(world, "many_places") > 300
    assert len(world.brokers[0].routing.links) == 1


def test_only_the_address_of_an_accepted_sender_is_looked_up(monkeypatch):
    monkeypatch.setattr(signals, "stations", lambda interface: {b"member": -50})
    monkeypatch.setattr(signals, "neighbors", lambda interface: ())
    radio, asked = Radio.__new__(Radio), []
    radio._signals, radio._seen = signals.Signals(asked.append), SimpleNamespace(number=1)
    radio._known, radio.record = Memory(8), None
    datagram = wire.encode(Peer(7, 1), 1, [wire.Reset(1)])
    for host, accepted in ((66, False), (7, True), (67, False), (7, True)):
        radio._from = f"10.0.0.{host}"
        radio._hand(SimpleNamespace(datagram_received=lambda *_, accepted=accepted: accepted), datagram, b"")
    assert asked == ["10.0.0.7"]
