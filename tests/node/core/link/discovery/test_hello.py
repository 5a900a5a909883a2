"""Delta compression of beacons: losses never leave a receiver with wrong state."""

from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.core.link.discovery.hello import (
    FULL_HELLO_PERIOD,
    REMOVAL_REPEATS,
    SEQUENCE_MODULUS,
    BeaconDecoder,
    BeaconEncoder,
    checksum,
)
from roamcast.node.core.link.discovery.neighbor import BEACON_HISTORY, Neighbor
from roamcast.node.core.link.discovery.neighbors import ENTRY_LIFETIME, MAX_MISSED
from roamcast.node.types import Peer
from tests.node.support.lossy_air import Air, Host
from tests.support.examples import examples

PEERS = st.tuples(st.integers(0, 5), st.integers(1, 2))
STATES = st.builds(
    lambda heard, more, tree_state, digests: wire.Hello(
        0, 500, tuple(heard), len(heard) + more, *tree_state, tuple(digests)
    ),
    st.lists(PEERS, max_size=4, unique_by=lambda peer: peer[0]),
    st.sampled_from((0, 0, 0, 3)),
    st.tuples(st.integers(0, 2), st.integers(0, 2), st.booleans()),
    st.lists(st.tuples(st.integers(0, 3), st.just(7), st.integers(0, 2), st.just(bytes(8))), max_size=2),
)


def hosts(air: Air, *nodes: int, **config) -> list[Host]:
    made = [Host(air, n, **{"hello_interval": 1.0, **config}) for n in nodes]
    for host in made:
        host.neighbors.start()
    return made


def beacons(host: Host) -> list[wire.Message]:
    return [messages[0] for _, to, messages in host.sent if to is None]


def received(decoder: BeaconDecoder, beacon: wire.Message) -> None:
    decoder.reset(beacon) if type(beacon) is wire.Hello else decoder.apply(beacon)


# ---- encoding and decoding ---------------------------------------------------------


@given(
    st.lists(st.tuples(STATES, st.integers(1, 4), st.booleans()), min_size=1, max_size=12),
    st.randoms(use_true_random=False),
)
def test_decoded_state_is_correct_or_absent_and_one_hello_restores_it(states, rng):
    encoder = BeaconEncoder()
    decoder = BeaconDecoder()
    number = 0
    for state, times, lossy in states:
        for _ in range(times):
            number += 1
            beacon = encoder.encode(state._replace(sequence=number))
            if lossy and rng.random() < 0.5:
                continue
            received(decoder, beacon)
            assert decoder.hello is None or decoder.hello[1:] == state[1:]
    encoder.full_requested = True
    received(decoder, encoder.encode(state._replace(sequence=number + 1)))
    assert decoder.hello is not None
    assert decoder.hello[1:] == state[1:]


def test_encoder_chooses_the_shortest_form():
    encoder = BeaconEncoder()
    number = 0

    def encode(**changes) -> wire.Message:
        nonlocal state, number
        number += 1
        state = state._replace(sequence=number, **changes)
        return encoder.encode(state)

    state = wire.Hello(0, 500, ((2, 1), (3, 1)), 2, 1, 0, False, ((2, 7, 4, bytes(8)),))
    assert encode() == state
    assert encode() == wire.Beat(2, checksum(state))
    assert encode(depth=1) == wire.News(3, None, None, (1, 1, False), None, checksum(state))
    assert encode(digests=()) == wire.News(4, None, None, None, (), checksum(state))
    for _ in range(REMOVAL_REPEATS):  # the removed neighbor may miss some
        assert encode(heard=((2, 1),), heard_count=1) == wire.News(
            number % SEQUENCE_MODULUS, None, ((2, 1),), None, None, checksum(state)
        )
    assert type(encode()) is wire.Beat
    assert encode(heard=((2, 1), (4, 1)), heard_count=2) == state  # a new neighbor needs the full state
    assert encode(heard=((2, 5), (4, 1))) == state  # so does a new incarnation
    assert encode(heard_count=3) == encode(heard_count=3)._replace(sequence=number - 1)  # a list that rotates
    assert encode(heard_count=2) == state
    assert [type(encode()) for _ in range(FULL_HELLO_PERIOD)].count(wire.Hello) == 1
    encoder.full_requested = True
    assert encode() == state
    assert type(encode()) is wire.Beat


