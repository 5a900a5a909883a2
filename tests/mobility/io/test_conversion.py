"""Writing traces: exact round trips, stated losses, and protection of existing files."""

from dataclasses import replace

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast import mobility
from roamcast.mobility import FORMATS, Movement, TraceError, Trajectory
from roamcast.mobility.geo import Origin
from roamcast.mobility.io.base import Capabilities, Target
from roamcast.mobility.io.conversion import fit
from tests.mobility.io.rows import rows_by_host
from tests.support.examples import examples
from tests.support.inputs.traces import (
    sample,
    waypoints,
    x_at,
)

coordinates = st.floats(-1e4, 1e4, allow_subnormal=False).map(lambda value: round(value, 6))


@st.composite
def movements(draw, dimensions=None, jumps=True, absence=True):
    d = dimensions or draw(st.sampled_from([2, 3]))
    parts = []
    for _ in range(draw(st.integers(1, 4))):
        steps = draw(st.lists(st.floats(0.0 if jumps else 0.5, 50.0).map(lambda v: round(v, 5)), max_size=6))
        times = np.cumsum([draw(st.sampled_from([0.0, 0.0, 3.25])), *steps])
        points = draw(st.lists(st.tuples(*[coordinates] * d), min_size=len(times), max_size=len(times)))
        presence = draw(st.sampled_from([None, [(2.0, 9.5)], [(-np.inf, 5.0), (8.0, np.inf)]])) if absence else None
        parts.append(mobility.Trajectory(times, np.array(points), presence))
    return mobility.Movement([str(k) for k in range(len(parts))], parts, draw(st.integers(0, 400)) / 4)


def assert_same_movement(one: mobility.Movement, other: mobility.Movement, tolerance: float) -> None:
    assert (one.names, one.duration, one.dimensions) == (other.names, other.duration, other.dimensions)
    for a, b in zip(one.trajectories, other.trajectories):
        end = max(a.times[-1], b.times[-1], *a.presence[np.isfinite(a.presence)], 0.0) + 1
        for t in [*a.times, *np.linspace(0, end, 23)]:
            if tolerance or not (np.isclose(t, a.times).sum() > 1):  # at a jump either side may hold
                assert a.position(t) == pytest.approx(b.position(t), abs=tolerance, nan_ok=True), t


def _pair(presence=None, zero=0.0, x=500.0):
    times = zero + np.array([0.0, 10])
    points = np.array([[x, 0], [x + 10, 0]])
    return Movement(["b", "a"], [Trajectory(times, points, presence), Trajectory(times, points)], zero + 10)


@settings(max_examples=examples(80), deadline=None)
@given(movements(absence=False), st.sampled_from(["x.movements", "x.movements.gz"]))
def test_bonnmotion_reads_back_exactly(tmp_path_factory, movement, name):
    path = tmp_path_factory.mktemp("bm") / name
    mobility.write(movement, path)
    back = mobility.read(path, time_zero="file")
    assert (back.names, back.duration, back.dimensions) == (
        movement.names,
        movement.duration,
        movement.dimensions,
    )
    for a, b in zip(movement.trajectories, back.trajectories):
        assert (a.times == b.times).all()
        assert (a.points == b.points).all()


@pytest.mark.extended
@settings(max_examples=examples(80), deadline=None)
@given(movements())
def test_bonnmotion_keeps_absences(tmp_path_factory, movement):
    path = tmp_path_factory.mktemp("da") / "x.movements"
    mobility.write(movement, path)
    back = mobility.read(path, time_zero="file")
    assert_same_movement(movement, back, 1e-6)


@pytest.mark.extended
@settings(max_examples=examples(80), deadline=None)
@given(movements(jumps=False, absence=False))
def test_ns2_reads_back_within_rounding(tmp_path_factory, movement):
    path = tmp_path_factory.mktemp("ns") / "x.ns_movements"
    mobility.write(movement, path)
    back = mobility.read(path, time_zero="file")
    assert (back.names, back.duration) == (movement.names, movement.duration)
    for t in np.linspace(0.0, 310.0, 57):
        one, other = movement.positions(t), back.positions(t)
        assert one[:, : back.dimensions] == pytest.approx(other, abs=1e-5)
        assert not one[:, back.dimensions :].any()  # a file with all z at 0 is flat


