"""Advertisements: where subscriptions go, a new publisher's first events, repair by the digest, and bad input."""

import json
import random
from functools import partial

import pytest

from roamcast.emulation.roaming_clients import node_factory
from roamcast.extensions.papers import wire
from roamcast.extensions.papers.routing.advertisements import AdvertisedForwarding
from roamcast.node.broker.broker import Broker
from roamcast.node.client import ClientError
from roamcast.node.client.roaming import RoamingClient
from roamcast.node.config import NodeConfig
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.damage import Damage
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.core.routing.resync import MAX_DIGESTS
from roamcast.node.core.routing.table import batches
from roamcast.node.filters import FilterError, parse
from roamcast.node.host.recording.journal import JournaledBroker, open_journal
from roamcast.node.host.recording.journal_replay import replay
from tests.node.support.radio_world import RadioWorld, chain
from tests.node.support.reconcile.tree_world import RECONCILERS, TreeWorld

WINDOW = 4.0  # s of backfill, and of lingering


def tree(*edges, **config):
    """Scripted brokers with one client each, "c"; returns the world and each node's clients."""
    world = TreeWorld(
        len(edges) + 1, edges=edges, strategy=AdvertisedForwarding, advertisements="on", backfill_window=60, **config
    )
    for core in world.cores:
        core.attach("c")
    return world, [core.clients for core in world.cores]


def sent(world, name):
    """Settle, and list (from, to) of the messages of this type since the last call."""
    world.settle()
    return sorted((core.local.node, to) for core in world.cores for to, kind, _ in core.take_sent() if kind == name)


def chain_with_subscriber(nodes, **config):
    """Return a chain of brokers whose last one subscribes to `x > 0`, and the values of x that it receives."""
    world = chain(nodes, advertisements="on", backfill_window=WINDOW, **config)
    received = []
    for broker in world.brokers.values():
        broker.attach("c", lambda event: received.append(event.attributes["x"]))
    world.brokers[nodes - 1].subscribe("c", "x > 0")
    world.run(10)
    assert len(world.leaders()) == 1
    return world, received


def tables(world):
    return [
        {hop: set(filters) for hop, filters in layer.table.by_hop().items()}
        for broker in world.brokers.values()
        for layer in (broker.routing, broker.routing.advertisements)
    ]


# ---- routing
def test_a_subscription_travels_only_towards_overlapping_advertisements():
    world, clients = tree((0, 1), (1, 2), (1, 3))
    clients[2].advertise("c", "x > 5")
    assert sent(world, "Adv") == [(1, 0), (1, 3), (2, 1)]
    clients[3].advertise("c", "x < 0")
    world.settle()
    clients[0].subscribe("c", "x > 3")
    assert sent(world, "Sub") == [(0, 1), (1, 2)]


def test_a_late_advertisement_pulls_a_subscription_and_removing_the_last_one_withdraws_it():
    world, clients = tree((0, 1), (1, 2), (1, 3))
    clients[0].subscribe("c", "x > 3")
    clients[2].advertise("c", "x < 0")
    assert sent(world, "Sub") == []
    clients[2].advertise("c", "x > 5")
    assert sent(world, "Sub") == [(0, 1), (1, 2)]
    clients[3].advertise("c", "x = 4")
    assert sent(world, "Sub") == [(1, 3)]
    clients[2].unadvertise("c", "x > 5")
    assert sent(world, "Unsub") == [(1, 2)]
    clients[3].detach("c")
    assert sent(world, "Unsub") == [(0, 1), (1, 3)]


def test_a_pull_requests_backfill_even_after_a_covering_subscription():
    world, clients = tree((0, 1), forwarding="covering")
    clients[0].subscribe("c", "x = 1")
    clients[1].advertise("c", "x = 2")
    world.settle()
    clients[1].advertise("c", "x = 1")
    clients[1].publish("c", {"x": 1})
    clients[0].subscribe("c", "x > 0")
    world.settle()
    assert len(world.cores[0].delivered) == 1


@pytest.mark.parametrize("loss", [0.0, 0.1])
def test_a_program_may_advertise_publish_and_exit_at_once(loss):
    world, received = chain_with_subscriber(5)
    before = tables(world)
    publisher = world.brokers[0]
    world.loss = loss
    publisher.advertise("c", "x < 9")
    for x in (1, 2, 3):
        publisher.publish("c", {"x": x})
    publisher.detach("c")
    world.run(WINDOW + 3)
    assert received == [1, 2, 3]
    assert tables(world) == before


