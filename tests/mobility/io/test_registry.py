"""Properties of every format in the registry. A new format is tested here without further work.

A real file is checked against its facts once its entry in expected.json has "read_as": its format and options.
"""

import gzip
import json
import lzma
import re
import shutil
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast import mobility
from roamcast.mobility import FORMATS, Movement, TraceError, Trajectory
from roamcast.mobility.geo import Origin
from roamcast.mobility.io.base import Head, Match
from roamcast.mobility.io.textfile import open_bytes
from tests.support.examples import examples
from tests.support.inputs.tables import write_workbook
from tests.support.inputs.traces import TRACES

FACTS = {
    path: facts for path, facts in json.loads((TRACES / "expected.json").read_text()).items() if "read_as" in facts
}
WRITTEN = [name for name, format in FORMATS.items() if format.write]
BONN = Origin(50.73, 7.1)
RADIUS = 150.0
TIMES = np.array([0.0, 2.5, 4.0, 7.0, 12.0])
WALK = np.array([[210.0, 320], [240.5, 320], [240.5, 320], [260, 355.25], [330, 370]])
STAND = Trajectory(np.zeros(1), np.array([[400.0, 400]]))
TYPED = {
    "graph": '{"links": [\n{"source": "a", "target": "b", "cost": 1.5}\n]}\n',
    "links": "time,src,dst,pdr\n0,a,b,0.5\n0,b,a,0.75\n2.5,a,b,0.25\n4,b,c,1.0\n",
    "json": '[\n{"node": "a", "time": 0, "x": 10, "y": 20},\n{"node": "a", "time": 9, "x": 30, "y": 40}\n]\n',
    "ion": "a contact +5 +25 7 8 100\na contact +5 +25 8 7 100\na contact +40 +70 8 9 100\na contact +40 +70 9 8 100\n",
    "netanim": '<anim>\n<node id="0" locX="10" locY="20"/>\n<nu p="p" t="1" id="0" x="14" y="20"/>\n</anim>\n',
    "meshtastic": "time,from,sender lat,sender long,rx lat,rx long\n"
    "10:00:00,1,47.5,9.7,47.501,9.7\n10:00:30,1,47.5,9.7,47.502,9.7\n",
}


def _with(trajectory: Trajectory, names: str = "0 1 2", origin: Origin | None = None) -> Movement:
    return Movement(names.split(), [trajectory, Trajectory(TIMES, WALK[::-1] + 30), STAND], 12.0, origin=origin)


MOVEMENTS = {
    "plain": _with(Trajectory(TIMES, WALK)),
    "names": _with(Trajectory(TIMES, WALK), "ann bob cy"),
    "odd names": _with(Trajectory(TIMES, WALK), '#a,"1 b<&;ü c/d'),
    "heights": _with(Trajectory(TIMES, np.column_stack((WALK, TIMES + 1)))),
    "late": _with(Trajectory(TIMES, WALK, [(2.0, 9.5)])),
    "returns": _with(Trajectory(TIMES, WALK, [(-np.inf, 3.0), (8.0, np.inf)])),
    "jump": _with(Trajectory(np.array([0.0, 2.5, 4, 4, 12]), WALK)),
    "origin": _with(Trajectory(TIMES, WALK), origin=BONN),
}


def _write(name: str, movement: Movement, folder: Path, packing: str = "") -> tuple[Path, dict, dict]:
    """Write a trace, and return its path, the options for reading it back, and the losses in m by kind."""
    format = FORMATS[name]
    if format.capabilities.degrees == "always":
        movement = movement.replace(origin=BONN)
    path = folder / f"x{''.join(format.endings[:1])}{packing}"
    losses = mobility.write(movement, path, name, radius=RADIUS if format.capabilities.motion == "contacts" else None)
    options = {key: value for key, value in {"origin": movement.origin, "step": 1.0}.items() if format.takes(key)}
    return path, options | {"format": name}, {loss.kind: loss.meters for loss in losses}