def test_absences_that_a_format_cannot_hold(tmp_path):
    flat = mobility.Trajectory(np.zeros(1), np.zeros((1, 2)), [(0.0, 5.0)])
    [loss] = mobility.write(mobility.Movement(["1"], [flat], 9.0), tmp_path / "x.scen")
    assert "absences of 1 of 1 hosts are lost" in str(loss)
    high = mobility.Trajectory(np.zeros(1), np.zeros((1, 3)), [(0.0, 5.0)])
    [loss] = mobility.write(mobility.Movement(["0"], [high], 9.0), tmp_path / "x.movements")
    assert "only Roamcast understands" in str(loss)
    assert not mobility.read(tmp_path / "x.movements").warnings


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("name", ["x.ns2mobility.tcl", "x.ns_movements.gz", "x.fcd.xml", "x.fcd.csv"])
def test_absences_survive_writing(tmp_path, name):
    mobility.write(sample("fcd/sumo30.fcd.xml.xz"), tmp_path / name)
    back = mobility.read(tmp_path / name)
    found, expected = (
        [one.positions(t) for t in np.arange(0, 299, 0.5)] for one in (back, sample("fcd/sumo30.fcd.xml.xz"))
    )
    np.testing.assert_allclose(found, expected, atol=1e-6)


def test_an_activity_file_is_replaced_along_with_its_script(tmp_path):
    for presence, expected in (([(-9, -8), (-5, 2), (6, 8)], [1, None, 7]), ([], [None] * 3), (None, [1, 4, 7])):
        trajectory = Trajectory(np.array([0.0, 9]), np.array([[0.0, 0], [9, 0]]), presence)
        losses = mobility.write(Movement(["0"], [trajectory], 9), tmp_path / "x.tcl")
        assert [loss.kind for loss in losses] == ["dialect"] * (presence is not None)
        assert x_at(mobility.read(tmp_path / "x.tcl"), 1, 4, 7) == expected


def test_a_fixed_host_among_cars_survives_ns2(tmp_path):
    rows = [f"{t},0,500,500\n" for t in range(60)]
    rows += [f"{t},{k},{200 + t * t / 7},20\n" for k in (1, 2, 3) for t in range(5 * k, 20 + 10 * k)]
    (tmp_path / "t.csv").write_text("time,node,x,y\n" + "".join(rows))
    mobility.write(mobility.read(tmp_path / "t.csv", absent="down"), tmp_path / "t.ns_movements")
    assert len(mobility.read(tmp_path / "t.ns_movements").names) == 4


@pytest.mark.parametrize(("motion", "error"), [("samples", 3), ("steps", 8), ("static", 8)])
def test_the_sampling_error_is_exact(tmp_path, motion, error):
    corner = Movement(["0"], [Trajectory(np.arange(3.0), np.array([[0, 0], [4, 3], [8, 0]]))], 2)
    _, [loss] = fit(
        corner, replace(FORMATS["csv"], capabilities=Capabilities(motion=motion)), Target(tmp_path, 2.0), None
    )
    assert (loss.kind, loss.meters) == ("sampling", pytest.approx(error))


def test_contacts_need_a_range_and_cannot_become_positions(tmp_path):
    pair = Movement(["0", "1"], [Trajectory(np.zeros(1), np.zeros((1, 2)))] * 2, 2)
    format = replace(FORMATS["csv"], capabilities=Capabilities(motion="contacts"))
    target = Target(tmp_path, 1.0)
    with pytest.raises(TraceError, match="give a radio range"):
        fit(pair, format, target, None)
    contacts, [loss] = fit(pair, format, target, 5.0)
    assert (contacts.links.tolist(), loss.kind) == ([(0, 1, 0, 2)], "positions")
    with pytest.raises(TraceError, match="a contact trace has none"):
        fit(contacts, FORMATS["csv"], target, None)


