"""Threat model, row 2: valid messages that once crashed a broker, most of them by growing when forwarded."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.coordinator import Exchange
from roamcast.extensions.papers.exchange.participant import Phase
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from tests.node.support.components import component
from tests.node.support.intruder import Intruder
from tests.node.support.radio_world import RadioWorld, send_on_link, tree_of

INVENTED_IDS = tuple(range(10**6, 10**6 + 200))


def drops(world: RadioWorld, reason: str) -> int:
    for broker in world.brokers.values():
        broker.flush_records()
    rows = (row for one in world.of_kind("traffic") for row in one["dropped"])
    return sum(row["datagrams"] for row in rows if row["reason"] == reason)


def largest_message(make) -> wire.Message:
    """Return `make(filters)`, padded to a channel's maximum message size with two filters, one of them repeated."""
    long = parse(" and ".join(f'{name} = "{"x" * 1000}"' for name in "ab"))

    def padded(length: int) -> wire.Message:
        return make((*[long] * 32, parse(f'a = "{"y" * length}"')))

    return padded(300 + wire.MAX_FILTER_MESSAGE - len(wire.encode_message(padded(300))))


def event_of(size: int) -> wire.Event:
    """Return an event of this encoded size, whose hop count needs one more byte on the next link."""
    event = wire.Event(9, 1, 1, 0.0, 23, {f"a{n}": "x" * 1024 for n in range(48)}, bytes(70000))
    return event._replace(payload=bytes(70000 + size - len(wire.encode_message(event))))


def tree_with_subscriber(*edges, **config) -> tuple[RadioWorld, list]:
    """Host 2 subscribes to everything."""
    world = tree_of(*edges, **config)
    got = []
    world.brokers[2].attach("c", got.append)
    world.brokers[2].subscribe("c", "*")
    world.run(1)
    return world, got


def unicast(world: RadioWorld, sender: int, to: int, *messages: wire.Message) -> None:
    """Inject one datagram from a host that also runs a broker."""
    world.brokers[sender].endpoint.unicast(to, *messages)


def datagram_filling(make) -> wire.Message:
    """Return `make(padding)`, padded to the maximum datagram size."""
    return make(bytes(300 + wire.MAX_DATAGRAM - wire.overhead() - wire.encoded_size(make(bytes(300)))))


def event(padding: bytes = b"") -> wire.Event:
    return wire.Event(9, 1, 1, 0.0, 23, {}, padding)


def test_oversized_event_fails_only_the_link_of_its_sender():
    world, got = tree_with_subscriber((0, 1), (1, 2))
    send_on_link(world, 0, 1, event_of(wire.MAX_MESSAGE))
    world.run(2)
    assert not got
    assert {(one["neighbor"], one["reason"]) for one in world.of_kind("link_lost", 1)} == {(0, "malformed")}


def test_largest_publishable_event_is_forwarded():
    world, got = tree_with_subscriber((0, 1), (1, 2))
    attributes = event_of(200000).attributes
    publisher = world.brokers[0]
    room = wire.MAX_EVENT - wire.event_bytes(attributes, b"")
    publisher.attach("c", print)
    with pytest.raises(RequestError, match="found 290001 bytes"):
        publisher.publish("c", attributes, bytes(room + 1))
    publisher.publish("c", attributes, bytes(room))
    world.run(2)
    assert len(got) == len(world.of_kind("published")) == 1


def test_oversized_outgoing_message_is_counted():
    world = tree_of((0, 1))
    too_long = wire.Late(1, event_of(wire.MAX_MESSAGE))
    send_on_link(world, 0, 1, too_long)
    world.brokers[0].source_router.send((0, 1), too_long)
    assert [one["reason"] for one in world.of_kind("event_dropped")] == ["overflow"]
    assert drops(world, "oversize") == 1


def test_largest_sub_during_an_exchange():
    world = tree_of((0, 1), (1, 2), (2, 3), make_before_break="on")
    world.link(0, 3)
    world.run(4)
    world.brokers[2].core.link_filters.insert(0, lambda link, message: type(message) is wire.Begin)  # discards BEGIN
    component(world.brokers[0], Exchange).exchange((0, 1, 2, 3), 1)
    world.run(0.1)
    assert component(world.brokers[1], Exchange).participant.phase is Phase.RELAYED
    send_on_link(world, 2, 1, largest_message(lambda filters: wire.Sub(filters, None)))
    world.run(10)
    assert not component(world.brokers[1], Exchange).busy
    assert not world.of_kind("link_lost")
    assert drops(world, "oversize") == 1


def test_largest_discovery_request():
    world = tree_of((0, 1), (1, 2), optimize="associativity")
    world.brokers[2].attach("c", print)
    world.brokers[2].subscribe("c", "*")
    world.run(3)
    send_on_link(world, 0, 1, largest_message(lambda filters: wire.Dreq(1, (0,), filters, (), 0.0, False)))
    world.run(2)
    assert not world.of_kind("link_lost")
    assert drops(world, "bad_discovery") == 1


