"""Breaks are noticed by the events that stall. The hosts share the simulator's medium, with its retries."""

from itertools import pairwise

import pytest

from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.core.link.endpoint import Endpoint
from tests.node.support.roaming_world import World

WANTED = 'kind = "a"'
DEVICE = 3


@pytest.fixture
def sent(monkeypatch):
    """Return a growing list of (time, host, message) for all that the nodes send."""
    messages = []
    encode = Endpoint._encode

    def noting(endpoint, batch, destination):
        messages.extend((endpoint.env.now(), endpoint.local.node, message) for message in batch)
        return encode(endpoint, batch, destination)

    monkeypatch.setattr(Endpoint, "_encode", noting)
    return messages


def radio_world(brokers, devices=0, **config):
    return World(brokers, devices, delay=0.0, carrier_sense=True, **config)


def ring(**config):
    """Return five brokers whose tree is 2-1-0-4-3. The link between 2 and 3 is spare."""
    world = radio_world(5, **config)
    world.cut((2, 3))
    world.restore((0, 4))
    world.run(10)
    world.restore((2, 3))
    world.run(20)
    return world


def stream(world, source, gap, seconds):
    world.every(gap, lambda: world.publish(source, kind="a"), until=world.clock.time + seconds)


def longest_silence(world, host):
    return max(later - earlier for (earlier, _), (later, _) in pairwise(world.delivered[host]))


def count(sent, kind, since):
    return sum(at >= since and type(getattr(message, "message", message)) is kind for at, _, message in sent)


@pytest.mark.expensive_after(4)
@pytest.mark.extended
@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize(("source", "sink"), [(0, 2), (2, 0)])
@pytest.mark.parametrize(("is_on", "shortest", "longest"), [(True, 0.0, 0.16), (False, 0.25, 1.0)])
def test_a_stream_resumes_soon_after_its_relay_has_crashed(seed, source, sink, is_on, shortest, longest):
    world = ring(seed=seed, stall_detection=is_on)
    world.subscribe(sink, WANTED)
    world.run(1)
    stream(world, source, 0.02, 6)
    world.run(4)
    world.crash(1)
    world.run(4)
    assert shortest < longest_silence(world, sink) < longest
    assert sorted(world.got(sink)) == sorted(world.published)


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(("source", "sink"), [(0, DEVICE), (DEVICE, 0)])
def test_a_device_with_a_stream_changes_its_broker_soon_each_time(source, sink):
    world = radio_world(3, devices=1)
    world.subscribe(sink, WANTED)
    world.hear(DEVICE, [0])
    world.run(20)
    stream(world, source, 0.02, 44)
    for old, new in [(0, 1), (1, 2)]:
        world.hear(DEVICE, [old, new])
        world.run(20)
        world.hear(DEVICE, [new])
    world.run(6)
    assert world.sim.brokers[DEVICE].broker == 2
    assert longest_silence(world, sink) < 0.13
    assert world.got(sink) == list(world.published)


def test_a_common_neighbor_tells_a_child_that_its_parent_has_an_event_for_it(sent):
    world = radio_world(3)
    world.cut((1, 2))
    world.restore((0, 2))
    world.run(10)
    world.restore((1, 2))
    world.subscribe(2, WANTED)
    for parent in (0, 1):
        world.run(20)
        assert world.sim.brokers[2].tree.parent == parent
        world.cut((parent, 2))
        published_at = world.clock.time
        event = world.publish(parent, kind="a")
        world.run(0.13)
        assert world.got(2)[-1] == event
        senders = [host for at, host, one in sent if at > published_at and type(one) is wire.Stalled]
        assert senders == [parent, 1 - parent]
        world.restore((parent, 2))


@pytest.mark.parametrize("delay", [0.01, 0.04])
def test_a_slow_link_does_not_stall(sent, delay):
    world = World(3, devices=1, delay=delay)
    world.subscribe(DEVICE, WANTED)
    world.hear(DEVICE, [2])
    for _ in range(3):
        world.run(30)
        world.publish(0, kind="a")
    world.run(1)
    assert world.got(DEVICE) == list(world.published)
    assert count(sent, wire.Stalled, 0) == 0


def freeze(world, host, seconds):
    """Make a host handle its datagrams only after a pause, like a process that gets no processor."""
    broker = world.sim.brokers[host]
    waiting = []
    broker.datagram_received = lambda *arguments: waiting.append(arguments)
    world.run(seconds)
    del broker.datagram_received
    for arguments in waiting:
        broker.datagram_received(*arguments)


def test_a_sender_learns_how_long_its_peer_pauses():
    world = ring()
    world.subscribe(0, WANTED)
    stream(world, 1, 0.02, 12)
    for seconds in (0.03, 0.05, 0.08, 0.12, 0.12):
        world.run(2)
        freeze(world, 0, seconds)
    world.run(1)
    assert not world.kinds("link_lost")


def test_a_child_that_was_given_up_in_a_pause_is_told_although_no_event_follows():
    world = ring()
    world.subscribe(2, WANTED)
    for _ in range(2):
        world.run(30)
        world.publish(0, kind="a")
        freeze(world, 2, 0.1)
        world.run(0.4)
        assert world.got(2) == list(world.published)
        assert world.kinds("repair_ended")[-1][0] > world.clock.time - 0.4


def test_an_idle_link_costs_nothing(sent):
    counts = []
    for is_on in (True, False):
        sent.clear()
        ring(stall_detection=is_on).run(20)
        counts.append(len(sent))
    assert counts[0] == counts[1]


@pytest.mark.extended
@pytest.mark.parametrize("source", [0, 2])
def test_streams_that_come_in_bursts_close_no_link_and_cause_few_probes(sent, source):
    world = ring()
    world.subscribe(2 - source, WANTED)
    world.run(1)
    started_at = world.clock.time
    for _ in range(10):
        stream(world, source, 0.02, 1.5)
        world.run(2)
    assert not [at for at, *_ in world.kinds("link_lost") if at > started_at]
    assert count(sent, wire.Probe, started_at) <= 14


def test_an_irregular_stream_never_stalls_but_a_regular_one_does_at_its_end(monkeypatch):
    stalls = []
    monkeypatch.setattr(Broker, "_link_stalled", lambda broker, link: stalls.append(link))
    world = ring()
    world.subscribe(2, WANTED)
    world.run(1)
    for gap in [0.01, 0.03, 0.005, 0.09, 0.02, 0.002, 0.15, 0.04, 0.01, 0.01, 0.06, 0.25] * 10:
        world.publish(0, kind="a")
        world.run(gap)
    assert not stalls
    stream(world, 0, 0.02, 3)
    world.run(4)
    assert len(stalls) == 2


@pytest.mark.extended
def test_the_siblings_of_a_crashed_child_keep_their_parent_although_its_radio_is_busy_with_retries():
    world = radio_world(4)
    world.cut((1, 2))
    world.cut((2, 3))
    for child in (1, 2, 3):
        world.restore((0, child))
        world.subscribe(child, WANTED)
    world.run(30)
    stream(world, 0, 0.01, 6)
    world.run(3)
    world.crash(1)
    world.run(4)
    assert [host for _, host, *_ in world.kinds("link_lost")] == [0]
