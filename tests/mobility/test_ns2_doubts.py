"""What an ns-2 file leaves open: cars that depart from a stop, legs behind the end that its parameters declare."""

from __future__ import annotations

import pytest

from roamcast import mobility


def _notes(tmp_path, text, name, **beside) -> list[str]:
    (tmp_path / name).write_text(text)
    for ending, of in beside.items():
        (tmp_path / f"{name.partition('.')[0]}.{ending}").write_text(of)
    return list(mobility.read(tmp_path / name).notes)


def _car(car: int, begin: int, speed: float) -> list[tuple[float, str]]:
    """As SUMO's traceExporter writes a car that departs at `begin` with this speed: each second the place that it has
    then."""
    node, x = f"$node_({car})", 100.0 * car
    lines = [(begin, f"{node} set X_ {x}\n{node} set Y_ 50.0\n{node} set Z_ 0")]
    for t in range(begin, 60):
        lines.append((t, f'$ns_ at {t}.0 "{node} setdest {x:.2f} 50.00 {speed:.2f}"'))
        speed = min(speed + 2.0, 10.0)
        x += speed
    return lines


@pytest.mark.parametrize("speed", [0.0, 5.0])
@pytest.mark.parametrize("by_time", [True, False])
def test_cars_that_come_late_are_told_with_whatever_speed_they_depart(tmp_path, speed, by_time):
    lines = [line for car in range(3) for line in _car(car, 5 * car, speed)]
    text = "\n".join(line for _, line in (sorted(lines, key=lambda line: line[0]) if by_time else lines)) + "\n"
    [note] = _notes(tmp_path, text, "mobility.tcl")
    assert note.startswith(
        "2 hosts (1, 2) with a first setdest to where they are, as SUMO writes for a car that "
        "appears then: they stay at their"
    )
    (tmp_path / "activity.tcl").write_text("".join(f'$ns_ at {5.0 * car} "$g({car}) start"\n' for car in range(3)))
    assert not any("as SUMO writes" in note for note in mobility.read(tmp_path / "mobility.tcl").notes)
    at_once = "\n".join(line for car in range(3) for _, line in _car(car, 0, speed)) + "\n"
    assert not _notes(tmp_path, at_once, "together.tcl"), "all come at 0"


LEGS = (
    '$node_(0) set X_ 1\n$node_(0) set Y_ 1\n$ns_ at 5 "$node_(0) setdest 9 9 '
    '1"\n$ns_ at {} "$node_(0) setdest 30 9 1"\n'
)


@pytest.mark.parametrize(("last", "told"), [(900, True), (100.5, True), (100, False), (99, False)])
def test_legs_behind_the_end_that_the_parameters_declare_are_told(tmp_path, last, told):
    notes = _notes(tmp_path, LEGS.format(last), "x.ns_movements", ns_params="set val(duration) 100.0\n")
    assert (
        notes
        == [
            f"its last setdest is at {last} s, and x.ns_params next to it says that it lasts 100 s: is it from "
            "the same run?"
        ]
        * told
    )


def _steps(places: dict[int, list[tuple[float, float, float]]], speed: float = 50.0) -> str:
    """A setdest to each place (t, x, y) of a node, which begins at the first."""
    text = "".join(
        f"$node_({node}) set X_ {of[0][1]}\n$node_({node}) set Y_ {of[0][2]}\n" for node, of in places.items()
    )
    return text + "".join(
        f'$ns_ at {t} "$node_({node}) setdest {x} {y} {speed}"\n' for node, of in places.items() for t, x, y in of
    )


def _walk(node: int) -> list[tuple[float, float, float]]:
    return [(7.0 * k, 100.0 + 3 * k, 100.0 + 20 * node + k % 5) for k in range(20)]


def test_a_plain_walk_is_not_doubted(tmp_path):
    assert not _notes(tmp_path, _steps({node: _walk(node) for node in range(3)}), "x.tcl")


@pytest.mark.parametrize(
    ("places", "told"),
    [
        (
            [(86350.0, 60, 10), (86390.0, 80, 10), (10.0, 100, 10)],  # past midnight
            "from 86390 to 10 s in line 5): they are carried out in the order of their times",
        ),
        ([(0.0, 60, 10), (50.0, 80, 10), (5.0, 9, 10), (45.0, 7, 10)], "from 50 to 5 s in line 5)"),  # two files in one
        ([(0.0, 60, 10), (5.0, 80, 10), (5.0, 9, 10)], None),
    ],
)
def test_legs_that_step_back_in_time_are_told(tmp_path, places, told):
    found = [note for note in _notes(tmp_path, _steps({0: places}), "x.tcl") if "step back in time" in note]
    assert [
        note.startswith("1 host with setdest that step back in time (the first: host 0, ") and told in note
        for note in found
    ] == [True] * (told is not None)


@pytest.mark.parametrize(("speed", "told"), [(0.2, True), (50.0, False)])
def test_legs_that_no_node_ends_are_told(tmp_path, speed, told):
    walks = {node: [(t, 10 * x, 10 * y) for t, x, y in _walk(node)] for node in range(2)}
    found = [
        note
        for note in _notes(tmp_path, _steps(walks, speed), "x.tcl")
        if "are replaced before the node arrives" in note
    ]
    assert bool(found) is told
    assert not told or found[0].startswith("36 of 40 setdest are replaced before the node arrives, ")


