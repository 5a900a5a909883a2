"""What contact traces mean: real files against their facts, and the oddities of each format."""

from __future__ import annotations

import json
import random
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import CONTACT, Movement, TraceError, Trajectory
from roamcast.mobility.io.contacts.common import named

TRACES = Path(__file__).resolve().parents[1] / "data" / "traces"
ONE, DTNSIM2 = "contacts/one_s_connectivity.txt", "contacts/one_s_dtnsim2.txt"


def read(folder: Path, text: str, format: str | None = None, **options) -> Movement:
    (folder / "x.dat").write_text(text)
    return mobility.read(folder / "x.dat", format, **options)


@pytest.mark.parametrize("path", [ONE, DTNSIM2, "reference/rwp50_ped.one_contacts_100m.txt"])
def test_real_files_agree_with_their_facts(path):
    facts, trace = json.loads((TRACES / "expected.json").read_text())[path], mobility.read(TRACES / path)
    links = trace.links
    assert [*trace.names[:2], "...", trace.names[-1]] == facts["node_ids"] and not trace.trouble
    assert (links.up[0], trace.duration, len(links)) == (facts["t_first"], facts["t_last"], facts["merged_contacts"])
    assert len(set(zip(links.i, links.j))) == facts["pairs_that_ever_meet"]
    assert (links.down - links.up).sum() == facts["total_contact_seconds"]
    assert f"last to the end ({facts['open_at_end']}," in str(trace.notes)


def test_the_haggle_file_has_the_closed_contacts_of_its_source():
    one, haggle = (mobility.read(TRACES / path).links.tolist() for path in (ONE, "derived/haggle_style.dat"))
    assert set(haggle) <= set(one) and [down for *_, down in set(one) - set(haggle)] == [1768, 1768]


def test_a_link_dump_has_the_contacts_of_its_movement_and_is_written_as_bonnmotion_does(tmp_path):
    path = TRACES / "reference/rwp3d_15.linkdump_100.txt"
    dump, wanted = mobility.read(path), mobility.read(TRACES / "bonnmotion/rwp3d_15.movements.gz").contacts(100)
    assert np.array(dump.links.tolist()) == pytest.approx(np.array(wanted.tolist()), abs=1e-9)
    mobility.write(dump, tmp_path / "x.linkdump")
    assert (tmp_path / "x.linkdump").read_text() == path.read_text()


@pytest.mark.parametrize(
    ("text", "options", "spans", "note"),
    [
        ("1 CONN 3 7 up\n2\tCONN\t7\t3\tup\n3 CONN 3 7 down\n4 CONN 7 3 DOWN\n", {}, [(1, 4)], "already up"),
        ("1 CONN 3 7 down\n2 CONN 3 7 up\n4 CONN 3 7 down\n", {}, [(2, 4)], "not up is skipped (1, the first: line 1)"),
        ("0 C M1 3 7 100\n1 CONN 3 7 up\n1 CONN 3 7 down\n", {}, [(1, 1)], "zero length"),
        ("# roamcast duration 9\n1 CONN 3 7 up wlan\n", {}, [(1, 9)], "interface names"),
        ("@4 3 <-> 7 down\n@1 3 <-> 7 up\n", {"unsorted": "sort"}, [(1, 4)], "are sorted"),
        ("a,b,start,end\n7,3,1,9\n3,7,2,3\n3,7,5,6\n", {}, [(1, 9)], "3 become 1"),
        ("a b up down\n3 7 1 2\n3 3 1 2\n", {"time_unit": "min"}, [(60, 120)], "with itself"),
        ("id1 id2 s e n gap\r\n3 7 1 1 1 0\r\n3 7 5 6 2 4\r\n", {"step": 2}, [(1, 3), (5, 6)], "hosts.count = 1"),
        ("9020 3 7 5A 5B\n9040 7 3 5B 5A\n9080 3 7 5A 5B\n", {"time_zero": "first"}, [(0, 40), (60, 80)], "20 s"),
        ("BonnMotion 3.0.2\n3 7 1.5E-4-2.5E-4 3.0-4.0\nLinkDump done.\n", {}, [(1.5e-4, 2.5e-4), (3, 4)], "messages"),
    ],
)
def test_oddities_are_recognized_read_and_noted(tmp_path, text, options, spans, note):
    trace = read(tmp_path, text, **options)
    assert named(trace) == [("3", "7", *span) for span in spans] and note in str(trace.notes)
    for format in ("bonnmotion", "ns2"):
        with pytest.raises(TraceError, match="looks like .*; give format"):
            read(tmp_path, text, format)


