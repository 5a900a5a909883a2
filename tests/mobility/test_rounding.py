"""What is equal in a file's decimal numbers stays equal, although floating point rounds them."""

from __future__ import annotations

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility.trajectory import Trajectory


@pytest.mark.parametrize("east", [0, 5_500_000])
@pytest.mark.parametrize("speed", [1.2, 10, 13.89])
@pytest.mark.parametrize("step", [0.1, 1])
def test_a_convoy_exactly_one_range_apart_stays_together(tmp_path, east, speed, step):
    times = np.arange(60) * step
    rows = (f"{t:.1f},{host},{east + 100 * host + speed * t:.3f},7\n" for t in times for host in range(5))
    (tmp_path / "t.csv").write_text("t,host,x,y\n" + "".join(rows))
    movement = mobility.read(tmp_path / "t.csv")
    assert movement.contacts(100.0).tolist() == [(host, host + 1, 0.0, movement.duration) for host in range(4)]
    assert not len(movement.contacts(99.99999))


@pytest.mark.parametrize("first", [0, 1_700_000_000.37])
@pytest.mark.parametrize("step", [0.1, 10.24])
def test_sightings_one_step_apart_are_one_contact(tmp_path, first, step):
    (tmp_path / "t.contacts").write_text("".join("0 1 {0:.2f} {0:.2f}\n".format(first + k * step) for k in range(300)))
    assert len(mobility.read(tmp_path / "t.contacts", step=step, time_zero="first").links) == 1


@pytest.mark.parametrize("first", [0.1, 0.3, 19.7, 1_700_000_000.3])
@pytest.mark.parametrize("by", ["time_zero", "start"])
def test_a_shifted_trace_equals_one_that_begins_at_zero(tmp_path, first, by):
    def read(name: str, head: str, row: str, zero: float, **options: object) -> mobility.Movement:
        (tmp_path / name).write_text(head + "".join(row.format(n, zero, zero + n) for n in range(1, 70)))
        movement = mobility.read(tmp_path / name, time_zero="first" if by == "time_zero" else "file", **options)
        return movement.window(0 if by == "time_zero" else zero, 68.5)

    row = "{1:.1f},{0},5,5\n{2:.1f},{0},5,9\n"
    ways = [read("t.csv", "t,host,x,y\n", row, zero, absent="down").trajectories for zero in (0, first)]
    for one, other in zip(*ways, strict=True):
        assert (one.times.tolist(), one.lives.tolist()) == (other.times.tolist(), other.lives.tolist())
    one, other = (read("t.contacts", "", "0 {0} {1:.1f} {2:.1f}\n", zero).links.tolist() for zero in (0, first))
    assert one == other


@pytest.mark.parametrize(("unit", "tenth"), [("ms", 10**2), ("us", 10**5), ("ns", 10**8)])
def test_times_in_small_units_equal_those_in_seconds(tmp_path, unit, tenth):
    (tmp_path / "t.csv").write_text("t,host,x,y\n" + "".join(f"{k * tenth},a,{k},5\n" for k in range(400)))
    (way,) = mobility.read(tmp_path / "t.csv", time_unit=unit).trajectories
    assert way.times.tolist() == [k / 10 for k in range(400)]


def test_a_step_of_exactly_max_gap_is_no_gap(tmp_path):
    (tmp_path / "t.csv").write_text("t,host,x,y\n" + "".join(f"{k / 10},a,{k},5\n" for k in range(400)))
    assert [len(mobility.read(tmp_path / "t.csv", max_gap=most).trouble) for most in (0.1, 0.099)] == [0, 1]


@pytest.mark.parametrize("format", ["nmea", "gpsd", "kaist", "cabspotting"])
def test_a_log_says_that_it_ends_early_if_its_host_leaves_at_the_last_sample(tmp_path, format):
    (tmp_path / "t.csv").write_text("t,host,lat,lon\n0,a,48.1,11.5\n10,a,48.1001,11.5\n")
    movement = mobility.read(tmp_path / "t.csv")
    leaving = [Trajectory(way.times, way.points, np.array([[0.0, 10.0]])) for way in movement.trajectories]
    losses = mobility.write(movement.replace(trajectories=leaving), tmp_path / "a.txt", format, step=1)
    assert mobility.read(tmp_path / "a.txt", format=format, time_zero="first").duration == 9
    assert "the last sample is at 9 s of 10 s" in map(str, losses)


@pytest.mark.parametrize("bits", [32, 64])
@pytest.mark.parametrize("axes", [("lat", "lon"), ("x", "y")])
def test_degrees_in_short_floats_are_noted(tmp_path, bits, axes):
    places = np.array([[-33.8, -33.8001], [151.2, 151.2001]], f"float{bits}")
    pq.write_table(pa.table({"t": [0, 9], "host": ["a", "a"], **dict(zip(axes, places))}), tmp_path / "t.parquet")
    assert ("32 bits" in str(mobility.read(tmp_path / "t.parquet").notes)) == (bits == 32 and "lat" in axes)
    assert ("32 bits" in str(mobility.read(tmp_path / "t.parquet", columns="time,node,lat,lon").notes)) == (bits == 32)


@pytest.mark.parametrize(
    ("written", "unit"),
    [
        ("ms", "ms"),
        (" (mSec)", "ms"),
        (" (mS)", "ms"),
        ("MSec", "ms"),
        ("_uS", "us"),
        (" (\u00b5s)", "us"),
        ("_\u03bcsec", "us"),
    ],
)
def test_a_heading_keeps_the_prefix_of_its_unit(tmp_path, written, unit):
    (path := tmp_path / "t.contacts").write_text(f"a,b,start{written},end{written}\n1,2,0,30000000\n", "utf-8")
    with pytest.raises(mobility.TraceError, match=f'time_unit = "{unit}"'):
        mobility.read(path)
    assert mobility.read(path, time_unit=unit).duration == {"ms": 30000, "us": 30}[unit]
