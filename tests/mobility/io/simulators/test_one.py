"""The ONE's external movement and location snapshots."""

from __future__ import annotations

import pytest

from roamcast import mobility
from tests.support.inputs.traces import (
    codes,
    read,
    sample,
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