@given(st.integers(1, 10**6), st.lists(st.integers(1, SEQUENCE_MODULUS), min_size=1, max_size=20))
def test_truncated_sequence_numbers_are_expanded(first, gaps):
    entry = Neighbor(Peer(2, 1), 1, 0.0, 1.0)
    entry.count_beacon(
        entry.expand_sequence(first % SEQUENCE_MODULUS, 0.0), 1.0, 3
    )  # the first beacon received may have a truncated number
    entry.align_sequence(first + SEQUENCE_MODULUS * 5 + 1)
    assert entry._aligned
    assert entry.sequence % SEQUENCE_MODULUS == first % SEQUENCE_MODULUS
    entry.count_beacon(first + SEQUENCE_MODULUS * 5 + 1, 1.0, 3)
    sequence = entry.sequence
    now = 0.0
    for gap in gaps:
        sequence += gap
        now += gap * 0.7
        entry.in_order = True
        assert entry.expand_sequence(sequence % SEQUENCE_MODULUS, now) in (sequence, sequence + SEQUENCE_MODULUS)
        entry.count_beacon(sequence, 1.0, 3)
        entry.beacon_at = now
        entry.in_order = False
        assert entry.expand_sequence(sequence % SEQUENCE_MODULUS, now) is None
        assert entry.expand_sequence((sequence - 3) % SEQUENCE_MODULUS, now) is None


# ---- neighbors -------------------------------------------------------------------------------------


@settings(deadline=None, max_examples=examples(25))
@given(st.integers(0, 10**6), st.floats(0.0, 0.4), st.sampled_from(((0.001, 0.002), (0.001, 0.8))), st.booleans())
def test_lossy_beacons_in_any_order_lead_to_the_right_neighbors(seed, loss, delay, restarts):
    """Neighbor lists and digests change while beacons are lost. Once the loss ends, all nodes have current state."""
    air = Air(seed, loss=lambda f, to: loss if air.time < 60 else 0.0, delay=delay)
    cell = hosts(air, 1, 2, 3, secret="of all")
    for at in range(5, 60, 5):
        air.run(float(at))
        cell[at % 3].beacon_digests = [(node, 7, at, bytes(8)) for node in range(1, at % 4)]
        if restarts and at == 30:
            cell[2].running = False
            (cell[2],) = hosts(air, 3, epoch=5, secret="of all")
    air.run(110.0)
    for host in cell:
        assert host.two_way() == {other.local.node: other.local for other in cell if other is not host}
        for other in cell:
            if other is not host:
                hello = host.neighbors._table[other.local.node].decoder.hello
                assert hello is not None
                assert hello.digests == tuple(other.beacon_digests)
        assert host.recorded("identity_conflict") == []


def test_missed_update_is_requested_in_the_next_beacon():
    air = Air(loss=lambda f, to: 1.0 if (f, to) == (2, 1) and 20.0 < air.time < 22.5 else 0.0)
    a, b = hosts(air, 1, 2, greetings=False)
    air.run(21.0)
    b.beacon_digests = [(1, 7, 1, bytes(8))]
    air.run(26.0)
    assert [m for m in a.sent if m[2][1:]] != []
    assert all(m[2][1:] in ((), (wire.Missed((2,)),)) for m in a.sent)
    assert a.neighbors._table[2].decoder.hello.digests == tuple(b.beacon_digests)
    assert [c[1] for c in a.changes] == ["up"]