def test_parent_lost_while_a_new_parent_is_activated():
    """The new link to 2 supersedes a link of a locked cycle. The exchange aborts, and closes the reversed link."""
    world = tree_of((0, 1), make_before_break="on")
    victim = world.brokers[1]
    intruder = Intruder(world, 1)
    intruder.meet(2)
    intruder.join(2)
    above = victim.tree.links[0]
    lies = enumerate((wire.Lock(7, (9, 0, 1, 2), 0), wire.Turn(7)), victim.links.received_position(above))
    intruder.say(
        0,
        *(wire.Data(((1, above.link_token, at),), lie) for at, lie in lies),
        wire.Relay(1, wire.Activate(None, (), (0, 1, 2), 5, above.link_token, victim.tree.height.value)),
    )
    world.crash(0)
    for number in victim.relay._in_flight.copy():
        intruder.say(2, wire.RelayAck(number))
    for _ in range(20):
        world.run(0.1)
        intruder.acknowledge(LinkId(1, 2, 5))
    assert victim.tree.parent == 2
    assert len(world.of_kind("repair_started", 1)) == len(world.of_kind("repair_ended", 1)) == 2


OUTGROWN = {
    "a full datagram to relay": lambda: datagram_filling(lambda pad: wire.Relay(1, wire.Routed((2, 1, 0), event(pad)))),
    "the longest walk": lambda: wire.Relay(
        1, wire.Join(1, None, (), (7, INVENTED_IDS[0]), (*INVENTED_IDS[:127], 2), 0)
    ),
    "the longest offer": lambda: wire.Relay(1, wire.Offer(8, 0, 7, (*INVENTED_IDS[:62], 1), 1)),
}


@pytest.mark.parametrize("what", OUTGROWN)
def test_relayed_message_that_outgrows_its_bounds(what):
    world = tree_of((0, 1), (1, 2))
    sender = 1 if "offer" in what else 2
    unicast(world, sender, sender - 1, OUTGROWN[what]())
    world.run(3)
    assert drops(world, "oversize") == 1
    assert not world.of_kind("link_lost")


def test_flooded_event_that_outgrows_its_datagram():
    world = RadioWorld(2, tree="none", strategy="flood")
    world.link(0, 1)
    world.run(4)
    unicast(world, 0, 1, datagram_filling(lambda pad: wire.StrategyEvent(b"", 0, event(pad))))
    world.run(1)
    assert [record["sender"] for record in world.of_kind("event_received", 0)] == [1]


def test_gossip_with_the_longest_route():
    world = tree_of((0, 1), recovery="push")
    world.brokers[1].attach("c", print)
    wanted = world.brokers[1].subscribe("c", "*")
    send_on_link(world, 0, 1, wire.PushGossip((*INVENTED_IDS[:63], 0), wanted.hash, ((9, 1, (1,)),)))
    world.run(1)
    assert drops(world, "oversize") == 1


@pytest.mark.parametrize("invented", [61, 62, 63])
def test_stop_with_a_long_route(invented):
    world = tree_of((0, 1), (1, 2), (2, 3))
    holders = tuple((node, 1, 0) for node in (1, 2, 3))
    send_on_link(world, 0, 1, wire.Stop(9, 1, 1, 1, bytes(16), holders, (*INVENTED_IDS[:invented], 0), ()))
    world.run(3)
    assert not world.of_kind("link_lost")
    assert drops(world, "bad_route") == (invented == 63)


def test_fragment_nested_too_deeply_to_forward():
    """A CHANNEL_FRAGMENT allows deeper nesting than the DATA that forwards its content."""
    world = tree_of((0, 1), (1, 2))
    deep = event()
    for _ in range(4):
        deep = wire.Late(0, deep)
    piece = wire.encode_message(wire.Handed(9, 1, "events", 0, True, (deep,), (0, 1, 2)))
    link = world.brokers[0].tree.links[1]
    unicast(
        world,
        0,
        1,
        wire.ChannelFragment(((1, link.link_token, world.brokers[1].links.received_position(link)),), True, piece),
    )
    world.run(8)
    assert not world.of_kind("link_lost", 2)
    assert drops(world, "misplaced") == 1


def test_rec_that_overtakes_its_reservation():
    world = tree_of((0, 1), reconcile="path")
    reconfiguration_id = 0, 7, 1
    send_on_link(
        world,
        0,
        1,
        wire.Reserve(reconfiguration_id, (1, 7, 2), (0, 1, 7)),
        wire.Rec(reconfiguration_id, (parse("x = 1"),), ()),
    )
    world.run(10)
    assert not world.of_kind("link_lost")
    assert not len(world.brokers[1].routing.table)
