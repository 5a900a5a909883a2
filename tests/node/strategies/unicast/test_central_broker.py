"""Publish-subscribe over one-to-one routing. Hosts stand in a row, and DSR routes, unless a test says otherwise."""

import random

import pytest

from roamcast.node.broker import plugins
from roamcast.node.strategies.unicast import sender
from roamcast.node.strategies.unicast.packets import CentralAck, CentralSubscribe
from tests.node.support.plugins import loaded
from tests.node.support.roaming_world import World
from tests.node.support.strategies.baseline_world import BaselineWorld, PlacedWorld
from tests.support import pages

WANTED = "kind = 'a'"


def row(hosts, *subscribers, **config):
    return BaselineWorld("dsr", hosts, range(hosts), subscribers=dict.fromkeys(subscribers, WANTED), settle=1, **config)


def counted(world, name):
    return sum(record["amount"] for record in world.of_kind("counted") if record["name"] == name)


def renewals(world, host):
    return [message for sender, message in world.control(CentralSubscribe) if sender == message.address.source == host]


@pytest.mark.extended_after(131)
@pytest.mark.seeds(1, extended=4, expensive=30)
@pytest.mark.parametrize("strategy", ["aodv", "olsr", "dsdv", "dsr", "gpsr"])
def test_in_a_still_network_each_event_reaches_exactly_the_subscribers_that_share_the_central_brokers_part(
    strategy, seed
):
    draw = random.Random(seed)
    hosts = range(7)
    points = [(draw.uniform(0, 400), draw.uniform(0, 120)) for _ in hosts]
    kinds = {host: draw.choice("ab") for host in hosts}
    central = draw.choice(hosts)
    filters = {host: f"kind = '{kind}'" for host, kind in kinds.items()}
    world = PlacedWorld(strategy, points, 150, subscribers=filters, central_broker=central, seed=seed, settle=25)
    served = world.component_of(central)
    expected = {host: [] for host in hosts}
    for number in range(12):
        publisher, kind = draw.choice(hosts), draw.choice("ab")
        world.send(publisher, wait=draw.choice([0, 0.3]), kind=kind)
        for host in served if publisher in served else [publisher]:
            expected[host] += [number] * (kinds[host] == kind)
    world.run(5)
    assert {host: sorted(numbers) for host, numbers in world.delivered.items()} == expected


def test_the_manuals_plug_in_gets_publish_subscribe_and_its_settings(tmp_path):
    (tmp_path / "backward.py").write_text(dict(pages.files("how-to/simulate/plugins.md"))["backward.py"])
    with loaded(tmp_path / "backward.py"):
        world = BaselineWorld("backward", 3, range(3), subscribers={1: WANTED}, central_broker=2, settle=8)
        plugins.check(world.config)
        world.send(0, kind="a")
        assert (world.hops(), world.delivered[1]) == ([(0, 1), (1, 2), (2, 1)], [0])
        assert {"central_broker", "unlimited"} <= world.config.features()
        given = {"central_broker", "backfill_window", "dsr_cache_timeout"}
        assert given.intersection(dict(world.config.warnings(given))) == {"dsr_cache_timeout"}


def test_each_subscriber_gets_its_own_copy_from_the_central_broker_although_it_has_relayed_one():
    world = row(4, 0, 1, 2, central_broker=3)
    for _ in range(2):
        world.forget()
        world.send(0, kind="a")
        assert sorted(world.hops()) == sorted([(0, 1), (1, 2), (2, 3), (3, 2), (3, 2), (2, 1)])
        assert {record["node"]: record["hops"] for record in world.of_kind("delivered")} == {0: 0, 1: 5, 2: 4}


def test_an_event_without_subscribers_ends_at_the_central_broker():
    world = row(3, 2, central_broker=1)
    world.send(0, kind="b")
    assert world.hops() == [(0, 1)]


@pytest.mark.parametrize(("direct_flows", "hops"), [(True, [(1, 2)]), (False, [(1, 0), (0, 1), (1, 2)])])
def test_a_flow_needs_no_central_broker(direct_flows, hops):
    world = BaselineWorld("dsr", 3, range(3), subscribers={2: "to = 2"}, direct_flows=direct_flows, settle=1)
    world.send(1, wait=12, to=2)
    assert (world.hops(), world.delivered[2]) == (hops, [0])
    assert bool(world.control(CentralSubscribe) or world.control(CentralAck)) != direct_flows


@pytest.mark.parametrize(("retries", "timeout", "outage", "arrives"), [(4, 0.5, 3, 1), (2, 0.5, 3, 0), (2, 2.0, 3, 1)])
@pytest.mark.parametrize("lossy_host", [0, 2])
def test_a_lost_event_is_repeated_on_each_leg(lossy_host, retries, timeout, outage, arrives):
    world = BaselineWorld(
        "olsr",
        3,
        range(3),
        subscribers={2: WANTED},
        central_broker=1,
        central_retries=retries,
        central_timeout=timeout,
        olsr_link_reports=False,
        olsr_hello_interval=4.0,
        settle=25,
    )
    for round_ in (1, 2):
        world.unlink(1, lossy_host)
        world.send(0, wait=outage, kind="a")
        world.link(1, lossy_host)
        world.run(15)
        assert (len(world.delivered[2]), counted(world, "central_given_up")) == (
            round_ * arrives,
            round_ * (1 - arrives),
        )


