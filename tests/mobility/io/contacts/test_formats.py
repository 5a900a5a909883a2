"""Contact traces: real files against their expected values, and the quirks of each format."""

import json
import random
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import CONTACT, Movement, TraceError, Trajectory
from roamcast.mobility.io.contacts.common import named_contacts
from tests.support.inputs.traces import TRACES

ONE = "contacts/one_s_connectivity.txt"
DTNSIM2 = "contacts/one_s_dtnsim2.txt"


def read(folder: Path, text: str, format: str | None = None, **options) -> Movement:
    (folder / "x.dat").write_text(text)
    return mobility.read(folder / "x.dat", format, **options)


@pytest.mark.parametrize("path", [ONE, DTNSIM2, "reference/rwp50_ped.one_contacts_100m.txt"])
def test_real_files_match_their_expected_values(path):
    facts = json.loads((TRACES / "expected.json").read_text())[path]
    trace = mobility.read(TRACES / path)
    links = trace.links
    assert [*trace.names[:2], "...", trace.names[-1]] == facts["node_ids"]
    assert not trace.warnings
    assert (links.up[0], trace.duration, len(links)) == (facts["t_first"], facts["t_last"], facts["merged_contacts"])
    assert len(set(zip(links.i, links.j))) == facts["pairs_that_ever_meet"]
    assert (links.down - links.up).sum() == facts["total_contact_seconds"]
    assert f"last to the end ({facts['open_at_end']})" in trace.summary()


def test_the_haggle_file_has_the_closed_contacts_of_its_source():
    one, haggle = (mobility.read(TRACES / path).links.tolist() for path in (ONE, "derived/haggle_style.dat"))
    assert set(haggle) <= set(one)
    assert [down for *_, down in set(one) - set(haggle)] == [1768, 1768]


def test_a_link_dump_matches_its_movement_and_is_written_in_bonnmotion_style(tmp_path):
    path = TRACES / "reference/rwp3d_15.linkdump_100.txt"
    dump = mobility.read(path)
    expected = mobility.read(TRACES / "bonnmotion/rwp3d_15.movements.gz").contacts(100)
    assert np.array(dump.links.tolist()) == pytest.approx(np.array(expected.tolist()), abs=1e-9)
    mobility.write(dump, tmp_path / "x.linkdump")
    assert (tmp_path / "x.linkdump").read_text() == path.read_text()


@pytest.mark.parametrize(
    ("text", "options", "spans", "summary"),
    [
        ("1 CONN 3 7 up\n2\tCONN\t7\t3\tup\n3 CONN 3 7 down\n4 CONN 7 3 DOWN\n", {}, [(1, 4)], ""),
        ("1 CONN 3 7 down\n2 CONN 3 7 up\n4 CONN 3 7 down\n", {}, [(2, 4)], "down events skipped (1)"),
        ("0 C M1 3 7 100\n1 CONN 3 7 up\n1 CONN 3 7 down\n", {}, [(1, 1)], "zero length"),
        ("# roamcast duration 9\n1 CONN 3 7 up wlan\n", {}, [(1, 9)], "interface names"),
        ("@4 3 <-> 7 down\n@1 3 <-> 7 up\n", {}, [(1, 4)], "events sorted"),
        ("a,b,start,end\n7,3,1,9\n3,7,2,3\n3,7,5,6\n", {}, [(1, 9)], ""),
        ("a b up down\n3 7 1 2\n3 3 1 2\n", {"time_unit": "min"}, [(60, 120)], "self-contacts"),
        ("id1 id2 s e n gap\r\n3 7 1 1 1 0\r\n3 7 5 6 2 4\r\n", {"step": 2}, [(1, 3), (5, 6)], ""),
        ("9020 3 7 5A 5B\n9040 7 3 5B 5A\n9080 3 7 5A 5B\n", {"time_zero": "first"}, [(0, 40), (60, 80)], "20 s"),
        ("BonnMotion 3.0.2\n3 7 1.5E-4-2.5E-4 3.0-4.0\nLinkDump done.\n", {}, [(1.5e-4, 2.5e-4), (3, 4)], ""),
    ],
)
def test_variants_are_recognized_read_and_summarized(tmp_path, text, options, spans, summary):
    trace = read(tmp_path, text, **options)
    assert named_contacts(trace) == [("3", "7", *span) for span in spans]
    assert summary in trace.summary()
    for format in ("bonnmotion", "ns2"):
        with pytest.raises(TraceError, match="looks like .*; give format"):
            read(tmp_path, text, format)


@pytest.mark.parametrize(
    ("format", "text", "problem"),
    [
        ("conn", "1 CONN 3 7 up\n2 CONN 3 7 dow\n", "another kind of line"),
        ("dtnsim2", "@1 a <-> b up\n@2 a -> b down\n", "another kind of line"),
        ("contacts", "3 7 1 2\n3 7 50 4\n", "from 50 s to 4 s"),
        ("contacts", "3 7 1 2\n1.5 2.5 3 7\n", 'host "1.5"'),
        ("contacts", "3 7 1 2\n3 7 1 2s\n", '"2s"'),
        ("contacts", "# roamcast host a\n# roamcast host a\n", "repeated"),
        ("contacts", "\n# roamcast host a present 5 1\n", "decreasing"),
        ("linkdump", "0 1 1.0-2.0\n0 2 1.0-\n", "another kind of line"),
    ],
)
def test_bad_lines_are_refused(tmp_path, format, text, problem):
    with pytest.raises(TraceError, match=f"x.dat:2: .*{problem}"):
        read(tmp_path, text, format)