class Example:
    """A valid trace, and one of its files to damage: a written one, or else the smallest real one."""

    def __init__(self, name: str, folder: Path) -> None:
        if FORMATS[name].write:
            self.path, self.options, _ = _write(name, MOVEMENTS["plain"], folder)
        elif name in TYPED or name == "workbook":
            self.path = folder / "x"
            self.options = {"format": name}
            if name in TYPED:
                self.path.write_text(TYPED[name])
            else:
                write_workbook(self.path, [["node", "time", "x", "y"], ["a", 0, 1, 2], ["a", 9, 3, 4]])
        else:
            real = [path for path, facts in FACTS.items() if facts["read_as"]["format"] == name]
            path = min(real, key=lambda path: (TRACES / path).stat().st_size)
            self.path, *_ = [Path(shutil.copy(file, folder)) for file in mobility.files_of(TRACES / path)]
            self.options = FACTS[path]["read_as"]
        self.file = mobility.files_of(self.path)[0]
        with open_bytes(self.file) as stream:
            self.data = stream.read()
        self.text = b"\0" not in self.data
        self.whole = mobility.read(self.path, **self.options)

    def read(self, data: bytes) -> Movement | TraceError:
        self.file.write_bytes(data)
        try:
            return mobility.read(self.path, **self.options)
        except TraceError as error:
            assert str(error).startswith(str(self.path.parent))
            assert "\n" not in str(error)
            assert len(error.problem) < 900
            return error

    def unchanged(self, found: Movement | TraceError) -> bool:
        return isinstance(found, Movement) and _content(found) == _content(self.whole)

    def noticed(self, found: Movement | TraceError) -> bool:
        return isinstance(found, TraceError) or (found.warnings, found.summary()) != (
            self.whole.warnings,
            self.whole.summary(),
        )


def _content(movement: Movement) -> tuple:
    trajectories = [
        (trajectory.times.tolist(), trajectory.points.tolist(), trajectory.presence.tolist())
        for trajectory in movement.trajectories
    ]
    return movement.names, movement.duration, trajectories, None if movement.links is None else movement.links.tolist()


@pytest.fixture(scope="module", params=FORMATS)
def example(request, tmp_path_factory):
    return Example(request.param, tmp_path_factory.mktemp("example"))


@pytest.mark.parametrize("name", [name for name in WRITTEN if name != "mininet-wifi"])  # which refuses a late start
def test_hosts_that_wait_for_their_first_waypoint_still_exist_or_the_loss_is_stated(tmp_path, name):
    trajectories = [Trajectory(TIMES + 100, WALK), Trajectory(TIMES + 100, WALK + 30)]
    path, options, lost = _write(name, Movement(["1", "2"], trajectories, 112.0), tmp_path)
    back = mobility.read(path, **options, time_zero="file")
    assert all(trajectory.present(50.0) for trajectory in back.trajectories) == ("absences" not in lost)


@pytest.mark.extended_after(25)
@pytest.mark.parametrize("case", MOVEMENTS)
@pytest.mark.parametrize("name", WRITTEN)
def test_a_round_trip_loses_only_what_is_stated(tmp_path, name, case):
    movement = MOVEMENTS[case]
    path, options, lost = _write(name, movement, tmp_path, {"names": ".gz", "heights": ".xz"}.get(case, ""))
    keeps_heights = case == "heights" and not lost.keys() & {"heights", "positions"}
    back = mobility.read(path, **options, dimensions=3 if keeps_heights else None)
    names = [str(FORMATS[name].capabilities.first_id + k) for k in range(3)] if "names" in lost else movement.names
    assert sorted(back.names) == sorted(names)
    assert "duration" in lost or back.duration == pytest.approx(movement.duration)
    if "positions" in lost:
        expected, found = (
            sorted((*sorted((called[i], called[j])), round(up, 6), round(down, 6)) for i, j, up, down in links.tolist())
            for called, links in ((names, movement.contacts(RADIUS)), (back.names, back.links))
        )
        assert found == expected
        return
    assert back.dimensions == (2 if "heights" in lost else movement.dimensions)
    for t in np.arange(0.01, 12, 0.23):
        expected = movement.positions(t)[:, : back.dimensions]
        found = back.positions(t)[[back.names.index(host) for host in names]]
        assert "absences" in lost or (np.isnan(expected) == np.isnan(found)).all()
        assert np.nanmax(np.linalg.norm(expected - found, axis=1)) <= sum(lost.values()) + 1e-6


