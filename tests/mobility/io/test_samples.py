"""Cleaning single records: order, duplicates, null fixes, spikes and missing heights."""

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import Options
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.samples import Samples
from tests.support.inputs.traces import (
    codes,
    read,
    read_log,
    times_by_host,
    x_at,
)


def walk(errors: dict[int, tuple[float, float]]) -> str:
    """Return a 30 s walk at 1.1 m/s, with other latitudes and longitudes at the given seconds."""
    fixes = {t: (50 + t * 1e-5, 7) for t in range(30)} | errors
    return "time,lat,lon\n" + "".join(f"{t},{lat:.6f},{lon}\n" for t, (lat, lon) in fixes.items())


@pytest.mark.parametrize(
    ("rows", "options", "phrase"),
    [
        ("10,10,2 0,0,2", {}, "sorted by time"),
        ("0,0,2 0,7,7 10,10,2", {}, "duplicate times dropped (1)"),
        ("0,7,7 0,0,2 10,10,2", {"duplicates": "last"}, "duplicate times dropped (1)"),
    ],
)
def test_records_are_sorted_and_deduplicated(tmp_path, rows, options, phrase):
    movement = read(tmp_path, "t,x,y\n" + rows.replace(" ", "\n"), **options)
    assert (x_at(movement, 4), movement.assumptions, movement.warnings) == ([4], (phrase,), ())


def test_two_hosts_without_a_name_column_get_a_warning(tmp_path):
    text = "t,x,y\n" + "".join(f"{t},{t},{y}\n" for t in range(9) for y in (0, 100))
    assert codes(read(tmp_path, text)) == ["conflicting-positions"]
    assert not read(tmp_path, text, duplicates="first").warnings


@pytest.mark.parametrize(
    ("times", "position", "phrase"),
    [
        ([0, 1, 12], (0, 0), "records without a fix skipped"),
        ([9], (50, 7.002), "position spikes dropped"),
        ([9, 10, 11, 20], (50, 7.002), "position spikes dropped"),
        ([0, 1], (48, 11), "position spikes dropped"),  # a stale fix after a cold start
        ([29], (48, 11), "position spikes dropped"),
    ],
)
def test_wrong_fixes_are_dropped_and_counted(tmp_path, times, position, phrase):
    movement = read_log(tmp_path, walk(dict.fromkeys(times, position)))
    assert times_by_host(movement) == {"pi": [t for t in range(30) if t not in times]}
    assert (movement.assumptions, movement.warnings) == ((f"{phrase} ({len(times)})",), ())


@pytest.mark.parametrize(
    ("errors", "options"),
    [
        ({9: (50, 7.0003)}, {}),
        ({t: (50, 7 + (t - 19) * 5e-4) for t in range(20, 30)}, {}),
        ({9: (50, 7.002)}, {"teleports": "line"}),
    ],
    ids=["noise", "a train ride", "by option"],
)
def test_other_fixes_are_kept(tmp_path, errors, options):
    assert times_by_host(read_log(tmp_path, walk(errors), **options)) == {"pi": list(range(30))}


def test_a_missing_height_is_interpolated(tmp_path):
    movement = read(tmp_path, "t,lat,lon,alt\n0,0,0.5,10\n1e3,0,1,\n4e3,0,2,50\n", origin=(0, 0), dimensions=3)
    assert movement.positions(1e3)[0] == pytest.approx([6378137 * np.pi / 180, 0, 20], abs=1e-6)


def test_hosts_on_two_continents_get_a_warning(tmp_path):
    assert codes(read(tmp_path, "t,node,lat,lon\n0,a,50,7\n0,b,40,-74\n")) == ["distorted-distances"]


def test_hold_disables_interpolation_and_stay_keeps_hosts_present(tmp_path):
    samples = Samples(Source(tmp_path, (), Options()))
    samples.add(1, "a", 2, 1, 0)
    samples.add(2, "a", 4, 5, 0)
    movement = samples.movement(span=(0, 9), hold=True, stay=True)
    assert [movement.positions(t)[0, 0] for t in (0, 3.9, 4, 8)] == [1, 1, 5, 5]


def test_zero_degrees_is_a_fix_on_a_walk_near_that_point(tmp_path):
    assert times_by_host(read(tmp_path, "t,lat,lon\n0,0.0001,0.0002\n9,0,0\n")) == {"trace": [0, 9]}


@pytest.mark.parametrize(("count", "dropped"), [(5, 5), (6, 0)])
def test_a_spike_has_at_most_five_fixes(tmp_path, count, dropped):
    movement = read_log(tmp_path, walk(dict.fromkeys(range(9, 9 + count), (50, 7.002))))
    assert len(times_by_host(movement)["pi"]) == 30 - dropped


def test_a_speed_limit_drops_small_spikes_in_meters_too(tmp_path):
    text = "t,x,y\n0,0,0\n1,1,0\n2,2,20\n3,3,0\n4,4,0\n"
    assert times_by_host(read(tmp_path, text)) == {"trace": [0, 1, 2, 3, 4]}
    assert times_by_host(read(tmp_path, text, max_speed=5)) == {"trace": [0, 1, 3, 4]}


def test_a_host_without_heights_gets_the_median_of_the_others(tmp_path):
    movement = read(tmp_path, "node,t,x,y,z\na,0,0,0,10\na,5,0,0,20\na,9,0,0,90\nb,0,4,5,\n")
    assert movement.positions(0).tolist() == [[0, 0, 10], [4, 5, 20]]


def test_a_single_record_at_the_start_of_a_log_places_a_host_unless_absent_hosts_are_down(tmp_path):
    text = "node,t,x,y\nmast,0,5,5\nlate,1,6,6\n" + "".join(f"a,{t},{t},0\n" for t in range(5))
    assert read(tmp_path, text).present(3).tolist() == [True, False, True]
    assert read(tmp_path, text, absent="down").present(3).tolist() == [False, False, True]


def test_an_invalid_position_is_traced_to_its_file_line_and_host(tmp_path):
    for name, longitude in (("a", 7), ("b", 181), ("c", 7)):
        (tmp_path / f"{name}.csv").write_text(f"t,lat,lon\n0,50,{longitude}\n9,50,7\n")
    with pytest.raises(mobility.TraceError, match='b.csv:2: found longitude 181 for host "b"'):
        mobility.read(tmp_path)