@pytest.mark.parametrize("name", ["t.contacts", "t.conn", "t.linkdump"])
def test_a_snapshot_keeps_its_contacts(tmp_path, name):
    snapshot = Movement(["1", "2", "3"], [waypoints((0, x, 0)) for x in (0, 50, 500)], 0)
    assert "written for 1 s" in str(mobility.write(snapshot, tmp_path / name, radius=100))
    assert mobility.read(tmp_path / name).contacts(100).tolist() == [(0, 1, 0, 1)]


@pytest.mark.parametrize("name", ["t.csv", "t.one", "t.scen", "t.contacts"])
def test_a_trace_that_starts_late_is_written_in_full(tmp_path, name):
    trajectories = [waypoints((1000, 0, 0), (1040, 400, 0)), waypoints((1000, 400, 0), (1040, 400, 0))]
    mobility.write(Movement(["1", "2"], trajectories, 40), tmp_path / name, radius=100 if "contacts" in name else None)
    [(_, _, *span)] = mobility.read(tmp_path / name, time_zero="file").contacts(100).tolist()
    assert span == pytest.approx([1030, 1040])


@pytest.mark.parametrize(
    ("name", "trajectory", "words"),
    [
        ("t.tcl", waypoints((0, 0, 0, 5), (9, 9, 9, 6)), "ns-3 skips"),
        ("t.tcl", waypoints((0, 0, 0), (9, 9, 9), presence=[(2, 5)]), "activity file"),
        ("t.movements", waypoints((0, 0, 0), (9, 9, 9), presence=[(2, 5)]), "DisasterArea"),
        ("t.scen", waypoints((-5, 0, 0), (9, 9, 9)), "first 5 s are before 0"),
    ],
)
def test_features_that_other_programs_miss_are_reported(tmp_path, name, trajectory, words):
    assert words in " ".join(map(str, mobility.write(Movement(["1"], [trajectory], 9), tmp_path / name)))
    plain = Movement(["1"], [waypoints((0, 0, 0), (9, 9, 9))], 9)
    assert {loss.kind for loss in mobility.write(plain, tmp_path / f"plain{name}")} <= {"names"}


@pytest.mark.parametrize(
    ("name", "point", "words"),
    [("x.ns2", (-1, 5), "ns-2 refuses"), ("x.scen", (5, -1), "CORE stops"), ("x.one", (5, 5, 5), "The ONE ignores")],
)
def test_coordinates_that_other_programs_reject_are_reported(tmp_path, name, point, words):
    def dialects(end: tuple[int, ...]) -> list[str]:
        trajectory = Trajectory(np.array([0.0, 2]), np.array([np.ones(len(end)), end]))
        losses = mobility.write(Movement(["1"], [trajectory], 2.0), tmp_path / name)
        return [loss.message for loss in losses if loss.kind == "dialect"]

    assert [words in message for message in dialects(point)] == [True]
    assert not dialects((5, 5))


def test_gps_writers_report_or_refuse_losses(tmp_path):
    def lost(names, file, span=(-np.inf, np.inf), start=0.0, **options):
        trajectory = Trajectory(np.array([start, 9]), np.eye(2), [span])
        movement = Movement(list(names), [trajectory] * len(names), 9, origin=Origin(-33.9999999999, -70))
        return " ".join(map(str, mobility.write(movement, tmp_path / file, **options)))

    assert "name is lost" in lost("a", "b.nmea")
    assert "lost" not in lost("a", "a.nmea")
    assert "3400.000000,S" in (tmp_path / "a.nmea").read_text()
    assert "order of the hosts" in lost("ba", "two.gpsd.gz")
    assert (tmp_path / "two.gpsd.gz" / "a.gpsd.gz").read_bytes().startswith(b"\x1f\x8b")
    assert "from 2 s to 5 s" in lost("a", "a.gpx", (2, 5))
    for message, options in {
        "never present": {"format": "kml", "span": (20, 30)},
        "at any sample": {"format": "gpsd", "span": (2.1, 2.2)},
        "outside 1970": {"format": "nmea", "start": -1.0},
    }.items():
        with pytest.raises(TraceError, match=message):
            lost("ab", "refused", **options)
    assert not (tmp_path / "refused").exists()


