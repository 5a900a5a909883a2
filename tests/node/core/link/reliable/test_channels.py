"""Channels over a lossy medium: each message arrives once and in order, or the link fails."""

import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.link.airtime import BYSTANDER_COST, broadcast_cost, broadcast_is_cheaper, unicast_cost
from roamcast.node.core.link.reliable.channel import MAX_WINDOW
from roamcast.node.core.link.reliable.channels import GAP_TIMEOUT, MAX_RECENT_RESETS
from roamcast.node.types import LinkId, Peer
from tests.node.support.lossy_air import Air, Host, event, linked
from tests.support.examples import examples


def pair(air: Air, **config) -> tuple[Host, Host, LinkId]:
    # bypass `heard`, so that duplicates reach the channels
    a, b = (Host(air, n, guarded=False, **config) for n in (1, 2))
    (link,) = linked(a, b)
    return a, b, link


def numbers(host: Host, link: LinkId) -> list[int]:
    return [m.sequence for m in host.received.get(link, [])]


def datagrams_with(host: Host, kind: type) -> list:
    return [(t, to, m) for t, to, messages in host.sent for m in messages if type(m) is kind]


# ---- reliable delivery ------------------------------------------------------------------------------

COUNT = 120  # events per end


@pytest.mark.extended
@settings(max_examples=examples(60), deadline=None)
@given(
    seed=st.integers(0, 10**6),
    loss=st.floats(0, 0.6),
    duplication=st.floats(0, 0.5),
    slowest=st.sampled_from([0.002, 0.02, 0.2]),
    burst=st.integers(1, 40),
    large=st.integers(0, 9000),
)
def test_messages_arrive_once_and_in_order_or_the_link_fails(seed, loss, duplication, slowest, burst, large):
    a, b, link = exchange(seed, loss, duplication, slowest, burst, large)
    for sender, receiver in ((a, b), (b, a)):
        got = numbers(receiver, link)
        assert got == list(range(len(got)))
        if not a.failed and not b.failed:
            assert len(got) == COUNT
            assert all(len(m.payload) == large for m in receiver.received[link][3::17])
        else:  # every missing event has a record
            dropped = {r["event"] for r in sender.recorded("event_dropped")}
            missing = {f"{sender.local.node}.1.{n}" for n in range(len(got), COUNT)}
            assert missing <= dropped or link in open_links(sender)
    assert loss > 0 or not (a.failed or b.failed)


@pytest.mark.seeds(expensive=1)
def test_a_random_history_delivers_once_in_order(seed):
    check = test_messages_arrive_once_and_in_order_or_the_link_fails.hypothesis.inner_test
    rng = random.Random(seed)
    loss = rng.uniform(0, 0.6)
    duplication = rng.uniform(0, 0.5)
    slowest = rng.choice([0.002, 0.02, 0.2])
    check(seed, loss, duplication, slowest, burst=rng.randint(1, 40), large=rng.randint(0, 9000))


def test_an_acknowledgement_of_an_unsent_message_fails_the_link():
    a, b, link = pair(Air())
    a.links.hop_handlers[wire.Ack](b.local, wire.Ack(a.local.node, link.link_token, 5, 0, 0))
    assert [failure[-1] for failure in a.failed] == ["out_of_sync"]


def test_a_link_fails_once_even_if_its_owner_has_not_closed_it_yet():
    a, b, link = pair(Air())
    a.links.close = lambda link: None
    for _ in range(2):
        a.links.hop_handlers[wire.Reset](b.local, wire.Reset(link.link_token))
    assert [failure[-1] for failure in a.failed] == ["reset"]


def test_a_gap_that_the_sender_never_fills_fails_the_link():
    air = Air(loss=1.0)
    a, b, link = pair(air)
    b.links.hop_handlers[wire.Data](a.local, wire.Data(((b.local.node, link.link_token, 1),), event(1)))
    air.run(GAP_TIMEOUT)
    assert not b.failed
    air.run(2 * GAP_TIMEOUT)
    assert [failure[-1] for failure in b.failed] == ["out_of_sync"]