def test_an_advertisement_lingers_for_a_window_after_its_latest_withdrawal_and_stays_if_renewed():
    world, _ = chain_with_subscriber(2)
    publisher = world.brokers[0]
    far = world.brokers[1].routing.advertisements.table
    for _ in range(3):
        publisher.advertise("c", "*")
        publisher.unadvertise("c", "*")
        world.run(0.9 * WINDOW)
        assert len(far) == 1
    publisher.advertise("c", "*")
    world.run(2 * WINDOW)
    assert len(far) == 1


@pytest.mark.parametrize("reconcile", ["strawman", "timed", "notified"])
def test_no_event_is_lost_while_the_tree_is_repaired(reconcile):
    world, received = chain_with_subscriber(4, reconcile=reconcile)
    world.brokers[0].advertise("c", "*")
    world.link(0, 3)
    world.run(3)
    world.unlink(1, 2)
    for x in range(1, 17):
        world.brokers[0].publish("c", {"x": x})
        world.run(0.25)
    world.run(4)
    assert world.of_kind("link_replaced")
    assert sorted(received) == list(range(1, 17))
    assert [len(broker.routing.table) for broker in world.brokers.values()] == [1, 0, 0, 1]


@pytest.mark.parametrize(("request_name", "withdrawal"), [("subscribe", "Unsub"), ("advertise", "Unadv")])
@pytest.mark.parametrize(("reconcile", "is_deferred"), [("strawman", False), ("timed", True), ("notified", True)])
def test_each_layer_withdraws_the_filters_of_a_lost_link_when_the_reconciler_says(
    request_name, withdrawal, reconcile, is_deferred
):
    world, clients = tree((0, 1), (1, 2), reconciler=RECONCILERS[reconcile])
    clients[0].advertise("c", "x > 0")
    getattr(clients[2], request_name)("c", "x > 5")
    for _ in range(2):
        assert sent(world, withdrawal) == []
        world.cut(1, 2)
        while any(kind != "timer" for kind, _ in world.steps()):
            world.step()
        at_once = [(1, to) for to, kind, _ in world.cores[1].take_sent() if kind == withdrawal]
        later = sent(world, withdrawal)
        assert (at_once, later) == (([], [(1, 0)]) if is_deferred else ([(1, 0)], []))
        world.join(1, 2)


def test_the_digest_repairs_both_tables():
    world, received = chain_with_subscriber(3)
    world.brokers[0].advertise("c", "x < 9")
    world.run(2)
    right = tables(world)
    for node, broker in world.brokers.items():
        broker.routing.corrupt(Damage("tables", random.Random(node), 1.0))
    assert tables(world)[::2] != right[::2]
    assert tables(world)[1::2] != right[1::2]
    world.run(4)  # too short for the snapshot that a link without digests gets
    assert tables(world) == right
    world.brokers[0].publish("c", {"x": 1})
    world.run(1)
    assert received == [1]


def test_the_digests_of_a_broker_with_many_links_rotate():
    world, _ = tree(*((0, leaf) for leaf in range(1, 21)))
    beacons = [world.cores[0].routing.digests()[:MAX_DIGESTS] for _ in range(4)]
    assert len({digest[:2] for beacon in beacons for digest in beacon}) == 2 * 20


def test_a_journal_with_advertisements_replays(tmp_path):
    with open_journal(tmp_path / "journal") as file:
        world, _ = chain_with_subscriber(
            2, shift=0.0, make=lambda node, *rest: (Broker if node else partial(JournaledBroker, file))(node, *rest)
        )
        broker = world.brokers[0]
        broker.advertise("c", "x = 1")
        broker.publish("c", {"x": 1})
        broker.unadvertise("c", "x = 1")
        with pytest.raises(RequestError):
            broker.publish("c", {"x": 1})
        world.run(WINDOW + 1)
        world.stop(0)
    made = [record for record in world.records if record["node"] == 0]
    assert {"advertised", "unadvertised", "backfilled"} <= {record["kind"] for record in made}
    assert json.loads(json.dumps(list(replay(tmp_path / "journal")))) == json.loads(json.dumps(made))