@pytest.mark.parametrize("format", ["nmea", "gpsd"])
def test_a_log_reports_a_lost_last_sample(tmp_path, format):
    (tmp_path / "t.csv").write_text("t,host,lat,lon\n0,a,48.1,11.5\n10,a,48.1001,11.5\n")
    movement = mobility.read(tmp_path / "t.csv")
    leaving = [
        Trajectory(trajectory.times, trajectory.points, np.array([[0.0, 10.0]])) for trajectory in movement.trajectories
    ]
    losses = mobility.write(movement.replace(trajectories=leaving), tmp_path / "a.txt", format, step=1)
    assert mobility.read(tmp_path / "a.txt", format=format, time_zero="first").duration == 9
    assert "the last sample is at 9 s of 10 s" in map(str, losses)


@pytest.mark.parametrize("name", ["x.fcd", "x.fcd.csv"])
@pytest.mark.parametrize(("presence", "names"), [([(3, 9)], ["a", "b"]), ([(0, 9)], ["b", "a"])])
def test_a_change_of_order_is_stated(tmp_path, name, presence, names):
    losses = mobility.write(_pair(presence), tmp_path / name)
    assert mobility.read(tmp_path / name).names == names
    assert ("order of appearance" in str(losses)) == (names != ["b", "a"])


@pytest.mark.parametrize("names", [["1", "01"], ["01", "1"], ["n1", "n01"], ["n01", "n1"]])
@pytest.mark.parametrize("format", ["fcd", "nmea", "dtnsim2"])
def test_hosts_with_the_same_number_keep_their_order_or_the_loss_is_stated(tmp_path, names, format):
    movement = _pair([3, 99]).replace(names=names, origin=Origin(50, 7))
    lost = mobility.write(movement, tmp_path / "x", format, radius=5 if format == "dtnsim2" else None)
    assert mobility.read(tmp_path / "x", format).names == names or any("order" in str(loss) for loss in lost)


@pytest.mark.parametrize(
    ("name", "format"),
    [("x.txt", "kaist"), ("x.txt", "cabspotting"), ("x.haggle", None), ("x.tij", None), ("x.mob", None)],
)
def test_a_format_that_is_only_read_is_refused_with_the_others_that_would_work(tmp_path, name, format):
    with pytest.raises(TraceError, match='can only be read; give "bonnmotion" or .*"contacts"'):
        mobility.write(_pair(), tmp_path / name, format)
    assert not list(tmp_path.iterdir())


def test_an_unreadable_trace_is_not_written(tmp_path):
    with pytest.raises(TraceError, match="too far for degrees"):
        mobility.write(_pair(x=3e7).replace(origin=Origin(50, 7)), tmp_path / "x.gpx")
    with pytest.raises(TraceError, match="no host is present"):
        mobility.write(_pair([(0.2, 0.8)]).first(1), tmp_path / "x.fcd")
    with pytest.raises(TraceError, match="no name"):
        mobility.write(_pair(), ".", "ns2")


@pytest.mark.parametrize("name", ["x.tcl", "x.scen", "x.movements"])
def test_unix_times_count_from_the_first_move(tmp_path, name):
    mobility.write(_pair([(1.6e9 + 3, np.inf)], zero=1.6e9), tmp_path / name)
    back = mobility.read(tmp_path / name)
    assert (back.time_offset, back.duration) == (1.6e9, 10)
    assert back.positions(4)[:, 0] == pytest.approx([504, 504])
    assert back.present(1).tolist() == [name == "x.scen", True]


@pytest.mark.parametrize(
    ("name", "format", "other", "problem"),
    [
        ("x.movements", None, "x.params", "overwritten"),
        ("mobility.tcl", None, "activity.tcl", "overwritten"),
        ("x.movements", None, "x.movements.params", "part of the new trace"),
        ("x.scen", None, "x.scen.ns2activity.tcl", "part of the new trace"),
        ("", "mininet-wifi", "old.txt", "new or empty folder"),
    ],
)
def test_unrelated_files_are_not_overwritten_or_used_as_side_files(tmp_path, name, format, other, problem):
    (tmp_path / other).write_text("mine")
    with pytest.raises(TraceError, match=problem):
        mobility.write(_pair(), tmp_path / name, format)
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == {other: "mine"}


