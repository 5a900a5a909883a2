"""The disruptions that a report marks and draws, and the limits on them."""

import json

import pytest

from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import sequence_diagrams
from roamcast.analysis.report.event_traces import TICK
from roamcast.analysis.sequences.diagram import Arrow, Diagram, Principals
from roamcast.analysis.sequences.notes import Note
from roamcast.node.schema import messages
from tests.analysis.support.histories import make_history, rows, sent
from tests.analysis.support.simulated import link_break, split_and_merge


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    """Host 4 changes its parent three times."""
    faults = [{"at": 0, "action": "cut", "link": [3, 4]}]
    for at, old, new in ((8, 2, 3), (12, 3, 2), (16, 2, 3)):
        faults += [{"at": at - 3, "action": "restore", "link": [new, 4]}, {"at": at, "action": "cut", "link": [old, 4]}]
    run = {"duration": 19, "warm_up": 7, "deadline": 1}
    return analyse_run(link_break(tmp_path_factory.mktemp("repairs"), run=run, faults=faults))


def repairs(result) -> list[dict]:
    """Return the marks of the three repairs, in order of time."""
    marks = sequence_diagrams.sequence_diagrams(result)[0]["disruptions"]
    return sorted((mark for mark in marks if mark["kind"] == "link"), key=lambda mark: mark["t"])


@pytest.mark.parametrize(
    ("limits", "marked", "drawn"), [({}, 4, 4), ({"MAX_MARKS": 2}, 2, 2), ({"MAX_BYTES": 100}, 4, 0)]
)
def test_the_costliest_are_kept_and_a_note_says_how_many(result, monkeypatch, limits, marked, drawn):
    for name, value in limits.items():
        monkeypatch.setattr(sequence_diagrams, name, value)
    data, notes = sequence_diagrams.sequence_diagrams(result)
    costs = result.disruptions.set_index("id")["avoidable_delay"]
    assert data["disruptionCount"] == 4
    assert [costs[mark["id"]] for mark in data["disruptions"]] == sorted(costs, reverse=True)[:marked]
    assert sum("diagram" in mark for mark in data["disruptions"]) == drawn
    expected = f"of 4 disruptions, the {marked} costliest are marked, and {drawn} have a diagram"
    assert notes == ([expected] if limits else [])


@pytest.mark.extended
def test_a_long_diagram_keeps_its_notes_and_the_messages_around_the_join(tmp_path, monkeypatch):
    merged = analyse_run(split_and_merge(tmp_path))

    def labels() -> tuple[list[str], int]:
        data, _ = sequence_diagrams.sequence_diagrams(merged)
        diagram = data["disruptions"][0]["diagram"]
        return [data["labels"][label] for _, label, *_ in diagram["steps"]], diagram["omitted"]

    complete, _ = labels()
    notes = [label for label in complete if label[0].islower()]
    monkeypatch.setattr(sequence_diagrams, "MAX_STEPS", len(notes) + 8)
    abridged, omitted = labels()
    assert omitted == len(complete) - len(abridged) > 0
    assert [label for label in abridged if label[0].islower()] == notes
    assert "GRANT" in abridged


def test_the_diagrams_share_the_limit_on_their_size(result, monkeypatch):
    def sizes() -> list[int]:
        marks = sequence_diagrams.sequence_diagrams(result)[0]["disruptions"]
        return [len(json.dumps(mark["diagram"], separators=(",", ":"))) for mark in marks if "diagram" in mark]

    total = sum(sizes())
    for limit, drawn in ((total, 4), (total - 1, 3)):
        monkeypatch.setattr(sequence_diagrams, "MAX_BYTES", limit)
        assert len(sizes()) == drawn


def test_a_step_has_its_time_since_the_break_its_label_and_its_hosts(result):
    labels = sequence_diagrams.sequence_diagrams(result)[0]["labels"]
    diagram = repairs(result)[0]["diagram"]
    assert (diagram["omitted"], diagram.get("caption")) == (0, None)
    steps = [(labels[label], *hosts) for _, label, *hosts in diagram["steps"]]
    assert (diagram["steps"][0][0], steps[0]) == (0, ("loses radio contact with 2", 4))
    assert ("JOIN", 4, [3]) in steps
    assert ("LEAVE", 4, [], (2,)) in steps


