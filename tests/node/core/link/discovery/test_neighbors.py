"""Neighbor discovery: two-way links, timeouts under loss, restarts and duplicate ids."""

import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.core.link.discovery.hello import SEQUENCE_MODULUS
from roamcast.node.core.link.discovery.neighbor import (
    MAX_MISSED_BEACONS,
    Neighbor,
    beacons_until_timeout,
    probe_schedule,
)
from roamcast.node.core.link.discovery.neighbors import ENTRY_LIFETIME, MAX_NEIGHBORS
from roamcast.node.types import Peer
from tests.node.support.intruder import Intruder
from tests.node.support.lossy_air import Air, Host, event, linked
from tests.node.support.radio_world import RadioWorld
from tests.support.examples import examples


def hosts(air: Air, *nodes: int, **config) -> list[Host]:
    made = [Host(air, n, **{"hello_interval": 1.0, **config}) for n in nodes]
    for host in made:
        host.neighbors.start()
    return made


def changes(host: Host) -> list[tuple[str, int, str]]:
    return [(what, peer.node, why) for _, what, peer, why in host.changes]


def table(host: Host) -> dict:
    return host.neighbors._table


def hello(sequence: int = 1, heard: tuple = (), interval: int = 1000) -> wire.Hello:
    return wire.Hello(sequence, interval, heard, len(heard), 0, 0, False, ())


# ---- up and down ------------------------------------------------------------------------------


def test_neighbors_come_up_within_a_few_beacons():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(5.0)
    assert a.two_way() == {2: b.local}
    assert b.two_way() == {1: a.local}
    assert changes(a) == [("up", 2, "")]
    assert a.recorded("neighbor_up")[0]["t"] < 4.5
    assert {peer for peer, _ in a.hellos} == {b.local}


def test_a_lost_link_is_detected_in_about_three_intervals():
    delays = []
    for seed in range(40):
        air = Air(seed, loss=lambda f, to: 1.0 if air.time > 100 + seed * 0.1 else 0.0)
        a, b = hosts(air, 1, 2)
        air.run(120.0)
        assert changes(a) == [("up", 2, ""), ("down", 2, "silent")]
        delays += [h.changes[-1][0] - 100 - seed * 0.1 for h in (a, b)]
    mean = sum(delays) / len(delays)
    assert 2.4 < mean < 3.1, f"noticed after {mean:.2f} intervals on average"
    assert max(delays) < 3.4


@pytest.mark.expensive
def test_thirty_percent_loss_does_not_flap():
    """Six links lose 30 % in each direction for an hour. A timeout after three misses would cause 800 flaps.

    Ten misses in a row still end a link, which happens 0.3**10 * 0.7 * 86,400 = 0.36 times on average.
    """
    flaps = 0
    for seed in range(6):
        air = Air(seed, loss=0.3)
        pair = hosts(air, 1, 2)
        air.run(3600.0)
        flaps += max(len(h.changes) for h in pair) // 2
        assert [changes(h)[-1] for h in pair] == [("up", 2, ""), ("up", 1, "")]
        assert all(h.changes[0][0] < 15.0 for h in pair)
    assert flaps <= 1


@pytest.mark.parametrize("loss", [0.02, 0.1, 0.3])
@pytest.mark.expensive
def test_flap_rate(loss):
    """Count false timeouts and failed probes in 100 hours of beacons."""
    draw = random.Random(1)
    missed = 0
    silent = 0
    unanswered = 0
    entry = Neighbor(Peer(2, 1), 1, 0.0, 1.0)
    for sequence in range(360_000):
        if draw.random() >= loss:
            missed = 0
            entry.count_beacon(sequence, 1.0, 3)
            continue
        missed += 1
        if missed == int(entry.probe_after) and all(
            draw.random() < loss or draw.random() < loss for _ in range(entry.probes)
        ):
            unanswered += 1
        elif missed + 1 > entry.timeout:
            silent += 1
            missed = 0
            entry.reset_beacons()
    assert silent <= 15, f"{silent} and {unanswered} flaps in 100 hours"
    assert unanswered <= 15, f"{silent} and {unanswered} flaps in 100 hours"


