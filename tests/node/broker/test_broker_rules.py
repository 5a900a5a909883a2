"""The broker's wiring of the link layer, the clients and the core."""

from dataclasses import replace
from unittest.mock import Mock, call

import pytest

from roamcast.extensions.papers.optimize.optimizer import Optimizer
from roamcast.node import wire
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.auth.signing import SigningKeys
from roamcast.node.core.link.congestion import LOAD_INTERVAL
from roamcast.node.core.link.fallback import GRAY_ZONE_BEACONS
from roamcast.node.filters import parse
from roamcast.node.filters.location.geometry import Position
from roamcast.node.layers.faults import Injection
from roamcast.node.types import LinkId, Peer
from roamcast.node.wire.options import EventOptions
from tests.node.support.client_world import ClientWorld, subscriber
from tests.node.support.components import component
from tests.node.support.lossy_air import event
from tests.node.support.roaming_world import APP, World

PEER = Peer(1, 1)
LINK = LinkId(0, 1, 7)
HELLO = wire.Hello(1, 500, ((0, 1),), 1, 1, 0, False, ())
SIGNED = {"secret": "emulated", "signatures": True}


def meet(world, broker):
    for n in (1, 2, 3):
        world.run(0.5)
        broker.datagram_received(wire.encode(PEER, n, (HELLO._replace(sequence=n),)))


def test_a_client_gets_a_retained_value_again_after_attaching_again():
    world, broker = subscriber()
    world.publish(0, 1, retain="a")
    broker.detach("c")
    broker.attach("c", world.received[0].append)
    world.subscribe(0)
    broker.unsubscribe("c", "n >= 0")
    world.run(0)
    assert world.numbers(0) == [1]
    world.subscribe(0)
    world.run(0)
    assert world.numbers(0) == [1, 1]


def test_an_attaching_device_gets_retained_values_and_half_a_buffer_of_carried_events():
    world = World(1, carry="epidemic", client_buffer=10_000)
    broker = world.sim.brokers[0]
    for text in ("n = 1", "n = 2"):
        world.subscribe(1, text)
    world.run(1)
    events = [broker.publish(APP, {"n": 1}, bytes(2000)) for _ in range(3)]
    events.append(broker.publish(APP, {"n": 2}, options=EventOptions(retain="a")))
    assert not broker.is_established(1)
    world.hear(1, [0])
    world.run(5)
    assert sorted(world.got(1)) == events[1:]
    assert broker.is_established(1)
    broker.stop()
    assert "RESET" in [row["type"] for row in world.kinds("traffic")[-1][3]["sent"]]


def test_a_datagram_counts_as_load_and_gives_a_signal_even_if_its_message_has_no_handler():
    world, broker = subscriber(data_rate=1e5)
    broker.datagram_received(wire.encode(PEER, 1, (wire.StrategyEvent(b"", 0, event(1, bytes(1000))),)), signal=-60)
    world.run(LOAD_INTERVAL)
    assert (broker.qualities.signal(1), broker.relay.was_quiet()) == (-60, False)
    broker.flush_records()
    assert world.records[-1]["dropped"] == [{"reason": "misplaced", "datagrams": 1}]


@pytest.mark.parametrize(("reason", "remains"), [("channel", False), ("reset", True)])
def test_only_a_timeout_takes_the_neighbor_and_its_relayed_messages_down_with_the_link(reason, remains):
    world, broker = subscriber()
    meet(world, broker)
    broker.tree.open_link(LINK, parent=False)
    failed = Mock()
    broker.relay.send(1, wire.Probe(7), failed)
    broker.link_failed(LINK, reason)
    world.run(0)
    assert (broker.tree_neighbors(), broker.is_established(1), failed.called) == ([], remains, not remains)


def test_unanswered_data_starts_a_probe():
    world, broker = subscriber()
    meet(world, broker)
    broker.tree.open_link(LINK, parent=False)
    world.run(0.1)
    for _ in range(2):
        assert not broker.relay.has_in_flight(1)
        broker.link_unanswered(LINK, world.time)
    assert broker.relay.has_in_flight(1)