# ---- refusals
@pytest.mark.parametrize("advertisements", ["on", "off"])
def test_an_event_outside_its_publishers_advertisements_is_refused(advertisements):
    world = RadioWorld(1, advertisements=advertisements)
    broker = world.brokers[0]
    for client, text in (("c", "x > 5"), ("other", "*")):
        broker.attach(client, print)
        broker.advertise(client, text)
    broker.advertise("c", "x = 0")
    with pytest.raises(RequestError, match=r"outside what this client advertised \(x > 5 or x = 0\); correct"):
        broker.publish("c", {"x": 5})
    assert not world.of_kind("published")
    assert broker.publish("c", {"x": 0}).sequence == 1


def test_advertising_nothing_is_refused():
    world, (clients, _) = tree((0, 1))
    with pytest.raises(FilterError):
        clients.advertise("c", "")
    with pytest.raises(RequestError, match="x < 1 and x > 2, which exclude each other; advertise"):
        clients.advertise("c", "x < 1 and x > 2")
    with pytest.raises(RequestError, match="found no advertisement of this client"):
        clients.publish("c", {"x": 1})
    assert not clients.unadvertise("c", "*")
    assert not sent(world, "Adv")


def test_a_repeated_advertisement_counts_once():
    world, (clients, _) = tree((0, 1))
    core = world.cores[0]
    everything = parse("*")
    for _ in range(1000):
        clients.advertise("c", everything)
    assert len(core.env.of_kind("advertised")) == 1
    for _ in range(1000):
        clients.advertise("c", everything)
        clients.unadvertise("c", everything)
    assert len(core.sent) == len(core.timers) == 1
    assert sent(world, "Unadv") == [(0, 1)]


def test_lingering_advertisements_count_towards_the_limit():
    world, (clients, _) = tree((0, 1))
    for x in range(capacity.CLIENT_ADVERTISEMENTS.entries):
        clients.unadvertise("c", clients.advertise("c", f"x = {x}"))
    with pytest.raises(
        RequestError, match=f"advertisements: the node allows at most {capacity.CLIENT_ADVERTISEMENTS.entries}"
    ):
        clients.advertise("c", "*")
    clients.advertise("c", "x = 0")
    world.settle()
    clients.advertise("c", "*")


def test_a_neighbors_advertisements_are_bounded(monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_ENTRIES", 2 * 50)  # for two tables
    world, _ = tree((0, 1))
    core = world.cores[0]
    (link,) = world.links.values()
    for part in batches(parse(f"x = {x}") for x in range(50 + 100)):
        core.receive(link, wire.Adv(part))
    assert len(core.routing.advertisements.table) == 50 + 1  # and the wildcard
    assert len(core.env.of_kind("limit_reached")) == 1
    core.receive(link._replace(link_token=link.link_token + 1), wire.Adv((parse("*"),)))
    assert core.drops == ["dead_link"]


def test_advertisements_need_backfill():
    ((key, _, remedy),) = NodeConfig(advertisements="on", backfill_window=0.0).errors()
    assert key == "backfill_window"
    assert remedy.startswith("at least 1, because")


def test_devices_are_refused():
    with pytest.raises(ClientError, match="brokers serve no roaming clients"):
        RoamingClient("lo", config=NodeConfig(advertisements="on"))
    world = RadioWorld(2, advertisements="on", make=node_factory(1, frozenset([1])))
    world.link(0, 1)
    world.run(6)
    reasons = {drop["reason"] for record in world.of_kind("traffic", 0) for drop in record["dropped"]}
    assert "attach_advertisements" in reasons
    assert not world.brokers[0].sessions.by_client


def test_an_advertisement_pulls_with_the_whole_window_and_has_a_digest_of_its_own():
    world, clients = tree((0, 1))
    near, far = world.cores
    (link,) = world.links.values()
    near.env.time = 1000.0
    subscription = clients[0].subscribe("c", "x > 3")
    advertisement = parse("x > 5")
    near.receive(link, wire.Adv((advertisement,)))
    assert near.take_sent() == [(1, "Sub", wire.Sub((subscription,), 6000))]
    assert near.routing.advertisement_snapshot() == {link: {advertisement.hash: advertisement}}
    near.counts[link][1] = 0  # as if the peer had sent nothing, which is what it believes
    near.env.time += 10
    for _ in range(2):
        near.routing.digests_received(1, far.routing.digests())
        near.env.time += 10
    assert near.take_sent() == [(1, "AdvResync", wire.AdvResync(0))]