def test_hosts_without_contacts_are_kept_or_reported_as_lost(tmp_path):
    trajectories = [Trajectory([0], [[0, 0]], presence) for presence in (None, [], [15, 41, 99, np.inf])]
    movement = Movement(["0", "1", "2"], trajectories, 90)
    for name in ("x.contacts", "x.conn"):
        mobility.write(movement, tmp_path / name, radius=1)
        back = mobility.read(tmp_path / name)
        assert [trajectory.presence.tolist() for trajectory in back.trajectories] == [
            trajectory.presence.tolist() for trajectory in trajectories
        ]
    assert back.met(1, 0).tolist() == back.present(20).tolist() == [True, False, True]
    with pytest.raises(ValueError, match="no positions"):
        back.positions(0)
    assert {loss.kind for loss in mobility.write(back, tmp_path / "x.linkdump")} == {"hosts", "absences", "duration"}
    assert named_contacts(mobility.read(tmp_path / "x.linkdump")) == [("0", "2", 15, 41)]


def test_merged_contacts_cover_the_same_instants_once():
    draw = random.Random(1)
    given = [(*draw.sample(range(4), 2), up, up + draw.randrange(9)) for up in draw.choices(range(90), k=90)]
    trace = Movement.of_contacts("abcd", np.array(given, dtype=CONTACT), 100)
    for t in np.arange(0, 100, 0.5):
        expected = {(min(i, j), max(i, j)) for i, j, up, down in given if up <= t <= down}
        assert [row[:2] for row in trace.contacts(1, t, t).tolist()] == sorted(expected)


@pytest.mark.parametrize(("format", "line"), [("contacts", "{} {} 1 2\n"), ("conn", "1 CONN {} {} up\n")])
@pytest.mark.parametrize(("declared", "names"), [("z", "abz"), ("zb", "abz"), ("zy", "abyz"), ("zab", "zab")])
def test_declarations_set_the_order_of_hosts_only_if_they_name_all(tmp_path, format, line, declared, names):
    text = "".join(f"# roamcast host {name}\n" for name in declared) + line.format("a", "b") + line.format("b", "z")
    assert read(tmp_path, text, format).names == list(names)


def test_haggle_drops_devices_that_never_scan(tmp_path):
    text = "1 2 10 20 1 0\n1 9 15 30 1 0\n1 2 50 50 2 30\n2 1 15 25 1 0\n"
    trace = read(tmp_path, text, time_zero="file")
    assert named_contacts(trace) == [("1", "2", 10, 25), ("1", "2", 50, 50)]
    assert trace.names == ["1", "2"]
    assert "external devices dropped (1)" in trace.summary()
    assert not trace.warnings
    assert read(tmp_path, text, "contacts").names == ["1", "2", "9"]


def test_haggle_is_recognized_by_first_contacts_alone(tmp_path):
    assert len(read(tmp_path, "".join(f"1 {k} {k} 99 1 0\n" for k in range(2, 60))).links) == 58


def test_hosts_that_wait_for_their_first_waypoint_are_in_contact(tmp_path):
    movement = read(tmp_path, "100 10 10 150 10 10\n100 20 10 150 20 10\n", "bonnmotion", time_zero="file")
    mobility.write(movement, tmp_path / "late.contacts", radius=50)
    assert named_contacts(mobility.read(tmp_path / "late.contacts")) == [("0", "1", 0, 150)]


def test_written_events_are_in_order_of_time(tmp_path):
    contacts = np.array([(0, 2, 1, 9), (1, 2, 3, 5)], dtype=CONTACT)
    mobility.write(Movement.of_contacts(["a", "b", "c"], contacts, 10), tmp_path / "x.dtnsim2")
    assert (tmp_path / "x.dtnsim2").read_text().splitlines() == [
        "@1.0 a <-> c up",
        "@3.0 b <-> c up",
        "@5.0 b <-> c down",
        "@9.0 a <-> c down",
    ]


@pytest.mark.parametrize("line", ["{} CONN {} {} {}\n", "@{} {} <-> {} {}\n"])
def test_events_take_the_unit_and_an_open_contact_lasts_to_the_last_event(tmp_path, line):
    events = [(1, "n10", "n2", "up"), (2, "n2", "n3", "up"), (2, "n3", "n3", "up"), (4, "n3", "n2", "down")]
    trace = read(tmp_path, "".join(line.format(*event) for event in events), time_unit="min")
    assert named_contacts(trace) == [("n2", "n10", 60, 240), ("n2", "n3", 120, 240)]
    assert trace.duration == 240
    assert "self-contacts skipped (1)" in trace.assumptions


def test_the_step_is_the_length_of_a_sociopatterns_slot(tmp_path):
    trace = read(tmp_path, "10 1 2\n15 2 1\n30 1 3\n", "sociopatterns", step=5)
    assert (named_contacts(trace), trace.assumptions) == ([("1", "2", 5, 15), ("1", "3", 25, 30)], ())