def test_a_silent_neighbor_is_suspected_once_after_one_and_a_quarter_intervals():
    vanished = 100.0
    air = Air(loss=lambda f, to: 1.0 if air.time > vanished else 0.0)
    a, b = hosts(air, 1, 2)
    air.run(110.0)
    for host, other in ((a, b), (b, a)):
        ((when, peer),) = host.suspicions
        assert peer == other.local
        assert vanished + 0.2 < when < vanished + 1.25
        assert changes(host)[-1][0] == "down"
        assert host.changes[-1][0] > when + 1.5


def test_every_period_of_silence_raises_a_suspicion():
    air = Air(loss=lambda f, to: 1.0 if int(air.time) % 20 in (10, 11) else 0.0)
    a, b = hosts(air, 1, 2)
    air.run(100.0)
    assert [int(when) // 20 for when, _ in a.suspicions] == [0, 1, 2, 3, 4]
    assert [c for c in changes(a) if c[0] == "down"] == []


def test_new_lossless_link_is_probed_after_one_beacon():
    entry = Neighbor(Peer(2, 1), 1, 0.0, 1.0)
    for sequence in range(6):
        entry.count_beacon(sequence, 1.0, 3)
    assert entry.probe_after == 1.25
    assert entry.timeout > 4


def test_a_lossy_link_that_vanishes_is_noticed_within_the_bound():
    air = Air(3, loss=lambda f, to: 1.0 if air.time > 500 else 0.3)
    a, b = hosts(air, 1, 2)
    air.run(520.0)
    assert changes(a)[-1] == ("down", 2, "silent")
    assert 500 < a.changes[-1][0] <= 500 + MAX_MISSED_BEACONS + 1


def test_any_datagram_keeps_a_neighbor_alive():
    """All beacons of node 2 are lost, but its data arrives."""
    air = Air()
    a, b = hosts(air, 1, 2)
    (link,) = linked(a, b)
    air.run(30.0)
    b.broadcast = lambda *messages: None
    for n in range(60):
        air.at(30.0 + n, lambda n=n: b.links.send([link], event(n)))
    air.run(90.0)
    assert a.two_way() == {2: b.local}
    air.run(100.0)
    assert changes(a)[-1] == ("down", 2, "silent")
    assert a.changes[-1][0] < 94.0


def test_channel_failure_takes_the_neighbor_down_temporarily():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    a.neighbors.channel_failed(2)
    a.neighbors.channel_failed(2)
    a.neighbors.channel_failed(77)
    assert a.two_way() == {}
    air.run(20.0)
    assert changes(a) == [("up", 2, ""), ("down", 2, "channel"), ("up", 2, "")]
    assert a.changes[-1][0] > 12.0


# ---- one way ----------------------------------------------------------------------------------


def test_a_one_way_link_never_comes_up():
    air = Air(loss=lambda f, to: 1.0 if (f, to) == (2, 1) else 0.0)
    a, b = hosts(air, 1, 2)
    air.run(300.0)
    assert a.changes == []
    assert b.changes == []
    assert a.hellos == b.hellos == []


def test_a_link_that_becomes_one_way_goes_down_at_both_ends():
    air = Air(loss=lambda f, to: 1.0 if (f, to) == (2, 1) and air.time > 100 else 0.0)
    a, b = hosts(air, 1, 2)
    air.run(200.0)
    assert changes(a) == [("up", 2, ""), ("down", 2, "silent")]
    assert changes(b) == [("up", 1, ""), ("down", 1, "one_way")]
    assert b.changes[-1][0] < 107.0


@pytest.mark.expensive
def test_partial_lists_keep_all_neighbors_up():
    air = Air()
    cell = hosts(air, *range(68))
    air.run(15.0)
    assert all(len(h.two_way()) == 67 for h in cell)
    for host in cell:
        assert [c for c in changes(host) if c[0] == "down"] == []
    listed = [m for _, _, messages in cell[0].sent for m in messages]
    assert {(len(m.heard), m.heard_count) for m in listed[-5:]} == {(64, 67)}


@pytest.mark.parametrize(("step", "ends"), [(1, True), (2, False)])
def test_lost_beacon_of_a_partial_list_does_not_count_as_unlisted(step, ends):
    """Each beacon lists half of the cell, so a node that loses every second beacon may never see its own id."""
    world = RadioWorld(1)
    intruder = Intruder(world, 0)
    others = tuple((node, 1) for node in range(100, 164))
    intruder.meet(7)
    for sequence in range(4, 24, step):
        world.run(0.5 * step)
        intruder.say(7, wire.Hello(sequence, 500, others, 128, 7, 0, True, ()))
    assert [one["reason"] for one in world.of_kind("neighbor_down")] == ["one_way"] * ends


# ---- restarts and duplicate ids ------------------------------------------------------------------------------------


def test_a_restart_replaces_the_old_session_at_once():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(20.0)
    b.running = False
    (again,) = hosts(air, 2, epoch=5)
    air.run(20.03)
    assert changes(a)[-1] == ("down", 2, "restarted")
    assert a.changes[-1][2] == Peer(2, 1)
    air.run(30.0)
    assert a.two_way() == {2: Peer(2, 5)}
    assert again.two_way() == {1: a.local}
    assert [(what, peer.epoch, why) for _, what, peer, why in a.changes] == [
        ("up", 1, ""),
        ("down", 1, "restarted"),
        ("up", 5, ""),
    ]
    assert a.recorded("identity_conflict") == []


def test_any_datagram_reveals_a_restart():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    assert a.neighbors.heard(Peer(2, 2), 1)
    assert changes(a)[-1] == ("down", 2, "restarted")
    assert a.two_way() == {}
    assert not a.neighbors.heard(Peer(2, 1), 10**6)
    assert a.neighbors.heard(Peer(2, 2), 2)


def test_duplicate_id_is_recorded_without_flapping():
    air = Air()
    a, one = hosts(air, 1, 2)
    air.run(10.0)
    (other,) = hosts(air, 2, epoch=3)
    air.hosts["one"] = one  # both are running
    air.run(400.0)
    conflicts = a.recorded("identity_conflict")
    assert {(c["peer"], tuple(c["epochs"])) for c in conflicts} == {(2, (1, 3))}
    assert 1 <= len(conflicts) <= 8
    assert [c for c in changes(a) if c[0] == "down"] == [("down", 2, "restarted")]
    assert a.two_way() == {2: Peer(2, 3)}  # from the same address, a new epoch is a restart
    # Both duplicates detect the conflict too, directly or from their neighbors' lists.
    for clone in (one, other):
        assert clone.recorded("identity_conflict")[0]["epochs"] == [1, 3]
    assert len(table(a)) == 1


def test_duplicate_id_with_equal_epoch_is_recorded():
    air = Air()
    a, one = hosts(air, 1, 2)
    air.run(200.0)
    hosts(air, 2)
    air.hosts["one"] = one
    air.run(260.0)
    assert a.recorded("identity_conflict")[0]["epochs"] == [1, 1]
    assert a.two_way() == {2: Peer(2, 1)}
    downs = [c for c in changes(a) if c[0] == "down"]
    assert downs == []


def test_missed_beacons_are_not_an_identity_conflict():
    for gap in range(1, 3 * SEQUENCE_MODULUS):
        air = Air()
        sender = Peer(2, 1)
        (a,) = hosts(air, 1)
        for sequence, beacon in (
            (1, hello(1)),
            (1 + gap, wire.Beat((1 + gap) % SEQUENCE_MODULUS, 0)),
            (2 + gap, hello(2 + gap)),
        ):
            air.run(float(sequence))
            a.neighbors.heard(sender, sequence)
            a.neighbors.hop_handlers[type(beacon)](sender, beacon)
        assert not a.recorded("identity_conflict"), gap


def test_own_id_in_a_neighbors_list_is_a_conflict():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(5.0)
    a.neighbors.heard(Peer(3, 1), 1)
    a.neighbors._on_hello(Peer(3, 1), hello(1, ((1, 9),)))
    assert not a.recorded("identity_conflict")  # the stranger may have heard our previous incarnation
    a.neighbors.heard(b.local, 40)
    a.neighbors._on_hello(b.local, hello(40, ((1, 9),)))
    (conflict,) = a.recorded("identity_conflict")
    assert conflict["peer"] == 1
    assert conflict["epochs"] == [1, 9]
    a.neighbors.heard(b.local, 41)
    a.neighbors._on_hello(b.local, hello(41, ((1, 9),)))
    assert len(a.recorded("identity_conflict")) == 1


@pytest.mark.parametrize("epoch", [1, 3])
def test_a_clone_at_another_address_is_recorded_and_does_not_displace_the_neighbor(epoch):
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    assert not a.neighbors.heard(Peer(2, epoch), 1000, b"elsewhere")
    air.run(15.0)
    assert changes(a) == [("up", 2, "")]
    assert a.recorded("identity_conflict")[0]["epochs"] == [1, epoch]


@pytest.mark.parametrize(("epoch", "counter"), [(1, 2**32 - 1), (2**32 - 1, 1)])
def test_a_neighbor_returns_after_a_forged_counter_or_epoch(epoch, counter):
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    assert a.neighbors.heard(Peer(2, epoch), counter)
    air.run(35.0)
    assert a.two_way() == {2: b.local}


def test_own_echo_is_not_a_conflict():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    assert not a.neighbors.heard(a.local, a.counter)
    assert a.recorded("identity_conflict") == []
    assert not a.neighbors.heard(a.local, a.counter + 1)
    assert a.recorded("identity_conflict")[0]["peer"] == 1


# ---- hostile input ------------------------------------------------------------------------------


@given(st.lists(st.integers(0, 300), max_size=200))
def test_backfill_window_matches_a_set(counters):
    entry = Neighbor(Peer(1, 1), 100, 0.0, 1.0)
    seen = {100}
    highest = 100
    for counter in counters:
        fresh = counter not in seen and counter > highest - 64
        assert entry.accept_counter(counter) == fresh
        seen.add(counter)
        highest = max(highest, counter)
        assert entry.seen < 2**64


@settings(deadline=None, max_examples=examples(30))
@given(st.integers(0, 10**6))
@pytest.mark.expensive
def test_unknown_senders_neither_displace_neighbors_nor_grow_the_table(seed):
    air = Air(seed)
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    for n in range(2000):
        sender = Peer(air.random.randrange(3, 2**32), air.random.randrange(1, 2**32))
        if a.neighbors.heard(sender, air.random.randrange(2**32)):
            a.neighbors._on_hello(sender, hello(air.random.randrange(2**32), interval=0xFFFF))
    assert len(table(a)) == MAX_NEIGHBORS
    assert a.two_way() == {2: b.local}
    assert [r["name"] for r in a.recorded("limit_reached")] == ["neighbors"]
    air.run(20.0)
    assert [c for c in changes(a) if c[0] == "down"] == []
    assert a.neighbors.heard(Peer(1000, 1), 1) or air.run(60.0) or a.neighbors.heard(Peer(1000, 1), 1)


def test_announced_interval_is_clamped():
    air = Air()
    (a,) = hosts(air, 1)
    sender = Peer(2, 1)
    for n in range(1, 5):
        air.run(n * 1.0)
        a.neighbors.heard(sender, n)
        a.neighbors._on_hello(sender, hello(n, ((1, 1),), interval=0xFFFF))
    assert changes(a) == [("up", 2, "")]
    air.run(4.0 + 4 * (MAX_MISSED_BEACONS + 1))
    assert changes(a)[-1] == ("down", 2, "silent")


def test_silent_entries_expire():
    air = Air(loss=lambda f, to: 1.0 if air.time > 10 else 0.0)
    a, b = hosts(air, 1, 2)
    air.run(ENTRY_LIFETIME)
    assert set(table(a)) == {2}  # a late replay is still detected
    air.run(ENTRY_LIFETIME + 20.0)
    assert table(a) == {}


def test_stop_ends_beacons_and_upcalls():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    a.neighbors.stop()
    sent = len(a.sent)
    seen = len(a.changes)
    b.running = False
    air.run(30.0)
    assert len(a.sent) == sent
    assert len(a.changes) == seen


# ---- beacons ----------------------------------------------------------------------------------


def test_beacons_are_jittered_and_carry_the_digests():
    air = Air()
    a, b = hosts(air, 1, 2, hello_interval=0.5)
    a.beacon_digests = [(2, 7, 100 + n, bytes(16)) for n in range(40)]
    air.run(100.0)
    times = [t for t, to, messages in a.sent if to is None]
    gaps = [late - early for early, late in zip(times[1:], times[2:])]  # after the greeting
    assert 0.45 <= min(gaps) < 0.46
    assert 0.54 < max(gaps) <= 0.55
    last = [m for _, m in b.hellos][-1]
    assert last.digests == tuple(a.beacon_digests[:16])
    assert last.interval == 500
    assert last.heard == ((2, 1),)
    assert type(a.sent[-1][2][0]) is wire.Beat


def test_the_longest_beacon_fits():
    air = Air()
    high = 2**32 - 1
    (a,) = hosts(air, high)
    a.beacon_digests = [(high - n, high, high, bytes(16)) for n in range(16)]
    for n in range(1, 120):
        sender = Peer(high - n, high)
        a.neighbors.heard(sender, 1)
        a.neighbors._on_hello(sender, hello(high))
    air.run(0.99)  # Air.carry asserts the bound
    a.neighbors._send_beacon()
    beacon = a.sent[-1][2][0]
    assert beacon.heard_count == 119
    assert 50 < len(beacon.heard) <= 64


def test_timeout_grows_with_loss():
    assert [beacons_until_timeout(p, 3) for p in (0.0, 0.02, 0.1, 0.3, 0.5, 1.0)] == [3, 3, 5, 9, 10, 10]
    assert beacons_until_timeout(0.9, 12) == 12
    for p in range(101):
        n = beacons_until_timeout(p / 100, 3)
        assert n == MAX_MISSED_BEACONS or (p / 100) ** n <= 2e-5
    assert [probe_schedule(p) for p in (0.0, 0.01, 0.05, 0.1, 0.3, 0.5, 1.0)] == [
        (1, 2),
        (1, 2),
        (1, 4),
        (2, 4),
        (7, 4),
        (10, 5),
        (10, 5),
    ]
    assert all(probe_schedule(p / 100)[0] <= beacons_until_timeout(p / 100, 3) for p in range(101))


def test_late_beacons_are_not_a_conflict():
    air = Air(5, delay=(0.001, 3.0))
    a, b = hosts(air, 1, 2)
    air.run(300.0)
    assert a.two_way() == {2: b.local}
    assert a.recorded("identity_conflict") == [] == b.recorded("identity_conflict")


def test_neighbor_recovers_from_a_forged_sequence_number():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    b.broadcast(hello(2**32 - 1, ((1, 1),)))
    air.run(30.0)
    assert a.two_way() == {2: b.local}
    assert table(a)[2].sequence == b.neighbors._sequence
    assert [c["epochs"] for c in a.recorded("identity_conflict")] == [[1, 1]]


@pytest.mark.parametrize("min_missed", [1, 3, 12])
def test_the_fast_path_for_repeated_beacons_keeps_loss_and_timeouts_exact(min_missed):
    entry, reference = (Neighbor(Peer(2, 1), 1, 0.0, 1.0) for _ in range(2))
    entry.steady_checksum = 7
    shortcuts = 0
    for sequence in (*range(50), *range(52, 400, 4), *range(400, 1200)):
        reference.count_beacon(sequence, 1.0, min_missed)
        assert not entry.count_if_repeated(sequence % 16, 8, min_missed)
        if entry.count_if_repeated(sequence % 16, 7, min_missed):
            shortcuts += 1
        else:
            entry.count_beacon(sequence, 1.0, min_missed)
        assert (entry.sequence, entry.beacons, entry.loss) == (sequence, reference.beacons, reference.loss)
        assert (int(entry.probe_after), entry.probes) == probe_schedule(entry.loss)
        assert int(entry.timeout) == beacons_until_timeout(entry.loss, min_missed)
    assert shortcuts == 49 + 799
