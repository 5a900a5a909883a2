"""The Cabspotting and KAIST data sets."""

import shutil

import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.support.inputs.traces import (
    TRACES,
    degrees,
    times_by_host,
)


def test_a_cabspotting_folder_is_read(tmp_path):
    shutil.copy(TRACES / "derived/cab.txt", tmp_path / "new_a.txt")
    (tmp_path / "_cabs.txt").write_text('<cab id="a" updates="16"/>\n')
    movement = mobility.read(tmp_path, time_zero="file")
    assert times_by_host(movement) == {"new_a": list(range(1714557600, 1714557656, 5))}
    assert degrees(movement)[0] == pytest.approx([50.7, 7.1], abs=1e-9)
    (tmp_path / "new_b.txt").write_text("50.7 7.1 0 1714557600\n50.7 7.\n")
    with pytest.raises(TraceError, match="new_b.txt:2: "):
        mobility.read(tmp_path)


def test_a_kaist_folder_is_read(tmp_path):
    for count in (3, 4):
        rows = [f"  {3 * k}.0000e+001\t -{k}.0000e+000\t  5.0000e+000\t\r\n" for k in range(count)]
        (tmp_path / f"KAIST_30sec_00{count}.txt").write_text("".join(rows))
    movement = mobility.read(tmp_path)
    assert movement.positions(45).tolist() == [[-1.5, 5]] * 2
    assert movement.present(61).tolist() == [False, True]


def test_hidden_files_are_not_hosts(tmp_path):
    for name in ("a.txt", "._a.txt", ".DS_Store"):
        (tmp_path / name).write_text("0 5 5\n")
    assert mobility.read(tmp_path, "kaist").names == ["a"]