def test_without_retries_no_event_is_acknowledged():
    world = row(3, 2, central_broker=1, central_retries=0)
    world.send(0, kind="a")
    assert (world.delivered[2], world.control(CentralAck)) == ([0], [])


def test_a_burst_waits_for_room_in_the_window_and_the_oldest_give_way(monkeypatch):
    monkeypatch.setattr(sender, "MAX_WAITING", 30)
    world = row(2, 0)
    for _ in range(2):
        first = world.published
        world.forget()
        world.delivered[0].clear()
        for _ in range(60):
            world.brokers[1].publish("app", {"n": world.published, "kind": "a"})
            world.published += 1
        assert len(world.hops()) <= sender.MAX_IN_FLIGHT
        world.run(3)
        assert sorted(world.delivered[0]) == [*range(first, first + 20), *range(first + 30, first + 60)]
        assert counted(world, "central_given_up") == 10


def test_a_node_renews_its_filters_until_it_has_none():
    world = row(2, 1, central_keepalive=4.0)
    for _ in range(2):
        world.forget()
        world.run(24)
        assert 6 <= len(renewals(world, 1)) <= 8
        world.brokers[1].unsubscribe("app", WANTED)
        world.run(1)
        world.forget()
        world.send(0, wait=20, kind="a")
        assert (world.hops(), renewals(world, 1)) == ([], [])
        world.brokers[1].subscribe("app", WANTED)
        world.run(1)


@pytest.mark.parametrize(("window", "delivered"), [(120.0, [0, 1]), (0.0, [])])
def test_a_silent_node_is_forgotten_and_gets_the_stored_events_when_it_returns(window, delivered):
    world = row(2, 1, central_keepalive=2.0, backfill_window=window)
    for _ in range(2):
        world.unlink(0, 1)
        world.run(4.1)
        world.forget()
        world.send(0, kind="b")
        world.published -= 1
        world.send(0, kind="a")
        assert world.hops() == []
        world.link(0, 1)
        world.run(12)
    assert world.delivered[1] == delivered


def test_a_restart_of_the_central_broker_is_noticed_by_its_next_acknowledgement():
    world = row(3, 0, 2, central_broker=1, central_keepalive=1000.0)
    for _ in range(2):
        world.crash(1)
        world.boot(1)
        world.run(0.1)
        world.send(0, wait=2, kind="a")
        assert len(world.delivered[2]) == world.published - 1
        world.send(2, wait=2, kind="a")
        assert sorted(world.delivered[0]) == sorted(world.delivered[2]) == list(range(world.published))


def test_an_overtaken_subscription_changes_nothing():
    world = row(2, 1)
    world.brokers[1].subscribe("app", "kind = 'b'")
    world.run(0.1)
    [older] = renewals(world, 1)
    world.brokers[1].subscribe("app", "kind = 'c'")
    world.run(0.1)
    delayed = older._replace(address=older.address._replace(attempt=1))
    world.brokers[0].parts.parts[1].on_message(1, delayed)
    world.send(0, kind="c")
    assert world.delivered[1] == [0]


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("central_broker", [1, 2])
@pytest.mark.parametrize(
    ("settings", "is_whole"),
    [({}, True), ({"handoff": False}, True), ({"handoff": False, "backfill_window": 0.0}, False)],
)
def test_a_roaming_client_gets_the_events_of_its_absence(settings, is_whole, central_broker):
    world = World(3, strategy="dsr", central_broker=central_broker, **settings)
    client = 3
    for broker in (0, 2):  # so that the new broker has seen the events itself
        world.subscribe(broker, WANTED)
    world.subscribe(client, WANTED)
    world.hear(client, [0])
    world.run(5)
    for broker in (2, 0):
        world.hear(client, [])
        world.run(0.5)
        world.publish(1, kind="a")
        world.run(3)
        world.hear(client, [broker])
        world.run(10)
        world.publish(1, kind="a")
        world.run(1)
    published = list(world.published)
    assert [event for _, event in world.delivered[client]] == (published if is_whole else published[1::2])


def test_a_new_broker_that_has_not_seen_the_missed_events_fetches_them_from_the_central_broker():
    world = World(3, strategy="dsr", central_broker=1, handoff=False)
    client = 3
    world.subscribe(client, WANTED)
    world.hear(client, [0])
    world.run(5)
    world.hear(client, [])
    world.run(0.5)
    world.publish(1, kind="a")
    world.run(3)
    world.hear(client, [2])
    world.run(10)
    assert [event for _, event in world.delivered[client]] == list(world.published)


def test_the_central_broker_records_its_use_once_for_the_analysis():
    world = row(3, 2, central_broker=1)
    world.crash(1)
    world.boot(1)
    world.forget()
    for _ in range(3):
        world.send(0, wait=2, kind="a")
    uses = [record for record in world.of_kind("part_record") if record["name"] == "CentralBrokerUsed"]
    assert [record["node"] for record in uses] == [1]
