"""The repairs that a report marks and draws, and the limits on them."""

from __future__ import annotations

import json

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import sequence_diagrams
from roamcast.analysis.report.event_traces import TICK
from roamcast.node.schema import messages
from tests.analysis.support.simulated import link_break


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    """Host 4 changes its parent three times."""
    faults = [{"at": 0, "action": "cut", "link": [3, 4]}]
    for at, old, new in ((8, 2, 3), (12, 3, 2), (16, 2, 3)):
        faults += [{"at": at - 3, "action": "restore", "link": [new, 4]}, {"at": at, "action": "cut", "link": [old, 4]}]
    run = {"duration": 19, "warm_up": 7, "deadline": 1}
    return analyse_run(link_break(tmp_path_factory.mktemp("repairs"), run=run, faults=faults))


@pytest.mark.parametrize(
    ("limits", "marked", "drawn"),
    [({}, 3, 3), ({"MAX_MARKS": 2, "MAX_DIAGRAMS": 1}, 2, 1), ({"MAX_BYTES": 100}, 3, 0)],
)
def test_a_note_says_how_many_repairs_are_left_out(result, monkeypatch, limits, marked, drawn):
    for name, value in limits.items():
        monkeypatch.setattr(sequence_diagrams, name, value)
    data, notes = sequence_diagrams.sequence_diagrams(result)
    repairs = data["replacements"]["repair"]
    assert (repairs["count"], len(repairs["marks"])) == (3, marked)
    assert sum("diagram" in mark for mark in repairs["marks"]) == drawn
    expected = [f"of 3 repairs, {marked} are marked and {drawn} have a diagram"] if limits else []
    assert [note.partition(";")[0] for note in notes] == expected


def test_a_long_diagram_is_cut_off(result, monkeypatch):
    monkeypatch.setattr(sequence_diagrams, "MAX_STEPS", 4)
    diagram = sequence_diagrams.sequence_diagrams(result)[0]["replacements"]["repair"]["marks"][0]["diagram"]
    assert len(diagram["steps"]) == 4
    assert diagram["omitted"] > 10


def test_the_diagrams_share_the_limit_on_their_size(result, monkeypatch):
    def sizes() -> list[int]:
        marks = sequence_diagrams.sequence_diagrams(result)[0]["replacements"]["repair"]["marks"]
        return [len(json.dumps(mark["diagram"], separators=(",", ":"))) for mark in marks if "diagram" in mark]

    total = sum(sizes())
    for limit, drawn in ((total, 3), (total - 1, 2)):
        monkeypatch.setattr(sequence_diagrams, "MAX_BYTES", limit)
        assert len(sizes()) == drawn


def test_a_step_has_its_time_since_the_break_its_label_and_its_hosts(result):
    data, _ = sequence_diagrams.sequence_diagrams(result)
    mark = data["replacements"]["repair"]["marks"][0]
    assert (mark["t"], mark["old"], mark["new"]) == (round(8 / TICK), (4, 2), (4, 3))
    diagram = mark["diagram"]
    assert (diagram["omitted"], diagram.get("caption")) == (0, None)
    steps = [(data["labels"][label], *hosts) for _, label, *hosts in diagram["steps"]]
    assert (diagram["steps"][0][0], steps[0]) == (0, ("loses radio contact with 2", 4))
    assert ("JOIN", 4, [3]) in steps
    assert ("LEAVE", 4, [], (2,)) in steps


def test_a_diagram_starts_with_the_hosts_at_the_new_and_the_old_link(result):
    marks = sequence_diagrams.sequence_diagrams(result)[0]["replacements"]["repair"]["marks"]
    principals = [mark["diagram"]["hosts"][: mark["diagram"]["principals"]] for mark in marks]
    assert principals == [[4, 3, 2], [4, 2, 3], [4, 3, 2]]


def test_every_message_type_in_a_diagram_has_its_meaning(result):
    data, _ = sequence_diagrams.sequence_diagrams(result)
    assert data["meanings"].keys() == {label.split()[0] for label in data["labels"] if label[0].isupper()}
    assert data["meanings"]["RREP"] == messages()["RREP"].doc