@pytest.mark.parametrize(("repeated", "digest"), [(False, True), (True, False)])
def test_a_repeated_beacon_skips_the_routing_and_digests_can_be_turned_off(repeated, digest):
    _, broker = subscriber(digest=digest, carry="epidemic")
    listeners = broker.tree, broker.carrying.carrier, broker.routing, broker.settings_check
    for listener in listeners:
        listener.hello_received = Mock()
    broker.routing.digests_received = Mock()
    broker.hello_received(PEER, HELLO, [(0, 7, 0, bytes(8))], repeated)
    assert [listener.hello_received.called for listener in listeners] == [True, True, not repeated, not repeated]
    assert broker.routing.digests_received.called == digest


def test_unsigned_events_are_rejected_on_every_path():
    world, broker = subscriber(strategy="flood", **SIGNED)
    broker.hop_handlers[wire.StrategyEvent](PEER, wire.StrategyEvent(b"", 0, event(1)))
    broker.routed_message((9, 2, 0), wire.StrategyEvent(b"", 0, event(2)))
    broker.link_message(LinkId(0, 3, 7), event(3))
    assert [record["received_from"] for record in world.of_kind("event_rejected")] == [1, 2, 3]
    assert world.numbers(0) == []


def test_keys_can_be_replaced_but_signatures_cannot_be_turned_on():
    _, broker = subscriber(secret="emulated")
    broker.rekey(keys := Keyring.from_passphrase("another"))
    assert broker.endpoint.keys is keys
    with pytest.raises(ValueError, match="without signatures"):
        broker.change_signing(None)


@pytest.mark.parametrize("strategy", ["subscription", "structureless"])
def test_signed_events_of_any_size_arrive_until_the_publisher_changes_to_an_unknown_key(strategy):
    world = ClientWorld(2, (0, 1), strategy=strategy, **SIGNED)
    world.subscribe(1)
    world.run(5)
    world.publish(0, 1)
    world.publish(0, 2, bytes(2000))
    world.brokers[0].change_signing(SigningKeys(bytes(32), None))
    world.publish(0, 3)
    world.run(0.5)
    assert world.numbers(1) == [1, 2]


def test_a_carrier_turns_beacons_on_and_a_contact_creates_the_peers_carrier():
    world = ClientWorld(2, strategy="flood")
    world.crash(0)
    world.config = replace(world.config, force_beacons=False, carry="epidemic")
    world.boot(0)
    world.publish(0, 1, retain="a")
    world.subscribe(1)
    world.meet(0, 1, 3)
    assert world.numbers(1) == [1]
    assert not world.brokers[1].links.channels()


def test_a_strategys_messages_travel_in_the_beacons():
    world, _ = subscriber(strategy="structureless")
    assert world.sent("STRATEGY_CONTROL:Filters")


def test_leases_of_local_clients_are_renewed():
    world, broker = subscriber(strategy="wrapped", advertisements="on", lease=3, refresh=1)
    broker.advertise("c", "n >= 0")
    broker.routing.advertise = Mock()
    world.run(10)
    world.publish(0, 1)
    assert (world.numbers(0), broker.routing.advertise.call_count) == ([1], 10)


def test_only_a_fresh_event_shows_that_the_diameter_is_exceeded():
    world, broker = subscriber(strategy="leased", diameter=2)
    broker.deliver("c", event(1)._replace(hop_count=3))
    broker.deliver("c", event(2)._replace(hop_count=4), published_at=3)
    assert [record["hops"] for record in world.of_kind("diameter_exceeded")] == [3]


def test_the_optimizer_hears_of_each_delivery():
    _, broker = subscriber(optimize="ci")
    optimizer = component(broker, Optimizer)
    optimizer.consumed = Mock()
    broker.deliver("c", event(7))
    optimizer.consumed.assert_called_once_with((1, 1, 7))


