"""Forged records move no clocks, and conflicting event ids are reported."""

import pytest

from roamcast.analysis.io import run as runs
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.extensions.deployment.collect import collect
from tests.support.inputs.field_logs import WALK, delivery, node_records, notes, record, with_records, write


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("first", [1, 1000], ids=["true ids", "made-up ids"])
@pytest.mark.parametrize("ahead", [5.0, 500.0, 1e7])
def test_forged_events_that_outnumber_the_true_ones_move_no_clock(tmp_path, first, ahead):
    forged = [delivery(30.5, f"1.100.{first + k % 60}", 30.5 + ahead + k / 1000) for k in range(200)]
    sound = collect([write(tmp_path / "sound", n0=node_records(0, 1), n1=node_records(1, 0))], tmp_path / "a")
    result = collect(
        [write(tmp_path / "bad", n0=with_records(node_records(0, 1), *forged), n1=node_records(1, 0))], tmp_path / "b"
    )
    assert result.clocks == sound.clocks


@pytest.mark.parametrize(
    "replayed",
    [delivery(30.5, "2.7.30", 30.0), record(30.5, 0, "datagram_heard", peer=2, epoch=7, counter=32)],
    ids=["event", "datagram"],
)
def test_a_recording_of_another_walk_does_not_join_the_two(tmp_path, replayed):
    """Nodes 0 and 1 walk today, and 1 and 2 did yesterday."""
    one, two = (node_records(node, 3 - node, epoch=7, wall=WALK - 86400, until=50) for node in (1, 2))
    two = with_records(two, record(30, 2, "datagram_sent", counter=32))
    cards = write(tmp_path / "in", n0=with_records(node_records(0, 1), replayed), n1=one + node_records(1, 0), n2=two)
    result = collect([cards], tmp_path / "run")
    assert set(result.clocks) == {(0, 100), (1, 100)}
    assert set(result.excluded) == {(1, 7), (2, 7)}


def test_forged_datagrams_that_outnumber_the_true_samples_move_no_clock_and_widen_its_bound(tmp_path):
    sent = [record(30 + k / 10, 1, "datagram_sent", counter=32 * k) for k in range(1, 200)]
    early = [record(10 + k / 10, 0, "datagram_heard", peer=1, epoch=100, counter=32 * k) for k in range(1, 200)]
    cards = write(
        tmp_path / "in", n0=with_records(node_records(0, 1), *early), n1=with_records(node_records(1, 0), *sent)
    )
    result = collect([cards], tmp_path / "run")
    assert result.clocks[1, 100].offset(30) == pytest.approx(result.clocks[0, 100].offset(30), abs=0.01)
    assert result.clocks[1, 100].error > 20
    assert any("contradictory timestamps" in note for note in result.notes)


def with_delivery(t: float, event: str, published: float) -> list[dict]:
    """Node 0, which has that delivery in place of node 1's fortieth event."""
    one = record(t, 0, "delivered", client="a", event=event, hops=1, published=published, recovered=False)
    return sorted([*(r for r in node_records(0, 1) if r.get("event") != "1.100.40"), one], key=lambda r: r["t"])


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize(("t", "claimed"), [(20.5, 20.5), (42.5, 3.0), (42.5, 1e300), (42.5, 40.0)])
def test_a_delivery_with_a_reused_id_gets_a_warning(tmp_path, t, claimed):
    output = notes(tmp_path, n0=with_delivery(t, "1.100.40", claimed), n1=node_records(1, 0))
    analysis = "\n".join(analyse_run(runs.read(tmp_path / "run")).notes)
    for text in (output, analysis):
        assert ("conflicting event ids (1.100.40)" in text) == (claimed != 40.0)


@pytest.mark.extended
@pytest.mark.parametrize(("event", "missing"), [("1.100.63", 3), ("1.100.4000000000", 1), ("1.7.5000", 1)])
def test_a_forged_number_does_not_make_up_publications(tmp_path, event, missing):
    notes(tmp_path, n0=with_delivery(63.5, event, 63.0), n1=node_records(1, 0)[:-1])
    result = analyse_run(runs.read(tmp_path / "run"))
    output = "\n".join(result.notes)
    assert result.numbers["unrecorded"] == missing
    assert f"{missing} publications are not on record" in output