def test_one_way_link_is_detected_despite_a_lost_beacon():
    """Node 2 stops hearing node 1 and announces that. Node 1 misses the first announcement."""
    found = []
    for lost in (False, True):
        shorter: list[float] = []

        def loss(sender: int, _to: int) -> float:
            if sender == 1:
                return float(air.time > 50)
            last = beacons(b)[-1]
            if type(last) is wire.News and last.heard == ():
                shorter.append(air.time)
            return float(lost and len(shorter) == 1)

        air = Air(7, loss=loss)
        a, b = hosts(air, 1, 2)
        air.run(80.0)
        (when,) = [t for t, what, _, why in a.changes if why == "one_way"]
        assert len(shorter) == REMOVAL_REPEATS
        found.append(sum(t < when for t in shorter))
    assert found == [2, 3]


def test_undecodable_beacons_make_the_link_one_way():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    b.neighbors.stop()
    for n in range(b.neighbors._sequence + 1, b.neighbors._sequence + 2 + BEACON_HISTORY):
        air.run(air.time + 1.0)
        assert a.two_way() == {2: b.local}
        b.broadcast(wire.Beat(n % SEQUENCE_MODULUS, 1))
    air.run(air.time + 0.5)
    assert [why for *_, why in a.changes] == ["", "one_way"]


# ---- hostile input --------------------------------------------------------------------------------------


def test_deltas_from_unknown_senders_cause_no_extra_datagrams():
    air = Air()
    (a,) = hosts(air, 1)
    for node in range(2, 200):
        for n in range(1, 6):
            assert a.neighbors.heard(Peer(node, 1), n)
            a.neighbors._on_delta(Peer(node, 1), wire.Beat(n, 0))
    assert a.sent == []
    assert a.two_way() == {}
    assert len(a.neighbors._missed) == MAX_MISSED
    air.run(10.0)  # Air.carry asserts the bound of a datagram
    assert 9 <= len(a.sent) <= 11
    air.run(ENTRY_LIFETIME + 20.0)
    assert a.neighbors._table == {}


def test_missed_messages_cause_no_extra_datagrams():
    air = Air()
    a, b = hosts(air, 1, 2)
    air.run(10.0)
    sent = len(a.sent)
    for n in range(500):
        air.at(10.0 + n * 0.02, lambda: b.broadcast(wire.Missed((1,))))
    air.run(20.0)
    assert 9 <= len(a.sent) - sent <= 11
    assert {type(m) for m in beacons(a)[sent + 1 :]} == {wire.Hello}


def test_every_64th_beacon_is_a_full_hello():
    encoder = BeaconEncoder()
    beacons = [encoder.encode(wire.Hello(n, 500, (), 0, 1, 0, False, ())) for n in range(130)]
    assert [beacon.sequence for beacon in beacons if type(beacon) is not wire.Beat] == [0, 64, 128]


def test_a_shortened_list_is_sent_three_times():
    encoder = BeaconEncoder()
    encoder.encode(wire.Hello(0, 500, ((2, 1),), 1, 1, 0, False, ()))
    beacons = [encoder.encode(wire.Hello(n, 500, (), 0, 1, 0, False, ())) for n in range(1, 5)]
    assert [type(beacon) for beacon in beacons] == [wire.News] * 3 + [wire.Beat]


def test_the_interval_is_stated_during_each_backoff_and_in_four_beacons_after_it():
    encoder = BeaconEncoder()
    decoder = BeaconDecoder()
    stated = []
    for sequence, interval in enumerate([500] + ([1000] * 2 + [500] * 5) * 2):
        hello = wire.Hello(sequence, interval, ((2, 6),), 1, 7, 3, True, ())
        beacon = encoder.encode(hello, backs_off=interval > 500)
        received(decoder, beacon)
        assert decoder.hello[1:] == hello[1:]
        stated.append(getattr(beacon, "interval", None))
    assert stated[1:] == [1000, 1000, 500, 500, 500, 500, None] * 2


def test_the_checksum_covers_every_field_but_the_sequence_number():
    hello = wire.Hello(1, 500, ((2, 6),), 1, 7, 3, True, ())
    other = wire.Hello(2, 600, ((2, 5),), 4, 8, 2, False, ((2, 7, 4, bytes(8)),))
    changed = {name: hello._replace(**{name: value}) for name, value in zip(hello._fields, other)}
    assert [name for name in changed if checksum(changed[name]) == checksum(hello)] == ["sequence"]