@pytest.mark.parametrize(
    ("format", "text", "problem"),
    [
        ("conn", "4 CONN 3 7 up\n1 CONN 3 7 down\n", 'unsorted = "sort"'),
        ("conn", "1 CONN 3 7 up\n2 CONN 3 7 dow\n", "another kind of line"),
        ("dtnsim2", "@1 a <-> b up\n@2 a -> b down\n", "another kind of line"),
        ("contacts", "3 7 1 2\n3 7 50 4\n", "from 50 s to 4 s"),
        ("contacts", "3 7 1 2\n1.5 2.5 3 7\n", 'host "1.5"'),
        ("contacts", "3 7 1 2\n3 7 1 2,5\n", '"2,5"'),
        ("contacts", "# roamcast host a\n# roamcast host a\n", "repeated"),
        ("contacts", "\n# roamcast host a present 5 1\n", "decreasing"),
        ("linkdump", "0 1 1.0-2.0\n0 2 1.0-\n", "another kind of line"),
    ],
)
def test_bad_lines_are_refused(tmp_path, format, text, problem):
    with pytest.raises(TraceError, match=f"x.dat:2: .*{problem}"):
        read(tmp_path, text, format)


def test_hosts_without_contacts_are_kept_or_stated_as_lost(tmp_path):
    ways = [Trajectory([0], [[0, 0]], lives) for lives in (None, [], [15, 41, 99, np.inf])]
    movement = Movement(["0", "1", "2"], ways, 90)
    for name in ("x.contacts", "x.conn"):
        mobility.write(movement, tmp_path / name, radius=1)
        back = mobility.read(tmp_path / name)
        assert [way.lives.tolist() for way in back.trajectories] == [way.lives.tolist() for way in ways]
    assert back.met(1, 0).tolist() == back.present(20).tolist() == [True, False, True]
    with pytest.raises(ValueError, match="no positions"):
        back.positions(0)
    assert {loss.kind for loss in mobility.write(back, tmp_path / "x.tij")} == {
        "hosts",
        "absences",
        "duration",
        "sampling",
    }
    assert named(mobility.read(tmp_path / "x.tij")) == [("0", "2", 0, 60)]


def test_merged_contacts_cover_the_same_instants_once():
    draw = random.Random(1)
    given = [(*draw.sample(range(4), 2), up, up + draw.randrange(9)) for up in draw.choices(range(90), k=90)]
    trace = Movement.of_contacts("abcd", np.array(given, dtype=CONTACT), 100)
    for t in np.arange(0, 100, 0.5):
        wanted = {(min(i, j), max(i, j)) for i, j, up, down in given if up <= t <= down}
        assert [row[:2] for row in trace.contacts(1, t, t).tolist()] == sorted(wanted)


@pytest.mark.parametrize(("format", "line"), [("contacts", "{} {} 1 2\n"), ("conn", "1 CONN {} {} up\n")])
@pytest.mark.parametrize(("declared", "names"), [("z", "abz"), ("zb", "abz"), ("zy", "abyz"), ("zab", "zab")])
def test_declarations_set_the_order_of_hosts_only_if_they_name_all(tmp_path, format, line, declared, names):
    text = "".join(f"# roamcast host {name}\n" for name in declared) + line.format("a", "b") + line.format("b", "z")
    assert read(tmp_path, text, format).names == list(names)


def in_order_but(line: str, place: int, time: int) -> str:
    """A hundred lines 20 s apart from 1000 s on, one of them with another time."""
    times = [time if k == place else 1000 + 20 * k for k in range(100)]
    return "".join(line.format(t=t, end=t + 5, b=1 + k % 7) for k, t in enumerate(times))


@pytest.mark.parametrize(("format", "line"), [("sociopatterns", "{t} 0 {b}\n"), ("contacts", "0 {b} {t} {end}\n")])
@pytest.mark.parametrize(
    ("place", "time", "noted"),
    [
        *((place, 161660, True) for place in (0, 50, 98)),
        *((place, 640, True) for place in (1, 50, 99)),
        (50, 2000, False),
        (50, 1940, False),  # a logger may write a line a little late
    ],
)
def test_a_time_far_out_of_the_order_that_all_others_keep_gets_a_note(tmp_path, format, line, place, time, noted):
    notes = str(read(tmp_path, in_order_but(line, place, time), format).notes)
    assert ("out of the order" in notes) == (f"(1, the first: line {place + 1})" in notes) == noted


def test_a_time_between_the_slots_gets_a_note_but_a_new_day_with_other_slots_none(tmp_path):
    def notes(text: str) -> str:
        return str(read(tmp_path, text, "sociopatterns").notes)

    assert "all others keep (1, the first: 2007 s)" in notes(in_order_but("{t} 0 {b}\n", 50, 2007))
    assert "all others keep" not in notes("".join(f"{20 * k + 7 * (k > 50)} 0 {1 + k % 7}\n" for k in range(1, 99)))


@pytest.mark.parametrize(
    ("pairs", "line"), [("0 5,1 3,1 40,2 9,10 11", 0), ("0 5,11 3", 2), ("0 5,11 30,1 40", 3), ("0 5,1 30,1 4", 3)]
)
def test_a_pair_out_of_the_order_of_a_link_dump_gets_a_note(tmp_path, pairs, line):
    notes = str(read(tmp_path, "".join(f"{pair} 1.0-2.0\n" for pair in pairs.split(",")), "linkdump").notes)
    assert ("rising order" in notes) == (f"(1, the first: line {line})" in notes) == bool(line)
