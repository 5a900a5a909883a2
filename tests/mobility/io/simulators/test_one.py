"""The ONE's external movement and location snapshots."""

import pytest

from roamcast import mobility
from tests.support.inputs.traces import (
    codes,
    read,
    sample,
    waypoints,
    x_at,
)


def test_the_header_declares_the_duration(tmp_path):
    short = sample("one/bm_static20_10s.one")
    assert short.duration == 300
    assert short.present(299).all()
    assert not short.warnings
    moved = sample("odd/static20_offset_names.one", time_zero="first")
    assert moved.duration == 300
    assert read(tmp_path, "0 1 0 9 0 9\n0 a 1 1\n5 a 2 1\n").duration == 5


@pytest.mark.parametrize(("last", "warns"), [(160, True), (180, True), (299, False), (300, False)])
def test_samples_that_end_early_get_a_warning(tmp_path, last, warns):
    rows = (f"{t} {h} {t * h} 5\n" for t in range(last + 1) for h in (0, 1) if h or not 10 < t < 160)
    (tmp_path / "x.one").write_text("0 300 0 300 0 300\n" + "".join(rows))
    assert ("incomplete-trace" in codes(mobility.read(tmp_path / "x.one"))) == warns


def test_location_snapshots():
    movement = sample("reference/one_s_positions.txt", time_zero="first")
    assert (movement.names[0], movement.duration, x_at(movement, 0)) == ("p0", 1500, [2299.1379])


def test_the_written_bounds_begin_at_zero_or_below_because_the_one_subtracts_them(tmp_path):
    mobility.write(mobility.Movement(["a"], [waypoints((0, 20, -3), (2, 30, 7))], 2), tmp_path / "x.one", step=2)
    assert (tmp_path / "x.one").read_text().splitlines() == [
        "0.0 2.0 0.0 30.0 -3.0 7.0",
        "0.0 a 20.0 -3.0",
        "2.0 a 30.0 7.0",
    ]


def test_a_host_that_misses_a_snapshot_is_absent_and_an_empty_last_one_counts(tmp_path):
    movement = read(tmp_path, "[0]\na 1 2\n[10]\n[20]\na 5 6\n[30]\n")
    assert (x_at(movement, 0, 10, 20, 25), movement.duration) == ([1, None, 5, None], 30)
