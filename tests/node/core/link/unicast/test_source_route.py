"""Source routing: forwarding, invalid routes, and the pacing of fragments."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.airtime import unicast_cost
from roamcast.node.core.link.unicast import source_route
from roamcast.node.core.link.unicast.fragments import FRAGMENT_BYTES
from roamcast.node.core.link.unicast.relay import ACK_TIMEOUTS, Relay
from roamcast.node.core.link.unicast.source_route import MAX_QUEUED_FRAGMENTS, MAX_WAIT, SourceRouter
from roamcast.node.types import Peer, SendFailure
from tests.node.support.lossy_air import LoneHost, event, event_of_size
from tests.node.support.radio_world import RadioWorld

LOCAL = 2
MESSAGE = wire.Reset(7)


@pytest.fixture
def core():
    """A source router whose outputs are collected in lists."""
    node_stub = SimpleNamespace(
        local=Peer(LOCAL, 1),
        config=NodeConfig(),
        env=SimpleNamespace(now=lambda: 0.0),
        relayed=[],
        drops=[],
        arrived=[],
        recovery_sizes=[],
    )
    node_stub.send = lambda node, message, failed, force, tries=None: node_stub.relayed.append((node, message, failed))
    node_stub.dropped = node_stub.drops.append
    node_stub.routed_message = lambda route, message: node_stub.arrived.append((route, message))
    node_stub.source_router = SourceRouter(node_stub, node_stub, node_stub, node_stub.recovery_sizes.append)
    return node_stub


def receive(core, sender: int, route: tuple[int, ...]) -> None:
    core.source_router.relay_handlers[wire.Routed](Peer(sender, 1), wire.Routed(route, MESSAGE))


def test_message_is_forwarded_or_delivered(core):
    receive(core, 1, (5, 1, LOCAL, 9, 8))
    receive(core, 1, (5, 1, LOCAL))
    assert [(node, message.route) for node, message, _ in core.relayed] == [(9, (5, 1, LOCAL, 9, 8))]
    assert core.arrived == [((5, 1, LOCAL), MESSAGE)]
    assert not core.drops
    core.relayed[0][2]()
    assert core.drops == ["not_relayed"]


@pytest.mark.parametrize(
    "route",
    [
        (1, LOCAL, 1, LOCAL),
        (1, LOCAL, 9, LOCAL),
        (1, LOCAL, 9, 9),
        (1, 1, LOCAL),
        (LOCAL, 1, LOCAL),
        (3, LOCAL),
        (LOCAL,),
        (1,),
        (),
        (1, 3),
        (LOCAL, 1),
    ],
)
def test_invalid_route_is_dropped(core, route):
    receive(core, 1, route)
    assert core.drops == ["bad_route"]
    assert not core.relayed
    assert not core.arrived


LONG = wire.GossipAnswer(0, wire.Event(0, 1, 1, 0.0, 0, {}, bytes(32_000)))


def star() -> tuple[RadioWorld, list[wire.Message]]:
    """Host 0 with two neighbors, and the long messages that reach host 2."""
    world = RadioWorld(3)
    arrived = []
    world.link(1, 0, 2)
    world.run(5.0)
    world.brokers[2].source_router._listener = SimpleNamespace(
        routed_message=lambda route, message: arrived.append(message)
    )
    return world, arrived


def test_silent_neighbor_gets_one_fragment_and_blocks_no_other():
    world, arrived = star()
    world.crash(1)
    fragments = set()
    send = world.brokers[0].relay.send
    world.brokers[0].relay.send = lambda to, message, *rest, **more: (
        to == 1 and type(message) is wire.Routed and fragments.add(message),
        send(to, message, *rest, **more),
    )
    for to in (1, 2):
        world.brokers[0].source_router.send((0, to), LONG)
    world.run(0.35)
    assert arrived == [LONG]
    world.run(5.0)
    assert len(fragments) == 1
    assert not world.brokers[0].source_router._waiting


def test_fragment_queue_is_bounded_and_takes_as_much_after_each_overflow():
    world, arrived = star()
    for burst in (1, 2):
        for _ in range(20):
            world.brokers[0].source_router.send((0, 2), LONG)
        world.run(10.0)
        assert len(arrived) == burst * (MAX_QUEUED_FRAGMENTS // -(-32_000 // FRAGMENT_BYTES))


def test_an_invalid_fragment_is_dropped(core):
    core.source_router.relay_handlers[wire.Routed](
        Peer(1, 1), wire.Routed((1, LOCAL), wire.RoutedFragment(1, 2, 2, b""))
    )
    assert core.drops == ["field"]


def test_a_message_can_be_passed_on_along_a_longer_route(core):
    core.source_router.extend((5, 1, LOCAL, 9), MESSAGE, lambda: None)
    assert [(node, message) for node, message, _ in core.relayed] == [(9, wire.Routed((5, 1, LOCAL, 9), MESSAGE))]


def test_only_the_forwarded_messages_of_recovery_are_reported_with_their_size(core):
    for message in (MESSAGE, wire.RoutedFragment(1, 0, 2, bytes(500))):
        core.source_router.relay_handlers[wire.Routed](Peer(1, 1), wire.Routed((1, LOCAL, 9), message))
    assert core.recovery_sizes == [len(wire.encode_message(core.relayed[1][1]))]


def lone_router(**callbacks):
    """Return host 1, whose neighbor 2 never answers, and its source router."""
    host = LoneHost()
    host.hello(2, 1, 2, 3)
    return host, SourceRouter(host, Relay(host, host.neighbors, host.monitor), host, **callbacks)


def test_a_reply_in_fragments_is_reported_once_as_recovery():
    sizes = []
    host, router = lone_router(on_recovery=sizes.append)
    router.send((1, 2), LONG)
    host.wait(0.01)
    assert sizes == [len(wire.encode_message(LONG))]


def test_all_reroutable_messages_for_a_silent_neighbor_come_back_after_one_try():
    host, router = lone_router()
    failures = []
    for number in range(3):
        router.send_paced((1, 2), event(number), failures.append)
    host.wait(0.5)
    assert (failures, len(host.messages(wire.Relay))) == ([SendFailure.NO_ACK] * 3, 1)


def test_a_direct_message_comes_back_only_after_all_tries():
    host, router = lone_router()
    failures = []
    router.send_direct(2, event(1), failures.append)
    host.wait(0.5)
    assert (failures, len(host.messages(wire.Relay))) == ([SendFailure.NO_ACK], len(ACK_TIMEOUTS))


def test_a_reroutable_message_comes_back_when_it_has_waited_too_long():
    host, router = lone_router()
    failures = []
    for number in range(10):
        router.send_paced((1, 2), event(number))
    router.send_paced((1, 2), event(10), failures.append)
    host.wait(MAX_WAIT - 0.01)
    assert not failures
    host.wait(0.02)
    assert failures == [SendFailure.QUEUE_FULL]


@pytest.mark.parametrize(("source", "returned"), [(1, "new"), (5, "oldest")])
def test_a_full_queue_hands_back_a_message_of_the_longest_flow_but_not_from_within_the_call(
    monkeypatch, source, returned
):
    monkeypatch.setattr(source_route, "MAX_PACED_FRAGMENTS", 3)
    host, router = lone_router()
    failures = []

    def send(name, message):
        return router.send_paced((1, 2), message, lambda failure: failures.append((name, failure)))

    for number, name in enumerate(["in flight", "oldest", "second", "third"]):
        send(name, event(number))
    assert (send("new", event(4, source=source)), failures) == (returned != "new", [])
    host.wait(0)
    assert failures == [(returned, SendFailure.QUEUE_FULL)]


ANSWERS = [
    wire.GossipAnswer(0, event(1)),
    wire.LogReply(1, 9, 1, None, (), (1, 0), True, (1, 0), False, 0),
    wire.RoutedFragment(1, 0, 2, b"x"),
]


def test_a_selfish_node_relays_no_events_but_all_else_and_receives_its_own(core):
    core.config = NodeConfig(selfish=True)
    for message in (*ANSWERS, MESSAGE):
        core.source_router.relay_handlers[wire.Routed](Peer(1, 1), wire.Routed((1, LOCAL, 9), message))
    core.source_router.relay_handlers[wire.Routed](Peer(1, 1), wire.Routed((1, LOCAL), ANSWERS[0]))
    assert [routed.message for _, routed, _ in core.relayed] == [MESSAGE]
    assert (core.drops, core.arrived) == (["not_relayed"] * 3, [((1, LOCAL), ANSWERS[0])])


def test_the_answers_of_every_recovery_count_towards_its_budget(core):
    answers = [*ANSWERS, wire.PublisherFound(())]
    for message in answers:
        core.source_router.send((LOCAL, 9, 8), message)
    assert core.recovery_sizes == [len(wire.encode_message(wire.Routed((LOCAL, 9, 8), one))) for one in answers]


def test_a_queue_is_a_backlog_once_a_message_has_waited_a_tenth_of_a_second():
    host, router = lone_router()
    for number in range(2):
        router.send_paced((1, 2), event(number))
    host.wait(0.09)
    assert not router.has_backlog()
    host.wait(0.02)
    assert router.has_backlog()


def test_a_reroutable_fragment_waits_three_airtimes_and_gets_a_second_try_once_its_predecessor_has_arrived():
    host = LoneHost(base_rate=1e6, data_rate=2e6)
    relay = Relay(host, host.neighbors, host.monitor)
    host.handlers |= relay.hop_handlers
    failures = []
    SourceRouter(host, relay, host).send_paced((1, 2), event_of_size(3000), failures.append)
    host.wait(0.001)
    host.receive(2, wire.RelayAck(host.messages(wire.Relay)[0].number))
    host.wait(0.5)
    assert [relayed.message.message.index for relayed in host.messages(wire.Relay)] == [0, 1, 1]
    assert 0 <= host.times(wire.Relay)[1] - 3 * unicast_cost(wire.MAX_BODY, 1e6, 2e6) < source_route.POLL_INTERVAL
    assert failures == [SendFailure.NO_ACK]