@pytest.mark.extended
def test_a_mark_has_its_links_only_for_their_time(result):
    first, second, _ = repairs(result)
    assert first["t"] == round(8 / TICK)
    assert (first["cutOff"], first["links"]) == ([(4, first["end"])], [(2, 4, first["end"])])
    [(i, j, up, down)] = first["newLinks"]
    assert (i, j, up) == (3, 4, first["end"])
    assert second["t"] <= down < second["end"]


@pytest.mark.extended
def test_a_diagram_starts_with_the_hosts_at_the_new_and_the_old_link(result):
    principals = [mark["diagram"]["hosts"][: mark["diagram"]["principals"]] for mark in repairs(result)]
    assert principals == [[4, 3, 2], [4, 2, 3], [4, 3, 2]]


def test_every_message_type_in_a_diagram_has_its_meaning(result):
    data, _ = sequence_diagrams.sequence_diagrams(result)
    assert data["meanings"].keys() == {label.split()[0] for label in data["labels"] if label[0].isupper()}
    assert data["meanings"]["RREP"] == messages()["RREP"].doc


@pytest.mark.extended
def test_the_map_marks_a_host_only_while_it_is_cut_off(tmp_path):
    faults = [
        {"at": 0, "action": "cut", "link": [3, 4]},
        {"at": 5, "action": "restore", "link": [3, 4]},
        {"at": 8, "action": "crash", "host": 2},
    ]
    result = analyse_run(link_break(tmp_path, faults=faults))
    start, crash = result.disruptions.to_dict("records")
    marks = {mark["kind"]: mark for mark in sequence_diagrams.sequence_diagrams(result)[0]["disruptions"]}
    assert marks["host"]["cutOff"] == [(2, round(13 / TICK)), (4, round(crash["bypassed"] / TICK))]
    assert marks["startup"]["cutOff"] == [(start["new_host"], marks["startup"]["end"])]


def test_a_clients_new_link_stands_until_it_detaches_or_loses_contact(tmp_path):
    history = make_history(
        tmp_path,
        contacts=rows("i j down", (2, 5, 3.0), (2, 4, 10.0), (2, 5, 20.0)),
        device_detached=rows("t node", (8.5, 5), (14.0, 5)),
    )
    hosts = {"host": 5, "peer": 0, "cut_off": [5], "new_host": 5, "new_peer": 2, "links": [], "new_links": []}
    row = dict.fromkeys(arrow_schema("disruptions").names) | hosts | {"kind": "client", "outcome": "handoff"}
    row |= {"cause": "radio", "broke": 8.0, "seconds": 1.0, "lost_pairs": 3}
    for joined, until in ((9.0, 14), (15.0, 20), (21.0, 60)):
        mark = sequence_diagrams._encode_mark(history, row | {"joined": joined})
        assert mark["newLinks"] == [(2, 5, round(joined / TICK), round(until / TICK))]
    assert (mark["links"], mark["end"], mark["lost"]) == ([(5, 0, 90_000)], 90_000, 3)


def test_an_abridged_diagram_prefers_control_messages_near_the_break_or_the_join(monkeypatch):
    monkeypatch.setattr(sequence_diagrams, "MAX_STEPS", 3)
    times = {"PROBE": 8.5, "RREQ": 12.0, "SUB": 20.0, "GRANT": 20.25}
    steps = [*(Arrow([sent(t, 4, 3, name)]) for name, t in times.items()), Note(30.0, 1, "goes down")]
    labels = {}
    diagram = Diagram(
        {"joined": 20.0, "links": ["2-4.00000001"]}, 8.0, Principals(4, 2, None), [1, 2, 3, 4], steps, None
    )
    encoded = sequence_diagrams._encode_diagram(diagram, labels)
    assert list(labels) == ["PROBE", "GRANT", "goes down"]
    assert encoded["steps"] == [[5_000, 0, 4, [3]], [122_500, 1, 4, [3]], [220_000, 2, 1]]
    assert (encoded["hosts"], encoded["principals"], encoded["omitted"]) == ([4, 2, 3, 1], 2, 2)
    assert "no complete captures" in encoded["caption"]