@pytest.mark.parametrize(
    ("place", "told"),
    [
        ((-1, -1), "2 of 63 places are -1, -1 and no others are below 0"),
        ((0, 0), "2 of 63 places are 0, 0, below all others"),
        ((-9999, -9999), "2 of 63 places are -9999, -9999, far from all others"),
    ],
)
def test_places_that_stand_for_none_are_told_as_they_are_written(tmp_path, place, told):
    """A node may not come there before it is sent elsewhere."""
    walks = {node: _walk(node) for node in range(3)}
    walks[1][5:7] = [(t, *place) for t, _, _ in walks[1][5:7]]
    assert any(note.startswith(told) for note in _notes(tmp_path, _steps(walks, 2.0), "x.tcl"))


def test_times_of_a_clock_are_told(tmp_path):
    seconds = range(11 * 3600 + 59 * 60, 12 * 3600 + 120, 7)
    clock = [s // 3600 * 10000 + s // 60 % 60 * 100 + s % 60 for s in seconds]
    walks = {node: [(float(t), 100.0 + 3 * k, 100.0 + 20 * node) for k, t in enumerate(clock)] for node in range(2)}
    assert any(note.startswith("its times could be clock times") for note in _notes(tmp_path, _steps(walks), "x.tcl"))


@pytest.mark.parametrize("sign", [":", " ="])
def test_the_area_of_both_forms_of_setdests_header_is_compared(tmp_path, sign):
    head = f"#\n# nodes: 2, pause: 0.00, max speed: 10.00  max x{sign} 60.00, max y: 200.00\n#\n"
    walks = {node: _walk(node) for node in range(2)}
    assert "hosts reach x = 157 m, but the header says max x: 60" in _notes(tmp_path, head + _steps(walks), "x.tcl")


def test_a_stray_quote_passes_only_after_a_closing_one(tmp_path):
    placed = "$node_(0) set X_ 1\n$node_(0) set Y_ 31"
    _notes(tmp_path, f'{placed}\n$ns_ at 0 "$node_(0) set Z_ 0" "\n', "x.tcl")
    with pytest.raises(mobility.TraceError, match="2: found unclosed quotes"):
        _notes(tmp_path, f'{placed}"\n', "x.tcl")


@pytest.mark.parametrize("line", ['$ns_ at 1 "$node_(0) setdest 10 20 3"# in "km"', "$node_(0) set Z_ 0#in km"])
def test_a_comment_that_is_glued_to_a_command_gets_the_note(tmp_path, line):
    (tmp_path / "x.tcl").write_text(f"$node_(0) set X_ 1\n$node_(0) set Y_ 1\n{line}\n")
    assert any('line 3): comment "in ' in note for note in mobility.read(tmp_path / "x.tcl").notes)


@pytest.mark.parametrize("step", [0.1, 1, 5])
@pytest.mark.parametrize("lost", [range(0), range(10), range(20, 30)])
def test_steps_that_all_cars_of_sumo_lack_are_told(tmp_path, step, lost):
    lives = {0: (0, 40), 1: (15, 35), 2: (60, 80)}  # in steps; the road is empty for a while
    script, activity = "", ""
    for car, (first, last) in lives.items():
        script += f"$node_({car}) set X_ {first}\n$node_({car}) set Y_ 5\n"
        for k in sorted(set(range(first, last)) - set(lost)):
            script += f'$ns_ at {k * step:g} "$node_({car}) setdest {k} 5 200"\n'
        for k, verb in ((first, "start"), (last, "stop")):
            activity += f'$ns_ at {k * step:g} "$g({car}) {verb}"; # SUMO-ID: v{car}\n'
    (tmp_path / "x.ns2mobility.tcl").write_text(script)
    (tmp_path / "x.ns2activity.tcl").write_text(activity)
    assert ("without a setdest" in str(mobility.read(tmp_path / "x.ns2mobility.tcl").notes)) == bool(lost)


@pytest.mark.parametrize("odd", [[], [0], [0, 1], [*range(10), *range(20, 40)]], ids=["unit", "1", "2", "teleported"])
@pytest.mark.parametrize("second", [range(20), range(20, 40)], ids=["leaves", "comes"])
def test_one_odd_node_does_not_hide_that_cars_come_and_go(tmp_path, odd, second):
    script = "".join(f"$node_({car}) set X_ 0\n$node_({car}) set Y_ {car}\n" for car in range(3))
    for car, times in enumerate((range(40), second, odd)):
        script += "".join(f'$ns_ at {t} "$node_({car}) setdest {k} {car} 1"\n' for k, t in enumerate(times))
    (tmp_path / "mobility.tcl").write_text(script)
    assert any("add activity.tcl" in note for note in mobility.read(tmp_path / "mobility.tcl").notes)


@pytest.mark.parametrize("step", [1, 5, 15])
def test_the_lag_of_a_coarse_sumo_export_is_noted(tmp_path, step):
    legs = "".join(f'$ns_ at {t} "$node_(0) setdest {5 + 10 * t} 5 10"\n' for t in range(0, 90, step))
    (tmp_path / "activity.tcl").write_text('$ns_ at 0.0 "$g(0) start"; # SUMO-ID: car\n')
    notes = " ".join(_notes(tmp_path, "$node_(0) set X_ 5\n$node_(0) set Y_ 5\n" + legs, "mobility.tcl"))
    assert (f"({step} s) late" in notes, "cut corners" in notes) == (step > 1, step > 10)