@pytest.mark.expensive
def test_links_seldom_fail_at_ten_percent_loss():
    failed = [seed for seed in range(20) for host in exchange(seed, 0.1, 0.0, 0.02, 10, 2000)[:2] if host.failed]
    assert len(set(failed)) <= 1


def exchange(
    seed: int, loss: float, duplication: float, slowest: float, burst: int, large: int
) -> tuple[Host, Host, LinkId]:
    """Return two hosts that have sent each other COUNT events, in bursts of `burst` every 0.1 s."""
    air = Air(seed, loss, (0.001, slowest), duplication)
    a, b, link = pair(air, queue_delay=3600.0)  # test_backlog.py covers the drops
    for n in range(COUNT):
        payload = b"x" * large if n % 17 == 3 else b"y" * (n % 50)
        air.at(
            n // burst * 0.1,
            lambda n=n, p=payload: (a.links.send([link], event(n, p)), b.links.send([link], event(n, p, source=2))),
        )
    air.run(120.0, stop=lambda: air.time > COUNT // burst * 0.1 and not busy(a, link) and not busy(b, link))
    return a, b, link


def busy(host: Host, link: LinkId) -> bool:
    state = host.links._links.get(link)
    return state is not None and bool(state.in_flight or state.queue or state.backlog)


def open_links(host: Host) -> set[LinkId]:
    return set(host.links._links)


@settings(max_examples=examples(40), deadline=None)
@given(seed=st.integers(0, 10**6), size=st.integers(0, 32768), loss=st.sampled_from([0.0, 0.2]))
def test_large_messages_round_trip(seed, size, loss):
    air = Air(seed, loss, (0.001, 0.01))
    a, b, link = pair(air, channel_give_up=30.0, queue_delay=30.0)  # the defaults tolerate less loss
    payload = air.random.randbytes(size)
    sent = [event(0), event(1, payload), event(2)]
    for message in sent:
        a.links.send([link], message)
    air.run(30.0)
    assert a.failed == []
    assert b.received[link] == sent
    assert b.links.received_position(link) == a.links.sent_position(link)


def test_oversize_field_raises():
    air = Air()
    a, _, link = pair(air)
    with pytest.raises(ValueError, match="at most"):
        a.links.send([link], event(0, b"x" * 270000))


@settings(max_examples=examples(60), deadline=None)
@given(
    seed=st.integers(0, 10**6),
    loss=st.floats(0, 0.5),
    slowest=st.sampled_from([0.01, 0.3, 1.5]),
    first=st.floats(0.0, 1.5),
    second=st.floats(0.0, 1.5),
)
def test_nothing_leaks_into_the_next_incarnation(seed, loss, slowest, first, second):
    """The ends switch links at different times, while datagrams of the old link are in flight."""
    air = Air(seed, loss, (0.001, slowest), 0.2)
    a, b, old = pair(air, queue_delay=3600.0)
    new = LinkId.between(1, 2, 8)
    late = {1: None, 2: None}

    def change(host: Host) -> None:
        host.links.close(old)
        host.links.open(new)
        late[host.local.node] = len(host.received.get(old, []))

    for n in range(60):
        air.at(n * 0.04, lambda n=n: a.links.send([old, new] if n % 2 else [old], event(n, b"o")))
    for host, when in ((a, first), (b, second)):
        host.pending.add(new)
        air.at(when, lambda host=host: change(host))
    for n in range(100, 140):
        air.at(2.5 + n * 0.001, lambda n=n: a.links.send([new], event(n, b"n")))
    air.run(60.0)
    came = numbers(b, new)
    after_change = [n for n in range(1, 60, 2) if n * 0.04 > first]
    assert came == (after_change + list(range(100, 140)))[: len(came)]
    assert len(b.received.get(old, [])) == late[2]
    assert all(failure[1] == old or failure[2] == "channel" for failure in a.failed + b.failed)


# ---- unknown links and forged messages --------------------------------------------------------


def test_unknown_link_is_reset_and_pending_link_is_not():
    air = Air()
    a, b = Host(air, 1), Host(air, 2)
    dead = LinkId.between(1, 2, 5)
    pending = LinkId.between(1, 2, 6)
    b.pending.add(pending)
    for link in (dead, pending):
        a.links.open(link)
        a.links.send([link], event(0))
    air.run(1.0)
    assert [(link, reason) for _, link, reason in a.failed] == [(dead, "reset")]
    assert numbers(b, pending) == [0]
    assert dead not in b.received
    assert [r["event"] for r in a.recorded("event_dropped")] == ["1.1.0"]
    assert b.drops["dead_link"] == 1


def test_data_for_a_failed_link_is_counted_as_dropped():
    air = Air()
    a, b, link = pair(air)
    b.link_failed = lambda failed, reason: None
    b.links._fail(b.links._links[link], "overflow")
    a.links.send([link], event(0))
    air.run(0.02)
    assert b.drops["dead_link"] >= 1
    assert link not in b.received


def test_failure_is_reported_once():
    air = Air(loss=1.0)
    a, _, link = pair(air, channel_queue=1000)
    a.link_failed = lambda failed, reason: a.failed.append((air.time, failed, reason))  # and does not close it yet
    for _ in range(100):
        a.links.send([link], wire.Unsub((bytes(8),) * 200))
    a.links.hop_handlers[wire.Reset](Peer(2, 1), wire.Reset(link.link_token))
    air.run(0.1)
    assert [reason for _, _, reason in a.failed] == ["reset"]


def test_a_third_party_changes_nothing():
    air = Air(loss=lambda f, to: 1.0 if f == 1 and to == 2 and air.time > 1.0 else 0.0)
    a, b, link = pair(air, channel_give_up=100.0)
    c = Host(air, 3, guarded=False)
    a.links.send([link], event(0))
    air.run(1.5)
    a.links.send([link], event(1))  # stays in flight
    air.run(1.6)
    c.unicast(1, wire.Reset(7))
    c.unicast(1, wire.Ack(1, 7, 2, 0, 0))
    c.unicast(2, wire.Data(((2, 7, 1),), event(66)))
    c.unicast(2, wire.ChannelFragment(((2, 7, 1),), True, b"x"))
    air.run(2.0)
    assert a.failed == []
    assert b.failed == []
    assert busy(a, link)
    assert numbers(b, link) == [0]


@pytest.mark.extended
def test_resets_are_rate_limited_with_bounded_state():
    air = Air()
    a, b = Host(air, 1), Host(air, 2)
    for n in range(5000):
        air.at(n * 0.001, lambda n=n: a.unicast(2, wire.Data(((2, 9, n),), event(n))))
    air.run(6.0)
    assert 20 <= len(datagrams_with(b, wire.Reset)) <= 26
    for n in range(5000):
        a.unicast(2, wire.Data(((2, 100 + n, 0),), event(n)))
    air.run(7.0)
    assert len(b.links._resets) <= MAX_RECENT_RESETS


@pytest.mark.expensive
def test_a_hostile_peer_cannot_grow_memory_or_crash():
    air = Air()
    a, b, link = pair(air)
    draw = air.random
    for _ in range(3000):
        sequence = draw.choice([draw.randrange(1, 200), draw.randrange(2**32)])
        b.unicast(1, wire.Data(((1, 7, sequence),), event(0, b"x" * 900)))
        b.unicast(1, wire.ChannelFragment(((1, 7, draw.randrange(2**32)),), False, b"z" * 1000))
    air.run(1.0)
    state = a.links._links[link]
    assert len(state.reorder_buffer) < MAX_WINDOW
    assert a.received == {}
    assert not a.failed
    for _ in range(100):
        b.unicast(1, wire.Ack(1, 7, draw.randrange(2**32), draw.randrange(2**64), 0))
    air.run(2.0)
    assert [(failed, reason) for _, failed, reason in a.failed] == [(link, "out_of_sync")]
    air = Air()
    a, b, link = pair(air)
    b.unicast(1, wire.Data(((1, 7, 50),), event(0)))
    for n in range(50):
        b.unicast(1, wire.ChannelFragment(((1, 7, n),), False, b"z" * 1000))
    air.run(2.0)
    assert [(failed, reason) for _, failed, reason in a.failed] == [(link, "malformed")]
    assert a.received == {}
    assert open_links(a) == set()


@pytest.mark.parametrize(
    "messages",
    [
        [wire.ChannelFragment(((1, 7, 0),), True, b"\xff no message")],
        [wire.ChannelFragment(((1, 7, 0),), False, b"z"), wire.Data(((1, 7, 1),), event(1))],
        [wire.ChannelFragment(((1, 7, 0),), True, b"")],
    ],
)
def test_reassembly_error_fails_the_link(messages):
    air = Air()
    a, b, link = pair(air)
    b.unicast(1, *messages)
    air.run(1.0)
    assert [reason for _, _, reason in a.failed] == ["malformed"]
    assert a.received == {}


def test_close_during_delivery_stops_delivery():
    air = Air()
    a, b, link = pair(air)
    b.on_message = lambda link, message: b.links.close(link) if message.sequence == 2 else None
    for n in range(6):
        a.links.send([link], event(n))
    air.run(1.0)
    assert numbers(b, link) == [0, 1, 2]


# ---- time -------------------------------------------------------------------------------------


def test_timeout_adapts_to_the_delay():
    air = Air(delay=(0.002, 0.003))
    a, _, link = pair(air, rto_min=0.05, rto_max=2.0, ack_delay=0.02)
    for n in range(400):
        air.at(n * 0.1, lambda n=n: a.links.send([link], event(n)))
    state = a.links._links[link]
    air.run(15.0)
    quick = state.rtt.timeout
    assert quick == pytest.approx(a.config.rto_min, abs=0.01)
    air.delay = (0.2, 0.25)  # exceeds the timeout: retransmissions occur until the RTT is measured
    air.run(25.0)
    sent_before = len(datagrams_with(a, wire.Data))
    air.run(35.0)
    slow = state.rtt.timeout
    assert 0.4 < slow < 1.0
    assert len(datagrams_with(a, wire.Data)) - sent_before <= 102  # of 100 messages
    air.delay = (0.002, 0.003)
    air.run(60.0)
    assert state.rtt.timeout < 0.1
    assert a.failed == []


def test_single_loss_is_repaired_before_the_timeout():
    air = Air(loss=lambda f, to: 1.0 if f == 1 and 0.49 < air.time < 0.51 else 0.0)
    a, b, link = pair(air, rto_min=0.4)
    times = []
    b.on_message = lambda link, message: times.append(air.time)
    for n in range(100):
        air.at(n * 0.02, lambda n=n: a.links.send([link], event(n)))
    air.run(5.0)
    assert numbers(b, link) == list(range(100))
    assert len(datagrams_with(a, wire.Data)) == 101
    assert times[25] - 0.5 < 0.04  # sent at 0.5; the next segment reveals the loss at 0.52


def test_the_give_up_timeout_counts_from_the_last_progress():
    air = Air(loss=lambda f, to: 1.0 if air.time >= 2.0 else 0.0)
    a, b, link = pair(air)
    for n in range(100):
        air.at(n * 0.1, lambda n=n: a.links.send([link], event(n)))
    air.run(30.0)
    ((when, failed, reason),) = a.failed
    assert failed == link
    assert reason == "channel"
    assert 0.9 + 2.0 <= when <= 1.7 + 2.0
    dropped = {r["event"]: r["reason"] for r in a.recorded("event_dropped")}
    assert set(dropped) == {f"1.1.{n}" for n in range(20, 100)}
    assert set(dropped.values()) == {"link_lost"}
    assert len(numbers(b, link)) == 20
    assert open_links(a) == set()


def test_an_idle_link_sends_only_an_ack_every_20_s():
    air = Air()
    a, b, link = pair(air)
    a.links.send([link], event(0))
    air.run(1.0)
    sent = len(a.sent) + len(b.sent)
    air.run(1000.0)
    idle = [type(message) for _, _, messages in a.sent[1:] + b.sent[1:] for message in messages]
    assert sent == 2
    assert idle == [wire.Ack] * 99


# ---- queue ------------------------------------------------------------------------------------


def test_full_queue_drops_and_records_events():
    air = Air(loss=lambda f, to: 1.0 if air.time < 1.0 else 0.0)
    a, b, link = pair(air, channel_queue=5000)
    for n in range(200):
        a.links.send([link], event(n, b"x" * 60))
    air.run(10.0)
    dropped = [r["event"] for r in a.recorded("event_dropped") if r["reason"] == "overflow"]
    assert len(dropped) > 50, "the oldest"
    assert dropped == [f"1.1.{n}" for n in range(len(dropped))], "the oldest"
    got = numbers(b, link)
    assert sorted([f"1.1.{n}" for n in got] + dropped) == sorted(f"1.1.{n}" for n in range(200))
    assert a.failed == []
    a.links.send([link], event(500))
    air.run(11.0)
    assert numbers(b, link)[-1] == 500


def test_control_message_passes_a_full_event_queue():
    air = Air()
    a, b, link = pair(air, channel_queue=1000)
    for n in range(20):
        a.links.send([link], event(n, b"x" * 60))
    assert a.recorded("event_dropped")
    one = wire.Unsub((bytes(8),) * 20)
    a.links.send([link], one)
    air.run(1.0)
    assert a.failed == []
    assert b.received[link][0] == one


def test_control_messages_wait_beyond_the_event_queue_until_their_own_limit_fails_the_link(monkeypatch):
    monkeypatch.setattr(capacity, "CONTROL_BYTES", 100_000)
    air = Air(loss=1.0)
    a, _, link = pair(air, channel_queue=1000)
    for _ in range(2):
        air.run(0.1)
        for _ in range(50):
            a.links.send([link], wire.Unsub((bytes(8),) * 200))
    assert a.failed == []  # never from within `send`
    air.run(0.2)
    assert [reason for _, _, reason in a.failed] == ["overflow"]
    assert a.recorded("queue_overflow")[0]["message"] == "UNSUB"


def test_buffered_messages_keep_their_order_with_a_small_work_budget():
    air = Air(3, 0.1)
    a, b, link = pair(air, queue_delay=30.0)  # the slow receiver causes a backlog
    b.work.budget = 1000
    sent = [event(number, bytes(3000 if number % 20 == 7 else 300)) for number in range(100)]
    for one in sent:
        a.links.send([link], one)
    air.run(30.0)
    assert b.received[link] == sent
    assert not a.failed
    assert not b.failed
    assert b.recorded("limit_reached")


def test_messages_and_acks_share_datagrams():
    air = Air()
    a, b, link = pair(air)
    b.on_message = lambda link, message: b.links.send([link], event(message.sequence, source=2))
    for n in range(12):
        a.links.send([link], event(n))
    air.run(2.0)
    assert len(a.sent) == 2  # the messages, and one ACK for the answers
    assert len(b.sent) == 1
    assert type(b.sent[0][2][-1]) is wire.Ack
    assert numbers(a, link) == list(range(12))


# ---- one broadcast for several neighbors


def test_broadcast_is_retransmitted_by_unicast():
    air = Air(5, loss=lambda f, to: 0.3 if (f, to) == (1, 3) else 0.0)
    a, *others = hosts = [Host(air, n) for n in (1, 2, 3, 4, 5)]
    links = linked(*hosts)
    bystander = Host(air, 9)
    for n in range(100):
        air.at(n * 0.1, lambda n=n: a.links.send(links, event(n)))
    air.run(20.0)
    for link, other in zip(links, others):
        assert numbers(other, link) == list(range(100))
    shared = [m for _, to, m in datagrams_with(a, wire.Data) if to is None]
    alone = [to for _, to, m in datagrams_with(a, wire.Data) if to is not None]
    assert len(shared) == 100
    assert len(shared[0].recipients) == 4
    assert set(alone) == {3}
    assert 10 < len(alone) < 60
    assert bystander.sent == []
    assert bystander.received == {}


def test_piggybacked_ack_applies_only_to_its_recipient():
    air = Air(delay=(0.001, 0.001), loss=lambda f, to: 1.0 if (f, to) == (4, 1) and air.time < 0.02 else 0.0)
    a, *others = hosts = [Host(air, n) for n in (1, 2, 3, 4)]
    links = linked(*hosts)  # one link_token for all, the worst case
    for link, other in zip(links, others):
        other.links.send([link], event(0, source=other.local.node))  # host 4's event is lost
    air.run(0.005)
    a.links.send(links, event(0))
    air.run(0.006)
    (_, to, messages) = a.sent[-1]
    assert to is None
    assert [(m.recipient, m.cumulative_ack) for m in messages if type(m) is wire.Ack] == [(2, 1), (3, 1)]
    air.run(3.0)
    for link, other in zip(links, others):
        assert numbers(other, link) == [0]
        assert numbers(a, link) == [0]


def test_multicast_off_sends_unicasts():
    air = Air()
    a, *others = hosts = [Host(air, n, multicast=False) for n in (1, 2, 3, 4, 5)]
    links = linked(*hosts)
    a.links.send(links, event(0))
    air.run(1.0)
    assert sorted(to for _, to, m in datagrams_with(a, wire.Data)) == [2, 3, 4, 5]


def test_large_messages_to_many_neighbors_stay_below_the_datagram_bound():
    air = Air(loss=0.1)
    a, *others = hosts = [Host(air, n) for n in range(2**32 - 20, 2**32)]  # ids and link token of full length
    links = linked(*hosts, link_token=2**32 - 1)
    for n in range(5):
        a.links.send(links, event(n, b"x" * (1500 * n)))
    air.run(20.0)
    for link, other in zip(links, others):
        assert numbers(other, link) == list(range(5))
    assert any(
        to is None and type(m) is wire.ChannelEventFragment for _, to, m in datagrams_with(a, wire.ChannelEventFragment)
    )


def test_broadcast_choice_counts_airtime_bystanders_and_losses():
    base = 6e6
    data = 24e6
    # by hand, 200 bytes: 101.5 + 20 + 88 us of data, 16 + 20 + 18.7 us of acknowledgement;
    # and 101.5 + 20 + 352 us
    assert unicast_cost(200, base, data) == pytest.approx(264.2e-6, abs=1e-6)
    assert broadcast_cost(200, base) == pytest.approx(473.5e-6, abs=1e-6)
    assert BYSTANDER_COST == pytest.approx(100e-6)

    def cheaper(size, recipients, bystanders, missing=0.0, base=base, data=data):
        return broadcast_is_cheaper(size, [missing] * recipients, bystanders, base, data)

    assert not cheaper(200, 1, 0)
    assert cheaper(200, 2, 0)
    assert not cheaper(200, 2, 1)
    assert cheaper(200, 3, 3)
    assert not cheaper(200, 3, 4)
    assert not cheaper(1100, 2, 0)
    assert cheaper(1100, 4, 0)  # the base rate penalizes large frames
    assert cheaper(1100, 2, 0, data=6e6)  # at equal rates one transmission is always cheaper than two
    assert cheaper(200, 3, 0, missing=0.3)
    assert not cheaper(200, 3, 0, missing=0.45)


@given(st.integers(1, 1165), st.integers(1, 16), st.integers(0, 50), st.floats(0, 1))
def test_more_bystanders_or_losses_never_make_a_broadcast_cheaper(size, recipients, bystanders, missing):
    if broadcast_is_cheaper(size, [missing] * recipients, bystanders, 6e6, 24e6):
        assert broadcast_is_cheaper(size, [missing / 2] * recipients, bystanders // 2, 6e6, 24e6)
        assert broadcast_is_cheaper(size, [missing] * recipients + [missing], bystanders, 6e6, 24e6)
