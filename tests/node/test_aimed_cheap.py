"""A few cheap datagrams must not keep nodes apart, block a radio, or leave a node with seconds of work."""

from __future__ import annotations

from collections import Counter, deque
from itertools import count

import pytest

from roamcast.node import challenge, channel, links, station, wire
from roamcast.node.ids import LinkId, Peer
from tests.node.attacked_chain import Field
from tests.node.roaming_world import DEVICE, World, broker_of
from tests.node.test_group_key import Walk


def kept_apart_by_their_own(seed: int, newcomer: int, longest: float, pause: float = challenge.PAUSE_LAST) -> float:
    """For how long (s) host 2 and the newcomer stay strangers. An attacker has each challenge the other while they are
    apart, and plays one of these before each true one. That one then refills his stock. With the default `pause` (s)
    between his provocations, their own pauses have grown to the longest."""
    world = Walk(seed)
    world.cut((2, 3))
    world.hear(DEVICE, [])
    world.run(11.0)  # until they have forgotten each other
    pair, hosts, sources = ((2, newcomer), (newcomer, 2)), world.sim.brokers, world.sim.sources
    stock = {sender: deque() for sender, _ in pair}
    for _ in range(4):
        for sender, to in pair:
            own = hosts[sender].station
            old = wire.encode(hosts[to].me, 1, [wire.Reset(1)], wire.Seal(own.keys.sender, sources[to]))
            mark = len(world.tape)
            hosts[sender].datagram_received(old, None, sources[to])
            stock[sender].append(world.tape[mark][1])
        world.run(pause + 0.1)

    def preceded(sender: int, to: int):
        honest = hosts[to].datagram_received

        def received(datagram: bytes, signal: int | None, source: bytes, broadcast: bool) -> bool:
            first = wire.decode(datagram, True).messages[0]
            if source == sources[sender] and type(first) is wire.Challenge and not datagram[3] & wire.COPY:
                stock[sender].append(datagram)
                honest(stock[sender].popleft(), None, source)
            return honest(datagram, signal, source, broadcast)

        return received

    for sender, to in pair:
        hosts[to].datagram_received = preceded(sender, to)
    world.restore((2, newcomer))
    began = world.clock.now()
    while not all(hosts[one].relies_on(other) for one, other in pair) and world.clock.now() < began + longest:
        world.run(0.1)
    return world.clock.now() - began


@pytest.mark.parametrize("pause", [challenge.PAUSE_LAST, 2 * challenge.PAUSE_LAST])
@pytest.mark.parametrize("newcomer", [3, DEVICE], ids=["broker", "device"])
def test_earlier_challenges_played_just_before_the_true_ones_keep_nobody_apart(newcomer, pause):
    assert kept_apart_by_their_own(1, newcomer, 9.0, pause) < 8.0


@pytest.mark.parametrize("victim", [0, DEVICE], ids=["broker", "device"])
def test_a_member_that_answers_a_call_under_many_ids_ends_no_partners_proof(victim):
    world = Walk()
    host = world.sim.brokers[victim]
    partners = {node for node in range(5) if host.relies_on(node)}
    challenges = host.station._challenges
    reply = wire.Reply(challenges._new_call().nonce)
    for node in range(100, 110 + challenge.REMEMBERED):
        assert challenges.admit(wire.Datagram(Peer(node, 1), 1, (reply,)), b"member") is not None
    assert partners and partners <= challenges._lives.keys() and len(challenges._lives) == challenge.REMEMBERED


QUESTIONS = [wire.Alive(7), wire.MoveOut(7, False), wire.Knock(7), wire.Data(((1, 7, 0),), wire.Resync(0))]


@pytest.mark.parametrize("question", QUESTIONS, ids=lambda one: one.name)
def test_strangers_get_few_unicasts_because_the_radio_repeats_each(question):
    field, sent, ids = Field(), Counter(), count(100)
    unicast = field.envs[1].unicast
    field.envs[1].unicast = lambda to, datagram: (sent.update([to >= 100]), unicast(to, datagram))
    field.every(0.005, 2.0, lambda _: field.forge(1, Peer(next(ids), 1), 1, question))
    assert field.stream(2.0) == 1.0
    at_once, a_second = station.ANSWERS
    assert at_once < sent[True] <= at_once + 2 * a_second
    assert "unicasts to strangers, a second" in {one["what"] for one in field.of_kind("refused", 1)}


def test_a_device_attaches_while_strangers_use_up_the_unicasts():
    world, counters = World(2, delay=0.002), count(1)
    broker, device = world.sim.brokers[0], world.devices[0]
    world.run(4.0)
    knock = broker._hop[wire.Knock]

    def crowded(sender: Peer, message: wire.Knock) -> None:
        for _ in range(station.ANSWERS[0] + 1):
            broker._hop[wire.Alive](Peer(99, 1), wire.Alive(next(counters)))
        knock(sender, message)

    broker._hop[wire.Knock] = crowded
    world.hear(device, [0])
    world.run(3.0)
    assert broker_of(world, device) == 0 and world.kinds("refused") and not world.drops()["misplaced"]


def stuck(field: Field, many: int) -> list[LinkId]:
    """Channels of host 1 to neighbors that acknowledge nothing."""
    made = [LinkId(1, node, 7) for node in range(100, 100 + many)]
    for link in made:
        field.brokers[1].links.open(link)
    return made


def event(number: int) -> wire.Event:
    return wire.Event(9, 1, number, 0.0, 0, {}, b"")


def test_the_queues_of_many_links_together_hold_few_events_and_a_short_one_keeps_its_share():
    field = Field()
    channels, crowd = field.brokers[1].links, stuck(field, links.STUCK)
    each = channel.ALL_EVENTS // len(crowd)
    for number in range(each + 10):
        channels.send(crowd, event(number))
    assert len(field.of_kind("event_dropped")) == 10 * len(crowd)
    for number in range(each // 2):
        channels.send([field.brokers[1].tree.links[2]], event(number))
    for link in crowd:
        channels.close(link)
    field.run(1.0)
    assert len(field.of_kind("event_dropped")) == (each + 10) * len(crowd)
    assert channels._footprints.events == 0 and not field.of_kind("link_lost")


def test_an_event_is_dropped_on_few_links_because_further_ones_end():
    field = Field(channel_queue=4096)
    channels, crowd = field.brokers[1].links, stuck(field, 3 * links.STUCK)
    for number in range(250):
        channels.send(crowd, event(number))
    field.run(0.01)
    assert sum(not channels._links[link].closed for link in crowd) == links.STUCK


@pytest.mark.parametrize("strategy", ["subscription", "event"])
def test_each_event_of_an_honest_burst_beyond_the_limit_arrives_or_is_recorded(strategy, monkeypatch):
    monkeypatch.setattr(channel, "ALL_EVENTS", 64)
    world = World(3, devices=0, delay=0.002, strategy=strategy, channel_queue=4096)
    for host in (0, 2):
        world.subscribe(host, "*")
    world.run(6.0)
    events = [str(world.publish(1)) for _ in range(150)]  # their bytes would fit
    world.run(2.0)
    drops = [fields for *_, fields in world.kinds("event_dropped")]
    assert {one["reason"] for one in drops} == {"overflow"} and len(world.kinds("queue_overflow")) == len(drops)
    for host in (0, 2):
        link = str(world.sim.brokers[1].tree.links[host])
        assert [*map(str, world.got(host)), *(one["event"] for one in drops if one["link"] == link)] == events
        assert len(world.got(host)) == 4096 // 16 // 2