@pytest.mark.parametrize("name", [name for name in WRITTEN if FORMATS[name].capabilities.heights])
def test_heights_are_dropped_on_request_and_from_gps_logs(tmp_path, name):
    path, options, _ = _write(name, MOVEMENTS["heights"], tmp_path)
    default, flat, high = (mobility.read(path, **options, dimensions=count) for count in (None, 2, 3))
    assert _content(default) == _content(flat if name in ("gpx", "kml", "nmea", "gpsd") else high)
    assert high.dimensions == 3
    assert (flat.positions(3.3) == high.positions(3.3)[:, :2]).all()
    assert "heights ignored" in flat.assumptions


@pytest.mark.extended_after(8)
def test_the_format_is_recognized_or_suggested_without_a_file_ending(example, tmp_path):
    name = example.options["format"]
    path = tmp_path / "trace"
    path.write_bytes(example.data)
    if FORMATS[name].recognize(Head(path)) is Match.SURE:
        assert mobility.format_of(path) == name
        assert mobility.format_of(path.rename(tmp_path / "misnamed.tcl")) == name
    else:
        with pytest.raises(TraceError, match=f'could be .*"{name}"'):
            mobility.format_of(path)


@pytest.mark.extended_after(8)
def test_compression_line_ends_and_a_byte_order_mark_change_nothing(example):
    same = [gzip.compress(example.data), lzma.compress(example.data, preset=0)]
    if example.text:
        same += [re.sub(rb"\r?\n", b"\r\n", example.data), b"\xef\xbb\xbf" + example.data]
    for data in same:
        assert example.unchanged(example.read(data))


