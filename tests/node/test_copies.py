"""With a key, a stranger who diverts unicasts cuts no link, and one who replays recordings fills no journal."""

from __future__ import annotations

import json
import random
from itertools import product

import pytest

from roamcast.node import challenge, copies, wire
from roamcast.node.ids import Peer
from roamcast.node.journal import replay
from roamcast.node.lines import binary_out
from tests.node.roaming_world import DEVICE, broker_of, published
from tests.node.test_group_key import HOSTS, KEYS, OLD, Walk, recordings

EVERY = set(product(HOSTS, HOSTS))


class Diverted(Walk):
    """The unicasts of the pairs in `diverted`, (sender, addressee), reach only a stranger. He passes on those that
    `forwards`."""

    def __init__(self, diverted=frozenset(), **more) -> None:
        self.diverted, self.forwards = diverted, lambda datagram: False
        super().__init__(**more)

    def _make(self, host, life, config, env, decode):
        unicast = env.unicast
        env.unicast = lambda to, one: ((host, to) not in self.diverted or self.forwards(one)) and unicast(to, one)
        return super()._make(host, life, config, env, decode)

    def copies(self, since: int = 0) -> list[tuple[int, bytes]]:
        return [one for one in self.tape[since:] if wire.flags_of(one[1]) & wire.COPY]

    def unharmed_by(self, count: int, pause: float) -> bool:
        """Whether so many events reach both subscribers, and nothing breaks meanwhile."""
        began, events = self.clock.now(), published(self, count, pause)
        self.run(3.0)
        broken = {"link_lost", "neighbor_down", "moved_out"} & set(self.news(began))
        return self.got(0)[-count:] == self.got(DEVICE)[-count:] == events and not broken


# ---- diverted unicasts -----------------------------------------------------------------------------
@pytest.mark.parametrize(
    "pairs", [{(2, 1)}, {(1, 2)}, {(1, 2), (2, 1)}, {(0, DEVICE)}, {(DEVICE, 0)}, EVERY], ids=lambda p: str(p)[:16]
)
def test_events_cross_a_diverted_link_and_its_receiving_end_records_it(pairs):
    world = Diverted()
    world.diverted, before = pairs, world.drops()
    assert world.unharmed_by(80, 0.5)  # longer than a proof lasts
    recorded = {(fields["neighbor"], host) for _, host, _, fields in world.kinds("unicasts_missing")}
    assert recorded == {(a, b) for a, b in pairs if {a, b} in ({0, 1}, {1, 2}, {2, 3}, {0, DEVICE})}
    assert set(world.drops() - before) == {"copy"}


def test_rare_events_cross_diverted_links():
    world = Diverted()
    world.diverted = EVERY
    assert world.unharmed_by(6, 3 * copies.LASTS)


def test_only_the_first_event_waits_and_the_copies_end_with_the_attack():
    world = Diverted()
    mark = len(world.tape)
    assert world.unharmed_by(10, 0.1) and not world.copies(mark)
    world.diverted = {(1, 2), (2, 1)}
    assert world.unharmed_by(100, 0.1)
    assert max(at - world.published[event][0] for at, event in world.delivered[0][-90:]) < 0.05
    published(world, 10)
    world.diverted = set()
    published(world, round(2 * copies.LASTS / 0.1) + 2)
    mark = len(world.tape)
    assert world.unharmed_by(10, 0.1) and not world.copies(mark)


def test_a_single_repetition_starts_no_lasting_copies():
    world = Diverted()
    station = world.sim.brokers[1].station
    station.repeating(2)
    station.repeating(2)  # a second message in the same datagram
    station.unicast(2, wire.Reset(1))
    world.run(2 * copies.BRIEFLY)
    mark = len(world.tape)
    assert world.unharmed_by(10, 0.1) and not world.copies(mark)


@pytest.mark.parametrize("left", [False, True])
def test_repetitions_start_copies_unasked_unless_the_neighbor_has_left(left):
    world = Diverted()
    station = world.sim.brokers[1].station
    if left:
        world.cut((1, 2))
    for _ in range(2):
        station.repeating(2)
        station.unicast(2, wire.Relay(1, wire.Routed((1, 2), wire.Resync(0))))
        world.run(0.05)
    mark = len(world.tape)
    station.unicast(2, wire.Reset(1))
    assert len(world.copies(mark)) == (not left)


def test_strangers_to_each_other_form_a_tree_and_a_device_roams_while_everything_is_diverted():
    world = Diverted(EVERY)
    world.run(3.0)
    assert world.unharmed_by(5, 0.1)
    world.hear(DEVICE, [2])
    events = published(world, 30, 0.5)
    assert broker_of(world) == 2 and world.got(DEVICE)[5:] == events


@pytest.mark.parametrize("what", ["half", "all but data", "all but acknowledgements", "only what asks for copies"])
def test_forwarding_some_unicasts_does_not_help_the_stranger(what):
    def lacks(kind):
        return lambda datagram: kind not in map(type, wire.decode(datagram, True).messages)

    world, chance = Diverted(), random.Random(1)
    world.diverted = EVERY
    world.forwards = {
        "half": lambda datagram: chance.random() < 0.5,
        "all but data": lacks(wire.Data),
        "all but acknowledgements": lacks(wire.Ack),
        "only what asks for copies": lambda datagram: wire.flags_of(datagram) & wire.ASKING,
    }[what]
    assert world.unharmed_by(100, 0.2)


