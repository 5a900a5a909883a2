"""A host whose records have other units than the rest is told; hosts that merely differ are not."""

from __future__ import annotations

import numpy as np
import pytest

from roamcast import mobility


def _told(tmp_path, others: int = 4, heading: str = "x,y", **odd) -> list[str]:
    """Hosts go round in one area, and the one named "odd" does so with its numbers changed."""

    def write(name: str, seconds=1.0, meters=1.0, shift=(0, 0), turn=0.0) -> None:
        times = np.arange(30.0)
        points = 100 + 50 * np.column_stack((np.cos(times / 5 + turn), np.sin(times / 5 + turn)))
        points = (points * meters + shift) * (1e-5 if heading == "lon,lat" else 1)
        rows = "".join(f"{t * seconds},{x},{y}\n" for t, (x, y) in zip(times, points))
        (tmp_path / f"{name}.csv").write_text(f"time,{heading}\n{rows}")

    for host in range(others):
        write(f"h{host}", turn=host)
    write("odd", **odd)
    return [note for note in mobility.read(tmp_path).notes if "other units" in note]


@pytest.mark.parametrize("others", [1, 4])
@pytest.mark.parametrize(
    "odd",
    [
        {"meters": 1e-3},
        {"meters": 100},
        {"meters": 1e-5, "shift": (11.5, 48.1)},
        {"seconds": 1000},
        {"seconds": 1 / 60},
        {"seconds": 1000, "heading": "lon,lat"},
    ],
)
def test_a_host_in_other_units_is_told(tmp_path, others, odd):
    [note] = _told(tmp_path, others, **odd)
    assert "(1, the first: " in note and '"odd"' in note


def test_feet_are_told_only_against_several_hosts(tmp_path):
    assert not _told(tmp_path, 2, meters=3.28)
    assert 'the first: "odd"' in _told(tmp_path, 3, meters=3.28)[0]


@pytest.mark.parametrize(
    "odd",
    [
        {},
        {"meters": 0},  # stands at the origin
        {"meters": 0.01, "shift": (80, 80)},  # parked, with the noise of its GPS
        {"meters": 0.01, "shift": (80, 80), "seconds": 60},  # and with few fixes
        {"meters": 0.01, "heading": "lon,lat"},
        {"meters": 10},  # a car among walkers
        {"seconds": 10},
    ],
)
def test_hosts_that_merely_differ_are_not_told(tmp_path, odd):
    assert not _told(tmp_path, **odd)
