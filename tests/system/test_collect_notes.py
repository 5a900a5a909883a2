"""The notes of `collect` name the right node, piece and time."""

from __future__ import annotations

import pytest

from analysis import run as runs
from analysis.findings import findings
from analysis.local import Local
from emulation.collect import collect
from node import schema
from tests.system.test_collect import WALK, a_life, record, write


def notes(tmp_path, **lives) -> str:
    return "\n".join(collect([write(tmp_path / "in", **lives)], tmp_path / "run").notes)


def reporting(node: int, times, kind: str = "HELLO") -> list[dict]:
    fields = dict.fromkeys(schema.records()["traffic"].fields, 1) | {"dropped": [], "received": []}
    fields["sent"] = [{"type": kind, "messages": 1, "bytes": 9, "filters": None}]
    return [*a_life(node, None)[:2], *(record(t, node, "traffic", **fields) for t in times)]


def test_a_shared_id_is_that_which_the_record_names(tmp_path):
    life = a_life(0, None)
    life.insert(2, record(0, 0, "identity_conflict", other=7, epochs=[1, 2]))
    assert "node 7: node 0 found two running nodes with this id" in notes(tmp_path, n0=life)


def test_all_missing_pieces_are_named(tmp_path):
    (write(tmp_path / "in") / "0.jsonl.1").touch()
    life = [record(0, 0, "continued", piece=5, carried=0), *a_life(0, None)]
    assert "0.jsonl.2, 0.jsonl.3, 0.jsonl.4 missing" in notes(tmp_path, n0=life)


def test_a_line_that_is_left_out_makes_no_gap(tmp_path):
    said = notes(tmp_path, n0=reporting(0, [*range(1, 9), 900, *range(9, 30)]))
    assert "out of order" in said and "no records from" not in said


@pytest.mark.parametrize(
    "times, kind, gap", [((1, 2, 3, 50), "HELLO", True), ((20, 40, 41), "HELLO", False), ((1, 2, 50), "FLOOD", False)]
)
def test_a_gap_is_found_in_a_life_with_few_reports(tmp_path, times, kind, gap):
    said = notes(tmp_path, n0=reporting(0, range(1, 60)), n1=reporting(1, times, kind))
    assert ("no records from" in said) == gap and "left out" not in said


def test_captures_count_from_the_very_start_and_the_nodes_version_is_said(tmp_path):
    notes(tmp_path, n0=a_life(0, None, wall=WALK + 0.9, until=3))
    run = runs.read(tmp_path / "run")
    assert run.began == pytest.approx(WALK + 0.9, abs=1e-3)
    assert any(note.startswith("the nodes ran version 1;") for note in findings(Local(), run).notes)


def test_a_life_that_only_an_event_places_is_named_and_has_no_bound(tmp_path):
    assert "only events place it" in notes(tmp_path, n0=a_life(0, None), n1=a_life(1, 0))
    assert [clock["wrong"] for clock in runs.read(tmp_path / "run").manifest["clocks"]] == [0, None]


def with_delivery(t: float, event: str, published: float) -> list[dict]:
    """Node 0, which has that delivery in place of node 1's fortieth event."""
    one = record(t, 0, "delivered", client="a", event=event, hops=1, published=published, recovered=False)
    return sorted([*(r for r in a_life(0, 1) if r.get("event") != "1.100.40"), one], key=lambda r: r["t"])


@pytest.mark.parametrize(("t", "claimed", "forged"), [(20.5, 20.5, 1), (42.5, 3.0, 1), (42.5, 40.0, 0)])
def test_an_event_with_the_id_of_another_is_named_and_does_not_pass_for_it(tmp_path, t, claimed, forged):
    said = notes(tmp_path, n0=with_delivery(t, "1.100.40", claimed), n1=a_life(1, 0))
    assert ("but a different time" in said) == (claimed != 40.0) and "moved" not in said
    numbers = findings(Local(), runs.read(tmp_path / "run")).numbers
    assert numbers["unpublished"] == numbers["expected"] - numbers["delivered"] == forged


@pytest.mark.parametrize(
    ("event", "missing", "doubted"), [("1.100.63", 3, False), ("1.100.4000000000", 1, True), ("1.7.5000", 1, True)]
)
def test_a_forged_number_does_not_make_up_publications(tmp_path, event, missing, doubted):
    notes(tmp_path, n0=with_delivery(63.5, event, 63.0), n1=a_life(1, 0)[:-1])
    found = findings(Local(), runs.read(tmp_path / "run"))
    said = "\n".join(found.notes)
    assert (
        found.numbers["unrecorded"] == missing and f"{missing} are inferred from numbers that only other hosts" in said
    )
    assert (f"and may be forged ({event})" in said) == doubted


@pytest.mark.parametrize("reason", ["authenticated", "unauthenticated", "key", "forged", "version", "copy", "unproven"])
def test_the_analysis_names_nodes_that_could_not_read_each_other(tmp_path, reason):
    life = reporting(0, range(1, 30))
    life[-1]["dropped"] = [{"reason": reason, "datagrams": 7}]
    notes(tmp_path, n0=life)
    said = "\n".join(findings(Local(), runs.read(tmp_path / "run")).notes)
    assert (f"{reason} (7); unless" in said) == (reason not in ("copy", "unproven"))