def test_a_stranger_who_forwards_only_what_has_a_copy_does_not_throttle_the_link():
    """No unicast is then ever missed, so the receiver asks for no copies."""
    world, copied = Diverted(), []
    own = world.sim.brokers[2].station._copies
    take = own.take
    own.take = lambda to: (copied.append(take(to)), copied[-1])[1]
    world.diverted = {(2, 1)}
    world.forwards = lambda one: copied[-1][0] or wire.Data not in map(type, wire.decode(one, True).messages)
    events = []
    for _ in range(80):
        events.append(world.publish(3, kind="a", text="x" * 600))
        world.run(0.1)
    world.run(1.0)
    assert world.got(0) == events and not world.kinds("unicasts_missing")
    assert max(at - world.published[event][0] for at, event in world.delivered[0]) < 1.0


def test_recordings_that_use_up_the_challenges_keep_no_diverted_newcomer_out():
    world = Diverted()
    world.restart(3)
    world.cut((2, 3))
    world.diverted = EVERY
    recordings(world, [2, 3], wire.Reset(1), 200)
    world.run(1.0)
    world.restore((2, 3))
    world.run(6.0)
    assert world.kinds("refused") and world.unharmed_by(3, 0.1)


def test_a_copy_is_good_once_and_for_its_addressee_only():
    world = Diverted()
    world.diverted = EVERY
    assert world.unharmed_by(10, 0.1)
    world.diverted = set()
    world.run(3 * copies.LASTS)
    tape, mark, began = world.copies(), len(world.tape), world.clock.now()
    assert tape and world.play(tape) == world.play(tape, came_from=b"attacker") == 0
    assert not world.news(began) and world.delivers() and not world.copies(mark)


@pytest.mark.parametrize("mark", [wire.COPY, wire.ASKING])
def test_a_stranger_cannot_set_the_flags(mark):
    world = Diverted()
    world.diverted = EVERY
    world.sim.brokers[1].station.unicast(0, wire.Reset(1))
    sender, datagram = world.tape[-1]
    assert world.play([(sender, datagram[:3] + bytes([datagram[3] | mark]) + datagram[4:])], to=[0]) == 0
    assert world.play([(sender, datagram)], to=[0]) == 1


@pytest.mark.parametrize(
    ("message", "answer"), [(wire.Challenge(bytes(8)), wire.Reply), (wire.Reset(1), wire.Challenge)], ids=str
)
def test_copies_to_unproven_senders_count_against_the_rates(message, answer):
    world = Diverted()
    mark, seal = len(world.tape), wire.Seal(OLD, b"x", 0, wire.ASKING)
    for counter in range(1, 1001):
        datagram = wire.encode(Peer(100 + counter % 20, 1), counter, [message], seal)
        world.sim.brokers[0].datagram_received(datagram, None, b"x")
        world.run(0.004)
    at_once, a_second = challenge.RATES[False]
    assert world.copies(mark) and len(world.sent(0, answer, mark, unicast=True)) <= at_once + 4 * a_second + 1


# ---- recordings and the journal ----------------------------------------------------------------------
def replays_exactly(world: Walk, host: int, tmp_path) -> bool:
    world.drops()
    (path := tmp_path / "journal").write_text(world.journals[host].getvalue())
    own = [(t, kind, fields) for t, at, kind, fields in world.records if at == host]
    made = [{"t": round(t, 6), "node": host, "kind": kind, **fields} for t, kind, fields in own]
    return json.dumps(list(replay(path, keys=KEYS))) == json.dumps(made)


@pytest.mark.parametrize("of", ["a neighbor", "the node itself", "a past life", "a node that has left"])
def test_a_replayed_datagram_is_journaled_less_than_once_a_second(of, tmp_path):
    world = Walk(journaled=[2])
    sender = 2 if of == "the node itself" else 3
    beacons = (one for one in world.tape if one[0] == sender and not one[1][3] & wire.ADDRESSED)
    tape = [next(beacons), next(one for one in world.tape if one[0] == 3 and one[1][3] & wire.ADDRESSED)]
    if of == "a past life":
        world.restart(3)
    elif of == "a node that has left":
        world.crash(3)
    world.run(12.0)
    mark = world.journals[2].tell()
    assert world.play(tape * 500, to=[2], pause=0.02) == 0
    lines = world.journals[2].getvalue()[mark:]
    assert sum(lines.count(binary_out(datagram)) for _, datagram in tape) < 20
    assert replays_exactly(world, 2, tmp_path)


def test_recordings_of_many_senders_are_journaled_only_as_fast_as_they_are_challenged(tmp_path):
    world = Walk(journaled=[2])
    recordings(world, [2], wire.Reset(1), 400)
    mark = world.journals[2].tell()
    world.run(5.0)
    at_once, a_second = challenge.RATES[False]
    honest = 40  # beacons and replies of two neighbors
    assert world.journals[2].getvalue()[mark:].count('"datagram"') <= at_once + 5 * (a_second + 1) + honest
    assert world.kinds("refused") and replays_exactly(world, 2, tmp_path)


def test_the_journal_of_a_diverted_node_replays_exactly(tmp_path):
    world = Diverted(EVERY, journaled=[1])
    world.run(3.0)
    assert world.unharmed_by(20, 0.1) and world.kinds("unicasts_missing") and replays_exactly(world, 1, tmp_path)
