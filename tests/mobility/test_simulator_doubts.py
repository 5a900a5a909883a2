"""Simulators' files and contact lists with one visible flaw, each beside the sound file that it was made from."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import Movement, TraceError, Trajectory


def _rows(row: str, times: Iterable[int] = range(6), hosts: int = 2) -> str:
    """Hosts 1, 2 and so on, which move at 3 m/s."""
    return "".join(row.format(t=t, h=h, x=180 + 20 * h + 3 * t) for t in times for h in range(1, hosts + 1))


def _fcd(options: str = "", step: int = 1) -> str:
    steps = _rows('<timestep time="{t}"><vehicle id="a" x="{x}" y="300"/></timestep>\n', range(0, 6 * step, step), 1)
    return (
        "<!-- generated on 2026-01-02 03:04:05 by Eclipse SUMO sumo Version 1.9.2\n"
        f'<configuration><end value="{6 * step}"/>{options}</configuration>\n-->\n<fcd-export>\n{steps}</fcd-export>\n'
    )


PLACE = "<nodeid>{h}</nodeid><time>{t}</time><%s><xpos>{x}</xpos><ypos>9</ypos></%s>"
WAYPOINT = f"<waypoint>{PLACE % (2 * ('destination',))}</waypoint>\n"
DESTROY = "<destroy><time>{t}</time><nodeid>{h}</nodeid></destroy>\n"
CREATED = _rows(f"<create>{PLACE % (2 * ('location',))}</create>\n", [0])
WISE = '<node id="{h}"><position><x>{x}</x><y>0</y></position></node>'
ORIGIN = '<session_origin scale="100"/>'
PARAMETER = "<parameter><xmin>0</xmin><xmax>500</xmax></parameter>"
LEG = '$ns_ at {} "$node_({}) setdest {} 6 2"\n'
SOUND = {
    "x.one": "0 5 0 500 0 500\n" + _rows("{t} {h} {x} 9\n"),
    "z.one": "0 5 0 500 0 500 0 9\n" + _rows("{t} {h} {x} 9 0\n"),
    "x.if": "#X 500\n#Y 500\n#Node Time X Y\n" + _rows("{h} {t} {x} 9\n"),
    "z.if": "#Node Time X Y Z\n" + _rows("{h} {t} {x} 9 0\n"),
    "x.fcd": _fcd(),
    "x.anim": f"<mobility_trace>\n{CREATED}{_rows(WAYPOINT, range(1, 6))}{_rows(DESTROY, [6])}</mobility_trace>\n",
    "x.wml": "".join(f"<timestamp>{t}</timestamp>{_rows(WISE, [t])}\n" for t in range(4)),
    "ansim.xml": f"<simulation>{PARAMETER}<node_settings><node><node_id>0</node_id><position><xpos>5</xpos>"
    "<ypos>6</ypos></position></node></node_settings><mobility/></simulation>\n",
    "core.xml": '<scenario><networks><network id="3"/></networks><devices><device id="1"><position x="0" y="0"/>'
    f'</device></devices><links><link node1="3" node2="1"/></links>{ORIGIN}</scenario>\n',
    "x.imn": "node n1 {\ntype pc\niconcoords {1 2}\n}\nlink l1 {\nbandwidth 0\n}\n"
    "node n2 {\ntype host\niconcoords {5 2}\n}\n",
    "x.eel": _rows("{t} nem:{h} location gps 50.000{t},7.0,3\n") + "5 nem:1 velocity 1,2,3\n",
    "x.dat": "1 1\n2 2\n3 3\n",
    "x.ns2": "# nodes: 2, pause: 2.00, max speed: 5.00, max x: 500.00, max y: 500.00\n"
    + _rows("$node_({h}) set X_ 5\n$node_({h}) set Y_ 6.00{h}\n$node_({h}) set Z_ 0\n", [0])
    + "$god_ set-dist 1 2 1\n"
    + "".join(LEG.format(t, h, 7 + t) for t in (2, 6, 10, 14) for h in (1, 2))
    + "# Destination Unreachables: 0\n",
    "x.haggle": "1 2 10 20 1 0\n1 2 100 120 2 80\n2 1 11 19 1 0\n",
    "x.tij": "120 1 2\n140 1 2\n140 2 1\n150 1 3\n",
    "x.linkdump": "0 1 1.5-5.0 17.0-19.0\n0 2 3.0-4.0\n",
    "x.conn": "1 CONN 1 2 up\n3 C M1 1 2 100\n5 CONN 1 2 down\n",
}


def _notes(folder: Path, name: str, text: str, **options: object) -> tuple[str, ...]:
    (folder / name).write_text(text)
    return mobility.read(folder / name, **options, **({"step": 1.0} if name == "x.dat" else {})).notes


def _edited(name: str, old: str, new: str) -> str:
    assert SOUND[name].count(old) == 1
    return SOUND[name].replace(old, new)


FLAWS = [
    ("x.one", "2 1 206 9\n", "", "missing at the step of 1 s (1, the first: host 1 for 2 s from 1 s)"),
    ("x.if", "1 2 206 9\n", "", "missing at the step of 1 s"),
    ("x.anim", _rows(WAYPOINT, [2], 1), "", "missing at the step of 1 s"),
    ("z.one", "2 1 206 9 0", "2 1 9 0", "line 6 has 4 fields, but line 2 has 5"),
    ("z.if", "1 2 206 9 0", "1 2 9 0", "line 6 has 4 fields, but line 2 has 5"),
    ("x.if", "Time X Y", "Time X Y Z", 'comment "Node Time X Y Z"'),
    ("x.if", "#X 500", "#X 0", "the header says 0 to 0"),
    ("x.fcd", '<end value="6"/>', '<end value="60"/>', "until 60 s, but the timesteps end at 5 s"),
    ("x.fcd", '<end value="6"/>', '<end value="01:00:30"/>', "until 3630 s"),
    ("x.fcd", "<end", '<device.fcd.probability value="0.5"/><end', "device.fcd.probability"),
    ("x.fcd", "<end", '<fcd-output.filter-edges.input-file value="e"/><end', "filter-edges"),
    ("x.fcd", "\n-->", "\nx and y are in feet -->", "not read"),
    ("x.anim", _rows(DESTROY, [6], 1), "", "without a <destroy> (1, the first: host 1)"),
    ("x.anim", _rows(DESTROY, [6]), _rows(DESTROY, [60]), "host 1 for 55 s from 5 s"),
    ("x.wml", _rows(WISE, [2], 1), "", "leave out"),
    ("ansim.xml", PARAMETER, PARAMETER + "<parameter/>", "parameter"),
    ("ansim.xml", "<xmax>500", "<xmax>-500", "the header says 0 to -500"),
    ("core.xml", 'node2="1"', 'node2="2"', 'nodes that the file lacks (1, the first: "2"'),
    ("core.xml", ORIGIN, 2 * ORIGIN, "session_origin"),
    ("core.xml", "</devices>", "</devices><devices/>", "devices"),
    ("x.imn", "type pc\n", "", "without a type"),
    ("x.imn", "}\nnode n2", "} node n2", "node n2"),
    ("x.eel", "3 nem:1 location gps 50.0003", "3 nem:1 location gps 51.0003", "(1, the first: host 1 at 3 s"),
    ("x.dat", "2 2", "2000 2", "faster than 350 m/s"),
    ("x.ns2", "set-dist 1 2", "set-dist 1 7", "neither placed nor moved"),
    ("x.ns2", LEG.format(10, 1, 17) + LEG.format(10, 2, 17) + LEG.format(14, 1, 21), LEG.format(10, 2, 17), "rests"),
    ("x.haggle", "11 19 1 0", "11 19 1 7", "count or gap"),
    ("x.haggle", "11 19 1 0", "11 19 0 0", "count or gap"),
    ("x.haggle", SOUND["x.haggle"], "1 2 10 20 1\n2 1 11 19 1\n", "further columns"),
    ("x.haggle", "2 1 11 19 1 0\n", "2 1 11 19 1 0\n1O 1 5 9 1 0\n", 'not numbers (1, the first: "1O")'),
    ("x.tij", "150 1 3", "150 1 3x", 'not numbers (1, the first: "3x")'),
    ("x.tij", "150 1 3", "150 1 2", "slots of a pair overlap (1)"),
    ("x.linkdump", "17.0-19.0", "0.5-1.0", "go back in time"),
]


@pytest.mark.parametrize(("name", "old", "new", "words"), FLAWS, ids=[f"{row[0]} {row[3]}" for row in FLAWS])
def test_a_flaw_gets_one_note_that_the_sound_file_does_not(tmp_path, name, old, new, words):
    kind = partial(re.sub, r"\d+", "")  # the counts in the usual notes may change
    usual = set(map(kind, _notes(tmp_path, name, SOUND[name])))
    found = [note for note in _notes(tmp_path, name, _edited(name, old, new)) if kind(note) not in usual]
    assert [words in note for note in found] == [True], found


@pytest.mark.parametrize(
    ("name", "text", "options"),
    [
        *((name, SOUND[name], {}) for name in ("x.one", "z.one", "x.fcd", "x.wml", "ansim.xml", "x.ns2", "x.dat")),
        ("x.one", "0 13 0 500 0 500\n" + _rows("{t} {h} {x} 9\n", (0, 10, 13)), {}),  # a short last step
        ("x.one", "0 9 0 500 0 500\n" + _rows("{t} {h} 5 {h}\n", (0, 1, 2, 8, 9)), {}),  # a pause
        ("x.one", _edited("x.one", "2 1 206 9\n", ""), {"gaps": "line"}),
        ("x.fcd", _fcd('<device.fcd.probability value="1"/><device.fcd.period value="10"/>', 10), {}),
        ("x.fcd", _edited("x.fcd", "\n<conf", "\nThis data file and the accompanying materials\nare free\n<conf"), {}),
        ("x.dat", _edited("x.dat", "2 2", "2000 2"), {"max_speed": 5000.0, "teleports": "line"}),
    ],
    ids=lambda value: value if value in tuple(SOUND) else "",
)
def test_what_is_sound_or_confirmed_gets_no_doubt(tmp_path, name, text, options):
    assert not [note for note in _notes(tmp_path, name, text, **options) if 'teleports = "line"' not in note]


def test_timesteps_far_apart_get_a_note(tmp_path):
    [note] = _notes(tmp_path, "x.fcd", _fcd(step=60))
    assert "60 s apart" in note


@pytest.mark.parametrize(
    ("name", "old", "new", "line"),
    [("x.conn", "100\n", "100 ", 2), ("x.eel", "1,2,3\n", "1,2,3 6 nem:1 location gps 50.0,7.0,3\n", 13)],
)
def test_an_event_on_the_line_of_a_skipped_one_is_refused(tmp_path, name, old, new, line):
    with pytest.raises(TraceError) as error:
        _notes(tmp_path, name, _edited(name, old, new))
    assert error.value.line == line


@pytest.mark.parametrize(("life", "noted"), [((2, np.inf), True), ((-np.inf, 6), True), ((-np.inf, np.inf), False)])
def test_a_host_that_cannot_stay_gets_a_note(tmp_path, life, noted):
    way = Trajectory(np.array([0.0, 9]), np.array([[1.0, 1, 1], [5, 5, 5]]), np.array([life]))
    mobility.write(Movement(["0"], [way], 9.0), tmp_path / "x.movements")
    notes = mobility.read(tmp_path / "x.movements", absent="stay").notes
    assert any('in spite of absent = "stay"' in note for note in notes) == noted


@pytest.mark.parametrize(
    ("name", "point", "words"),
    [("x.ns2", (-1, 5), "ns-2 refuses"), ("x.scen", (5, -1), "CORE stops"), ("x.one", (5, 5, 5), "The ONE ignores")],
)
def test_writing_says_what_the_formats_own_program_reads_otherwise(tmp_path, name, point, words):
    def dialects(end: tuple[int, ...]) -> list[str]:
        way = Trajectory(np.array([0.0, 2]), np.array([np.ones(len(end)), end]))
        losses = mobility.write(Movement(["1"], [way], 2.0), tmp_path / name)
        return [loss.sentence for loss in losses if loss.kind == "dialect"]

    assert [words in sentence for sentence in dialects(point)] == [True]
    assert not dialects((5, 5))


@pytest.mark.parametrize(
    ("inside", "words"),
    [("", ""), ('<device.fcd.probability value="0.5"/>', "may leave out"), ('<timestep time="9"/>', "not read")],
)
def test_the_metadata_of_sumo_count_like_its_opening_comment(tmp_path, inside, words):
    about = f'<metadata><sumoConfiguration><fcd-output value="x"/>{inside}</sumoConfiguration></metadata>'
    step = '<timestep time="0"><vehicle id="a" x="1" y="2"/></timestep>'
    (tmp_path / "x").write_text(f"<fcd-export>{about}{step}</fcd-export>")
    assert [words in note for note in mobility.read(tmp_path / "x").notes] == [True] * bool(words)


@pytest.mark.parametrize(("seconds", "gaps", "noted"), [(1, None, False), (20, None, True), (20, "line", False)])
def test_coarse_steps_of_gpsdat_get_a_note(tmp_path, seconds, gaps, noted):
    rows = (f"a\t1970-01-01 01:00:{k * seconds:02}+01:00\t{500 + k}\t3\t70\t9\n" for k in range(3))
    (tmp_path / "x").write_text("".join(rows))
    found = mobility.read(tmp_path / "x", gaps=gaps)
    assert found.duration == 2 * seconds and ("cut corners" in str(found.notes)) == noted


@pytest.mark.parametrize(
    ("lacks", "told"),
    [
        (lambda t, car: 20 <= t < 40, "(3 times, for up to 21 s)"),
        (lambda t, car: (t + car) % 5 == 3, "(36 times, for up to 2 s)"),
        (lambda t, car: t % 2, None),
        (lambda t, car: not 10 * car <= t < 10 * car + 5, None),
    ],
    ids=["timesteps", "many rows", "longer step", "empty road"],
)
def test_missing_rows_of_gpsdat_get_a_note(tmp_path, lacks, told):
    kept = ((t, car) for t in range(60) for car in range(3) if not lacks(t, car))
    (tmp_path / "x").write_text("".join(f"v{c}\t1970-01-01 00:00:{t:02}\t{500 + t}\t{c}\t70\t9\n" for t, c in kept))
    notes = mobility.read(tmp_path / "x").notes
    assert [str(told) in note for note in notes if "leave out" in note] == [True] * bool(told)


@pytest.mark.parametrize(("last", "told"), [(160, True), (180, True), (299, False), (300, False)])
def test_a_long_pause_does_not_hide_that_a_file_ends_early(tmp_path, last, told):
    rows = (f"{t} {h} {t * h} 5\n" for t in range(last + 1) for h in (0, 1) if h or not 10 < t < 160)
    (tmp_path / "x.one").write_text("0 300 0 300 0 300\n" + "".join(rows))
    assert ("may be truncated" in str(mobility.read(tmp_path / "x.one").notes)) == told
