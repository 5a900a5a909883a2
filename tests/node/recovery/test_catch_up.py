"""Subscriptions that reach into the past, on whole brokers and devices."""

import pytest

from roamcast.node import wire
from roamcast.node.local_clients import RequestError
from roamcast.node.wire.events import id_text
from roamcast.node.wire.options import EventOptions
from tests.node.support.radio_world import RadioWorld
from tests.node.support.roaming_world import APP, World

OTHER_CONFIGS = [
    {"secret": "emulated", "signatures": True},
    {"strategy": "mpl", "secret": "emulated"},
    {"strategy": "subscription", "forwarding": "covering", "recovery": "combined"},
    {"strategy": "subscription", "advertisements": "on"},
    {"strategy": "hierarchical"},
    {"strategy": "leased"},
    {"strategy": "flood", "carry": "epidemic"},
]


def subscribe(node, received, since=0.0):
    """Resume a client with two overlapping filters, which appends the ids of its events to `received`."""
    node.attach("reader", lambda event: received.append(id_text(event)))
    node.resume("reader", received)
    for text in ("n > 0", "n > 1"):
        node.subscribe("reader", text, since)


class PublishingChain(RadioWorld):
    """Host 0 publishes."""

    def __init__(self, hosts, **config):
        super().__init__(hosts, **config)
        self.link(*range(hosts))
        self.brokers[0].attach("writer", print)
        self.brokers[0].advertise("writer", "n exists")
        self.run(6)

    def publish(self, n=2, **options):
        return str(self.brokers[0].publish("writer", {"n": n}, b"", EventOptions(**options)))


@pytest.mark.parametrize("restarted", ["client", "host"])
@pytest.mark.parametrize(
    "config", [{}, {"strategy": "mpl"}, *(pytest.param(c, marks=pytest.mark.extended) for c in OTHER_CONFIGS)], ids=str
)
def test_a_subscriber_gets_exactly_the_events_that_it_missed(config, restarted):
    world = PublishingChain(3, **config)
    world.publish()  # before the subscription
    world.run(2)
    start = world.time
    received = []
    subscribe(world.brokers[2], received)
    world.run(2)
    expected = [world.publish()]
    world.run(1)
    assert received == expected
    if restarted == "host":
        world.crash(2)
    else:
        world.brokers[2].detach("reader")
    for _ in range(3):
        expected.append(world.publish())
        world.publish(n=0)
        world.publish(lifetime=2)
        world.run(5)
    broker = world.brokers.get(2) or world.boot(2)
    newcomer = []
    broker.attach("newcomer", newcomer.append)
    broker.subscribe("newcomer", "n > 0")
    subscribe(broker, received, world.time - start)
    world.run(6)
    assert sorted(received) == sorted(expected)
    assert not newcomer


@pytest.mark.extended
@pytest.mark.parametrize(("trigger", "mode"), [(0, "tree"), (1, "dual"), (6, "broadcast")])
def test_the_default_node_catches_up_in_every_mode(trigger, mode):
    world = PublishingChain(7, secret="emulated")
    world.brokers[trigger].routing.modes._trigger._set("stalls", world.envs[trigger].now())
    world.run(6)
    world.crash(6 if trigger < 6 else 5)
    [host] = set(range(7)) - set(world.brokers)
    expected = [world.publish()]
    world.run(15)
    received = []
    subscribe(world.boot(host), received, 16)
    world.run(8)
    assert world.brokers[host].routing.mode() == mode
    assert received == expected


@pytest.mark.parametrize("apart", [2, 25])
@pytest.mark.parametrize("strategy", ["adaptive", "mpl"])
@pytest.mark.extended
def test_hosts_that_restart_together_catch_up_when_they_meet_the_others(strategy, apart):
    world = PublishingChain(3, strategy=strategy)
    world.crash(1)
    world.crash(2)
    world.unlink(0, 1)
    expected = [world.publish()]
    world.run(15)
    received = []
    relay = world.boot(1)
    if strategy == "mpl":  # only radio neighbors are asked
        subscribe(relay, [], 16)
    subscribe(world.boot(2), received, 16)
    world.run(apart)
    world.link(0, 1)
    world.run(10)
    assert received == expected


def test_only_the_current_retained_value_arrives_even_if_the_client_has_had_it():
    world = PublishingChain(2)
    world.publish(retain="valve")
    value = world.publish(retain="valve")
    world.run(2)
    received = [value]
    subscribe(world.brokers[1], received, 5)
    world.run(1)
    assert received == [value, value]


def test_reaching_back_needs_the_clients_own_duplicate_filter():
    broker = RadioWorld(1).brokers[0]
    broker.attach("reader", print)
    with pytest.raises(RequestError, match="send resume first"):
        broker.subscribe("reader", "n > 0", 5)
    broker.subscribe("reader", "n > 0")
    with pytest.raises(RequestError, match="as the first request"):
        broker.resume("reader", [])


@pytest.mark.parametrize("restarted", ["client", "host"])
def test_a_device_catches_up_at_the_pace_of_its_buffer(restarted):
    world = World(2, client_buffer=4096)
    world.hear(2, [1])
    world.subscribe(2, "n exists")  # another client, for which the device sees the events
    world.run(6)
    if restarted == "host":
        world.crash(2)
    expected = [str(world.sim.brokers[0].publish(APP, {"n": 2})) for _ in range(30)]
    world.run(2)
    if restarted == "host":
        world.start(2)
    received = expected[:3]
    subscribe(world.sim.brokers[2], received, 3)
    world.run(6)
    assert sorted(received) == sorted(expected)


def test_a_request_reaches_each_other_broker_once():
    world = PublishingChain(3)
    received = {node: [] for node in world.brokers}
    for node, broker in world.brokers.items():
        broker.core.link_filters.append(lambda link, message, node=node: received[node].append(type(message)))
    subscribe(world.brokers[2], [], since=5)
    world.run(2)
    assert [kinds.count(wire.CatchUp) for kinds in received.values()] == [1, 1, 0]
