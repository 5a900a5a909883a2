"""Invalid, repeated and excessive gossip is dropped and counted, and memory stays bounded."""

import tracemalloc

import cbor2
import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip.base import MAX_MESSAGES, MAX_QUEUED_REPLIES, MAX_RECENT_REPLIES
from roamcast.extensions.papers.gossip.counters import MAX_COUNTERS
from roamcast.extensions.papers.gossip.digest import MAX_IDENTIFIERS
from roamcast.extensions.papers.gossip.lost import MAX_LOSSES
from roamcast.extensions.papers.gossip.pull import MAX_ROUTES, Combined, PublisherPull, SubscriberPull
from roamcast.extensions.papers.gossip.push import Push
from roamcast.node.core.routing_core import RECOVERIES
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import LIMITS
from tests.node.support.recovery.recovery_harness import LOCAL, RecoveryHarness, event, hash_of, tagged
from tests.node.support.recovery.recovery_world import SETTLED, RecoveryWorld

A = hash_of("a")
MILLION = 1_000_000


# ---- a digest with a million identifiers


def digest_of(count: int, head: tuple = (9, 1)) -> tuple:
    return tuple((*head[:-1], head[-1], tuple(range(at, min(at + 256, count)))) for at in range(0, count, 256))


@pytest.mark.parametrize("name", ["PushGossip", "SubscriberPull", "GossipRequest", "PublisherPull"])
@pytest.mark.extended_after(1)
def test_wire_rejects_a_million_identifiers(name):
    digest = digest_of(MILLION, (A,)) if name == "PublisherPull" else digest_of(MILLION)
    fields = {
        "PushGossip": ((1,), A, digest),
        "SubscriberPull": ((1,), A, digest),
        "GossipRequest": (digest,),
        "PublisherPull": ((1, 2), 1, digest),
    }[name]
    with pytest.raises(ValueError):
        wire.encode_message(getattr(wire, name)(*fields))
    with pytest.raises(wire.Malformed) as found:
        wire.decode_message(cbor2.dumps([getattr(wire, name).code, *fields]))
    assert found.value.reason == "oversize"


def test_oversized_digest_is_dropped():
    largest = digest_of(64 * 256)
    with pytest.raises(wire.TooLong):  # so the wire stops it even earlier
        wire.encode_message(wire.PushGossip((2,), A, largest))
    core = RecoveryHarness(Push).subscribe("c", "a").subscribe(3, "a")
    core.receive(2, wire.PushGossip((2,), A, largest))
    core.receive_routed((2, LOCAL), wire.GossipRequest(largest))
    assert core.drops == ["digest"] * 2
    assert not core.take_sent()
    assert not core.recovery._requested
    pull = RecoveryHarness(Combined).subscribe(3, "a")
    pull.receive(2, wire.SubscriberPull((2,), A, largest))
    pull.receive_routed(
        (2, LOCAL), wire.PublisherPull((2, LOCAL, 7), 1, tuple((A, numbers) for _, _, numbers in largest))
    )
    assert pull.drops == ["digest"] * 2
    assert [message.name for _, message in pull.take_sent()] == []
    core.receive(2, wire.PushGossip((2,), A, digest_of(MAX_IDENTIFIERS)))
    assert core.drops == ["digest"] * 2
    assert len(core.recovery._requested) == MAX_IDENTIFIERS


# ---- routes


@pytest.mark.parametrize("route", [(), (1,), (7, 3, 7, 2), (LOCAL, 2), (2, 7), (2, 2)])
def test_gossip_with_an_invalid_route_is_dropped(route):
    """A valid route ends with the sender, has no loop, and does not contain the receiver."""
    push = RecoveryHarness(Push).subscribe("c", "a").subscribe(3, "a")
    push.receive(2, wire.PushGossip(route, A, digest_of(3)))
    pull = RecoveryHarness(SubscriberPull).subscribe(3, "a")
    pull.receive(2, wire.SubscriberPull(route, A, digest_of(3)))
    assert push.drops == pull.drops == ["bad_route"]
    assert not push.take_sent()
    pull.run(2.0)
    assert {message.name for _, message in pull.take_sent()} <= {"COUNTERS"}


@pytest.mark.parametrize("route", [(), (2,), (LOCAL, 2), (2, 3, LOCAL), (2, LOCAL, 2, 9), (3, LOCAL, 9), (7, 2, 8)])
def test_pull_with_an_invalid_route_is_dropped(route):
    core = RecoveryHarness(PublisherPull)
    core.receive_routed((2, LOCAL), wire.PublisherPull(route, 1, ((A, (1,)),)))
    assert core.drops == ["bad_route"]
    assert not core.take_sent()


