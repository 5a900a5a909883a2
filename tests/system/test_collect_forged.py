"""What others can make a node record does not move the clocks of a walk."""

from __future__ import annotations

import pytest

from emulation.collect import collect
from tests.system.test_collect import WALK, a_life, record, write


def with_records(life: list[dict], *more: dict) -> list[dict]:
    return sorted([*life, *more], key=lambda one: one["t"])


def delivery(t: float, event: str, published: float) -> dict:
    return record(t, 0, "delivered", client="a", event=event, hops=1, published=published, recovered=False)


@pytest.mark.parametrize("first", [1, 1000], ids=["true ids", "made-up ids"])
@pytest.mark.parametrize("ahead", [5.0, 500.0, 1e7])
def test_forged_events_that_outnumber_the_true_ones_move_no_clock(tmp_path, first, ahead):
    forged = [delivery(30.5, f"1.100.{first + k % 60}", 30.5 + ahead + k / 1000) for k in range(200)]
    sound = collect([write(tmp_path / "sound", n0=a_life(0, 1), n1=a_life(1, 0))], tmp_path / "a")
    found = collect([write(tmp_path / "bad", n0=with_records(a_life(0, 1), *forged), n1=a_life(1, 0))], tmp_path / "b")
    assert found.clocks == sound.clocks and not found.moved


@pytest.mark.parametrize(
    "replayed",
    [delivery(30.5, "2.7.30", 30.0), record(30.5, 0, "datagram_heard", other=2, epoch=7, counter=32)],
    ids=["event", "datagram"],
)
def test_a_recording_of_another_walk_does_not_join_the_two(tmp_path, replayed):
    """Nodes 0 and 1 walk today, and 1 and 2 did yesterday."""
    one, two = (a_life(node, 3 - node, epoch=7, wall=WALK - 86400, until=50) for node in (1, 2))
    two = with_records(two, record(30, 2, "datagram_sent", counter=32))
    cards = write(tmp_path / "in", n0=with_records(a_life(0, 1), replayed), n1=one + a_life(1, 0), n2=two)
    found = collect([cards], tmp_path / "run")
    assert set(found.clocks) == {(0, 100), (1, 100)} and set(found.lives_left_out) == {(1, 7), (2, 7)}


def test_forged_datagrams_that_outnumber_the_true_samples_move_no_clock_and_widen_its_bound(tmp_path):
    sent = [record(30 + k / 10, 1, "datagram_sent", counter=32 * k) for k in range(1, 200)]
    early = [record(10 + k / 10, 0, "datagram_heard", other=1, epoch=100, counter=32 * k) for k in range(1, 200)]
    cards = write(tmp_path / "in", n0=with_records(a_life(0, 1), *early), n1=with_records(a_life(1, 0), *sent))
    found = collect([cards], tmp_path / "run")
    assert found.clocks[1, 100].offset(30) == pytest.approx(found.clocks[0, 100].offset(30), abs=0.01)
    assert found.clocks[1, 100].wrong > 20 and any("nothing proves which are true" in note for note in found.notes)