def test_a_jump_becomes_a_move_of_a_millisecond_that_ends_at_its_time(tmp_path):
    jumping = waypoints((0, 0, 0), (4, 4000, 0), (4, 50, 7), (4.0005, 60, 7), (4.0005, 90, 9), (8, 90, 9))
    fitted, [loss] = fit(Movement(["a"], [jumping], 8), FORMATS["csv"], Target(tmp_path, 1.0), None)
    expected = [[0, 0, 0], [3.999, 3999, 0], [4, 50, 7], [4.0005, 90, 9], [8, 90, 9]]
    assert rows_by_host(fitted)["a"] == pytest.approx(np.array(expected))
    assert str(loss) == "jumps (2) become moves of at most 0.001 s"


def test_a_track_keeps_the_first_arrival_and_the_last_departure_of_a_host(tmp_path):
    movement = _pair([(1, 3), (6, 8)]).replace(origin=Origin(50, 7))
    fitted, losses = fit(movement, FORMATS["gpx"], Target(tmp_path, 1.0), None)
    assert fitted.trajectories[0].presence.tolist() == [[1, 8]]
    assert list(map(str, losses)) == [
        "absences of 1 of 2 hosts are lost: hosts exist from their first appearance to their last",
        "positions are rounded by up to 0.001 m",
        "the origin is not stored; read the file with origin = [50, 7] to get the same x and y",
    ]


def test_a_static_format_takes_the_positions_at_time_zero(tmp_path):
    paths = [waypoints((0, 1, 1), (9, 1, 2)), waypoints((-5, 0, 0), (5, 6, 8), (9, 15, 9))]
    fitted, losses = fit(Movement(["1", "2"], paths, 9), FORMATS["imn"], Target(tmp_path, 1.0), None)
    assert rows_by_host(fitted) == {"1": [[0, 1, 1]], "2": [[0, 3, 4]]}
    assert [(loss.kind, loss.meters) for loss in losses] == [("duration", 0), ("sampling", 13)]


def test_a_link_table_becomes_contacts_that_end_with_the_trace(tmp_path):
    (tmp_path / "t.csv").write_text("t,src,dst,pdr\n0,a,b,0.5\n3,b,c,1\n4,a,b,0\n9,b,c,0.9\n")
    losses = mobility.write(mobility.read(tmp_path / "t.csv"), tmp_path / "t.contacts")
    assert [loss.kind for loss in losses] == ["links"]
    assert mobility.read(tmp_path / "t.contacts").links.tolist() == [(0, 1, 0, 4), (1, 2, 3, 9)]


def test_the_step_spaces_the_samples_and_hosts_that_miss_them_all_are_counted(tmp_path):
    losses = mobility.write(_pair([(5, 7)]), tmp_path / "x.fcd.csv", step=4)
    assert rows_by_host(mobility.read(tmp_path / "x.fcd.csv")) == {"a": [[0, 500, 0], [4, 504, 0], [8, 508, 0]]}
    assert list(map(str, losses)) == [
        "positions are sampled every 4 s, and are off by up to 0 m in between",
        "hosts come and go only at the times of samples, and hosts that are present at none (1) are lost",
        "the last sample is at 8 s of 10 s",
    ]


@pytest.mark.parametrize(
    ("name", "options", "problem"),
    [
        ("x.csv", {"step": 2}, "csv is not sampled"),
        ("x.csv", {"radius": 5}, "only serves to turn positions into contacts"),
        ("x.gpx", {}, "gpx needs degrees"),
        ("x.one", {"step": 1e-6}, "use a longer step"),
        ("x.unknown", {}, "the name does not indicate the format"),
    ],
)
def test_an_option_that_does_not_fit_the_format_is_refused(tmp_path, name, options, problem):
    with pytest.raises(TraceError, match=problem):
        mobility.write(_pair(), tmp_path / name, **options)


@pytest.mark.parametrize(("kept", "name"), [("x.movements", "x.movements"), ("hosts", "hosts/new.csv")])
def test_the_input_of_a_conversion_is_never_changed(tmp_path, kept, name):
    (tmp_path / "hosts").mkdir()
    (tmp_path / "x.movements").write_text("0 1 2\n")
    with pytest.raises(TraceError, match="would change the input"):
        mobility.write(_pair(), tmp_path / name, keep=tmp_path / kept)