@pytest.mark.parametrize("route", [(9, 4, 9, 1), (4, 1), (9, 1, 4), (9, LOCAL, 1), (1,)])
def test_event_with_an_invalid_route_is_forwarded_without_it(route):
    core = RecoveryHarness(PublisherPull).subscribe("c", "a")
    onward, clients = core.process(tagged(1, [("a", 1)], route=route), 1, ["c"])
    assert onward.route == ()
    assert clients == ["c"]
    assert core.drops == ["bad_route"]
    assert not core.recovery._routes


# ---- answers


@pytest.mark.parametrize("name", RECOVERIES)
def test_unsolicited_reply_is_dropped(name):
    core = RecoveryHarness(RECOVERIES[name]).subscribe("c", "a")
    for answer in (event(7), tagged(7, [("a", 7)]), tagged(8)):
        core.receive_routed((2, LOCAL), wire.GossipAnswer(0, answer))
    core.receive_routed((2, LOCAL), wire.GossipAnswer(0, wire.GossipRequest(())))
    assert core.drops == ["unsolicited"] * 3 + ["misplaced"]
    assert not core.delivered
    assert not core.records
    assert not len(core.recovery.cache)


def test_pull_drops_a_reply_after_the_timeout():
    core = RecoveryHarness(SubscriberPull, lost_patience=5.0).subscribe("c", "a").subscribe(2, "a")
    for number in (1, 3):
        core.process(tagged(number, [("a", number)]), 1, ["c"])
    core.recovery.start_round()
    core.time = 6.0
    assert not core.recovery.start_round()
    core.receive_routed((2, LOCAL), wire.GossipAnswer(0, tagged(2, [("a", 2)])))
    assert core.drops == ["unsolicited"]
    assert not core.delivered


def test_push_drops_a_reply_after_the_timeout():
    core = RecoveryHarness(Push, lost_patience=5.0).subscribe("c", "a")
    core.receive(2, wire.PushGossip((2,), A, digest_of(1)))
    core.time = 6.0
    core.receive_routed((2, LOCAL), wire.GossipAnswer(0, event(0)))
    assert core.drops == ["unsolicited"]
    assert not core.delivered


# ---- floods


def test_replies_are_paced():
    core = RecoveryHarness(Push, cache_bytes=1 << 20).subscribe(2, "a")
    for k in range(1000):
        core.process(event(k), 1)
    for k in range(20 * MAX_MESSAGES):  # all at once, by the same neighbor
        core.receive_routed((100 + k, 2, LOCAL), wire.GossipRequest(digest_of(100)))
    assert len(core.recovery._replies._queue) == MAX_QUEUED_REPLIES
    assert set(core.drops) == {"recovery_limit"}
    assert core.drops.count("recovery_limit") > 18 * MAX_MESSAGES
    core.run(1.0)
    assert len(core.relayed) <= 8 * 51, "8 in 20 ms"
    assert len(core.recovery._replies._replied_at) <= MAX_RECENT_REPLIES


def test_reply_bytes_are_rate_limited():
    core = RecoveryHarness(Push).subscribe(2, "a")
    core.process(event(0)._replace(payload=bytes(32000)), 1)
    for k in range(200):
        core.receive_routed((100 + k, 2, LOCAL), wire.GossipRequest(digest_of(1)))
        core.run(0.01)
    burst, rate = LIMITS["gossip_reply_bytes"].total
    assert burst + rate < 32000 * len(core.relayed) <= burst + 2 * rate
    assert set(core.drops) == {"recovery_limit"}


def test_repeated_request_gets_one_reply_per_interval():
    core = RecoveryHarness(Push).subscribe(2, "a")
    core.process(event(1), 1)
    for _ in range(100):
        core.receive_routed((7, 2, LOCAL), wire.GossipRequest(((9, 1, (1, 1, 1)),)))
    core.run(0.9)
    assert len(core.relayed) == 1
    core.run(0.2)
    core.receive_routed((7, 2, LOCAL), wire.GossipRequest(((9, 1, (1,)),)))
    core.run(0.1)
    assert len(core.relayed) == 2


def test_without_rate_limits_every_request_is_answered_at_once():
    core = RecoveryHarness(Push).subscribe(2, "a")
    core.limiter.enforced = False
    core.process(event(1)._replace(payload=bytes(32000)), 1)
    for _ in range(2 * MAX_QUEUED_REPLIES):
        core.receive_routed((7, 2, LOCAL), wire.GossipRequest(((9, 1, (1,)),)))
    assert len(core.relayed) == 2 * MAX_QUEUED_REPLIES