def test_injected_faults_hit_later_links_and_messages_and_the_table_stays_watched():
    world, broker = subscriber()
    broker.inject(Injection("restart", saved={"neighbor 1": ["a = 1"]}))
    broker.inject(Injection("messages", share=1, duration=1))
    broker.tree.open_link(LINK, parent=False)
    broker.link_message(LINK, wire.Sub((parse("a = 2"),), None))
    assert [record["changes"] for record in world.of_kind("corrupted")] == [0, 0, 1, 1]
    world.subscribe(0, text="a = 3")
    world.run(1)
    assert world.of_kind("table_changed")[-1]["client"] == "c"


def test_a_position_reaches_the_routing():
    _, broker = subscriber()
    broker.routing.position_changed = Mock()
    broker.set_position(Position(3, 4))
    broker.routing.position_changed.assert_called_once_with(3, 4)


def test_components_hear_of_neighbors():
    world, broker = subscriber()
    broker.core.components.append(component := Mock())
    meet(world, broker)
    broker.neighbors.channel_failed(1)
    assert component.mock_calls == [call.neighbor_up(PEER), call.neighbor_down(PEER, "channel")]


def test_data_on_a_granted_link_opens_it():
    _, broker = subscriber()
    broker.tree.link_pending = lambda link: True
    broker.tree.confirm_pending_link = lambda link: broker.tree.open_link(link, parent=False)
    broker.hop_handlers[wire.Data](PEER, wire.Data(((0, 7, 0),), event(1)))
    assert broker.tree_neighbors() == [1]


@pytest.mark.parametrize(
    ("part", "query"),
    [
        ("links", "is_congested"),
        ("source_router", "has_backlog"),
        ("routing", "has_backlog"),
        ("load", "is_heavy_sender"),
    ],
)
def test_each_backlog_alone_slows_the_publishers_down(part, query):
    broker = ClientWorld(1).brokers[0]
    assert not broker.is_congested()
    setattr(getattr(broker, part), query, lambda: True)
    assert broker.is_congested()


def test_a_broker_refuses_conflicting_settings():
    with pytest.raises(ValueError, match="retransmission"):
        ClientWorld(1, make_before_break="on", retransmission=False)


def test_a_broker_that_has_left_the_tree_tells_its_neighbors_not_to_join():
    broker = ClientWorld(1).brokers[0]
    assert not broker.tree_status().repairing
    broker.tree.suspend()
    assert broker.tree_status().repairing


@pytest.mark.parametrize(("missed_ago", "is_counted"), [(GRAY_ZONE_BEACONS, False), (GRAY_ZONE_BEACONS + 1, True)])
def test_a_lost_unicast_counts_against_a_neighbor_only_if_its_last_beacons_have_all_arrived(missed_ago, is_counted):
    broker = ClientWorld(1).brokers[0]
    broker.neighbors.beacons = lambda node: [False] + [True] * (missed_ago - 1)
    broker.endpoint.fallback.timed_out = Mock()
    broker._unicast_lost(1)
    assert broker.endpoint.fallback.timed_out.mock_calls == [call(1)] * is_counted


def test_the_leases_of_a_device_are_renewed_and_its_filters_are_watched():
    world = ClientWorld(1, strategy="leased", lease=3, refresh=1)
    broker = world.brokers[0]
    wanted = parse("n = 1")
    broker.inject(Injection("watch"))
    session = broker.sessions.adopt(wire.Session(9, 1, 1, bytes(16), 2, (), ()))
    broker.sessions.subscribe(session, [wanted])
    world.run(5)
    for number in (1, 2):
        world.publish(0, number)
    assert len(session.buffer) == 1
    sources = [(one["advertised"], one["client"], one["present"]) for one in world.of_kind("source_changed")]
    assert sources == [(False, session.hop, True)]


def test_a_brief_contact_of_a_carrier_starts_no_merge():
    broker = ClientWorld(1, carry="epidemic").brokers[0]
    broker.tree.hello_received = Mock()
    broker.neighbors.is_sparse = lambda: True
    broker.hello_received(PEER, HELLO, [], False)
    assert not broker.tree.hello_received.called