@pytest.mark.extended_after(2)
def test_damage_is_refused_or_shows_in_the_summary(example):
    data = example.data
    cut = data[: len(data) * 2 // 3].rstrip()[:-1].rstrip()  # without a line end
    for damaged in (b"", cut, gzip.compress(data)[:-12], data + b"7" * 1_000_000 + b"\n"):
        assert example.noticed(example.read(damaged)), damaged[-80:]


@pytest.mark.extended_after(5)
@pytest.mark.parametrize("name", [name for name in FORMATS if name not in ("parquet", "workbook")])
def test_numbers_that_are_not_finite_are_never_used(tmp_path, name):
    example = Example(name, tmp_path)
    numbers = list(re.finditer(rb"\d+\.\d+", example.data)) or list(re.finditer(rb"\d+", example.data))
    for number in numbers[-6:]:
        for word in (b"nan", b"inf", b"1e999"):
            found = example.read(example.data[: number.start()] + word + example.data[number.end() :])
            if isinstance(found, TraceError):
                assert found.line, found
            else:
                assert example.noticed(found) or example.unchanged(found) or word.decode() in found.names


@pytest.mark.extended_after(4)
def test_decompression_bombs_are_refused(example):
    entities = "".join(f'<!ENTITY e{k + 1} "{f"&e{k};" * 10}">' for k in range(10))
    laughs = f'<?xml version="1.0"?>\n<!DOCTYPE a [<!ENTITY e0 "ha">{entities}]>\n<a>&e10;</a>\n'.encode()
    found = example.read(laughs)
    assert isinstance(found, TraceError) or (example.path.is_dir() and example.noticed(found))
    assert isinstance(example.read(gzip.compress(example.data) + gzip.compress(b" " * (1 << 20)) * 100), TraceError)


WORDS = st.sampled_from([b"", b"nan", b"-1", b"0", b"1e308", b"1e-320", b"9" * 5000, b"\n", b'"', b"<", "²".encode()])


@pytest.mark.extended_after(2)
@pytest.mark.expensive_after(8)
@settings(max_examples=examples(30), deadline=None)
@given(st.lists(st.tuples(st.integers(0, 9999), st.integers(0, 9999), st.none() | WORDS | st.binary(max_size=4))))
def test_fuzzed_files_give_a_movement_or_a_one_line_error(example, edits):
    """Replaces words, and repeats lines elsewhere: decreasing times, duplicate stamps and hosts named twice."""
    lines = example.data.splitlines(keepends=True)
    for line, place, word in edits[:4]:
        line %= len(lines)
        if word is None:
            lines.insert(place % len(lines), lines[line])
        else:
            words = re.split(rb"([\w.]+)", lines[line])
            words[place % len(words)] = word
            lines[line] = b"".join(words)
    found = example.read(b"".join(lines))
    if isinstance(found, Movement):
        assert len(found)
        assert np.isfinite(found.duration)
        head = Head(example.file)
        assert all(format.recognize(head) in Match for format in FORMATS.values())


def test_options_of_other_formats_are_refused(example):
    name = example.options["format"]
    assert set(FORMATS[name].options) <= set(mobility.Options.model_fields)
    option, value = ("no_fix", "use") if FORMATS[name].takes("zero_speed") else ("zero_speed", "jump")
    with pytest.raises(TraceError, match=f"found {option} for a trace in {name}; leave it out"):
        mobility.read(example.path, name, **{option: value})


@pytest.mark.extended_after(12)
@pytest.mark.parametrize("path", FACTS)
def test_real_files_match_their_expected_values(path):
    facts = FACTS[path]
    movement = mobility.read(TRACES / path, **facts["read_as"], time_zero="file")
    assert FORMATS[facts["read_as"]["format"]].recognize(Head(TRACES / path)) is not Match.NO
    assert len(movement) == facts.get("nodes", facts.get("nodes_with_location", len(movement)))
    assert {name.removeprefix("nem:") for name in facts.get("node_ids", ())} - {"..."} <= set(movement.names)
    for place in facts.get("positions", ()):
        host = place["track"] if "track" in place else movement.names.index(place["node"].removeprefix("nem:"))
        found = movement.trajectories[host].position(place.get("t", place.get("t_unix")))
        if not place.get("present", True):
            assert np.isnan(found).all()
        elif "lat" in place:
            assert movement.origin.to_degrees(found[None])[0] == pytest.approx([place["lat"], place["lon"]], abs=1e-6)
        else:
            assert found == pytest.approx([place[axis] for axis in "xyz" if axis in place], abs=1e-6)
    for fact in facts.get("links", ()):
        if movement.links is not None:
            assert len(movement.contacts(RADIUS, fact["t"], fact["t"])) == fact["links"]
            continue
        places = movement.positions(fact["t"])[movement.present(fact["t"]), : 2 if movement.origin else 3]
        near = np.linalg.norm(places[:, None] - places[None], axis=2) <= fact["radius"]
        assert (len(places), (near.sum() - len(places)) // 2) == (fact.get("present", len(movement)), fact["links"])


@pytest.mark.extended
def test_no_real_file_is_claimed_by_two_formats():
    for path in TRACES.glob("*/*.*"):
        head = Head(path)
        sure = [name for name, format in FORMATS.items() if format.recognize(head) is Match.SURE]
        assert len(sure) <= 1, path


@pytest.mark.extended_after(30)
@pytest.mark.parametrize("name", [name for name in WRITTEN if FORMATS[name].capabilities.absences == "any"])
@pytest.mark.parametrize("heights", [False, True])
@pytest.mark.parametrize(
    "presence",
    [[(-5, np.inf)], [(0, np.inf)], [(-np.inf, -3)], [(-6, -2)], [(-np.inf, -6), (-2, np.inf)], [(-6, 0), (2, np.inf)]],
    ids=str,
)
def test_absences_before_time_0_are_kept(tmp_path, name, heights, presence):
    points = np.column_stack((WALK, TIMES + 1)) if heights else WALK
    trajectories = [Trajectory(TIMES - 8, points, presence), Trajectory(TIMES - 8, points[::-1] + 30)]
    movement = Movement(
        ["0", "1"], trajectories, 4.0, origin=BONN if FORMATS[name].capabilities.degrees == "always" else None
    )
    path, options, _ = _write(name, movement, tmp_path)
    found = mobility.read(path, **options | ({"absent": "down"} if FORMATS[name].takes("absent") else {}))
    for t in (-7.0, -4.0, -1.0, 1.0, 3.0):  # times of samples
        assert found.present(t).tolist() == movement.present(t).tolist(), t