def test_rate_limit_is_per_neighbor():
    core = RecoveryHarness(Push).subscribe("c", "a")
    for k in range(10 * MAX_MESSAGES):
        core.receive(2, wire.PushGossip((2,), A, ((9, 1, (k,)),)))
    assert len(core.take_sent()) == MAX_MESSAGES, "the excess is dropped"
    core.receive(3, wire.PushGossip((3,), A, ((8, 1, (1,)),)))
    assert core.take_sent() == [((LOCAL, 3), wire.GossipRequest(((8, 1, (1,)),)))]
    core.time += 1.0
    core.receive(2, wire.PushGossip((2,), A, ((8, 1, (2,)),)))
    assert core.take_sent() == [((LOCAL, 2), wire.GossipRequest(((8, 1, (2,)),)))]


@pytest.mark.expensive
def test_counters_and_losses_are_bounded():
    core = RecoveryHarness(Combined).subscribe("c", "a").subscribe(3, "a")
    for k in range(300):
        core.time += 1.0
        rows = tuple((1000 + k * 64 + i, 1, 2**32 - 1 - k) for i in range(64))
        core.receive(2, wire.Counters(((A, rows),)))
        core.receive(2, wire.Counters(((A, tuple((7, 1 + k % 3, n * 1000) for n in range(k, k + 64))),)))
    assert len(core.recovery._latest.of_pattern(A)) == len(core.recovery._expected.of_pattern(A)) == MAX_COUNTERS
    assert len(core.recovery.lost) <= MAX_LOSSES
    core.run(5.0)
    assert len(core.sent) <= MAX_COUNTERS // 64 + 8, "each counter is announced once"


def test_routes_are_bounded():
    core = RecoveryHarness(PublisherPull)
    for source in range(1000, 1000 + 2 * MAX_ROUTES):
        core.process(tagged(1, source=source, route=(source, 1)), 1)
    assert len(core.recovery._routes) == MAX_ROUTES


FLOODS = {
    "gossip": lambda k: wire.PushGossip((1,), A, ((k, 1, tuple(range(100))),)),
    "pulls": lambda k: wire.SubscriberPull((1,), A, ((k, 1, tuple(range(100))),)),
    "counters": lambda k: wire.Counters(((A, tuple((k * 50 + i, 1, k) for i in range(50))),)),
    "tagged events": lambda k: wire.TaggedEvent(
        k, 1, k, 0.0, 1, {"kind": "a"}, b"x" * 200, tuple((i.to_bytes(16), k) for i in range(16)), (k, 1)
    ),
    "requests": lambda k: wire.GossipRequest(((0, 1, tuple(range(k, k + 100))),)),
    "answers": lambda k: wire.GossipAnswer(0, wire.Event(k, 1, k, 0.0, 1, {"kind": "a"}, b"x" * 200)),
    "publisher pulls": lambda k: wire.PublisherPull((1, 2, 3), 1, ((A, tuple(range(k, k + 100))),)),
    "parts": lambda k: wire.RoutedFragment(k, 0, 80, b"x" * 700),
}


@pytest.mark.expensive_after(5)
@pytest.mark.parametrize("recovery", ["push", "combined"])
@pytest.mark.parametrize("flood", FLOODS)
@pytest.mark.extended
def test_flood_leaves_memory_bounded_and_delivery_intact(flood, recovery):
    world = RecoveryWorld(4, recovery, seed=1, retransmission=False)
    world.link(0, 1, 2, 3)
    for node in range(4):
        world.subscribe(node, "a")
    world.run(SETTLED)
    victim = world.brokers[2]
    link = next(link for link in victim.routing.links if 1 in link[:2])
    routed = FLOODS[flood](0).scope == "hop"

    def send(k):
        message = FLOODS[flood](k)
        entry = victim.neighbors._table[1]
        if routed:
            wrapped = wire.Relay(k, wire.Routed((1, 2), message))
        else:
            wrapped = wire.Once(((2, link.link_token),), message)
            if len(wire.encode_message(message)) > 1000:
                return
            if type(message) is wire.Counters:
                victim.link_message(link, message)
                return
        victim.datagram_received(wire.encode(Peer(1, 1), entry.counter + 1, [wrapped]))

    for k in range(200):
        send(k)
    tracemalloc.start()
    before = tracemalloc.get_traced_memory()[0]
    for k in range(200, 700):
        send(k)
    grown = tracemalloc.get_traced_memory()[0] - before
    tracemalloc.stop()
    assert grown < 16 << 20  # 16,384 counters, a cache of a megabyte
    world.run(SETTLED)
    world.publish(0, "a")
    world.publish(3, "a")
    world.run(10.0)
    mine = {(name, node) for name in list(world.published)[-2:] for node in range(4)}
    assert mine <= {(event[:3], node) for _, node, event in world.got}
