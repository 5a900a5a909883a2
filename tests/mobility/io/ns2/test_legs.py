"""The bulk parser for generated `setdest` lines agrees with the Tcl parser."""

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility.io.ns2.legs import BulkParser


@pytest.mark.parametrize("numbers", [3, 4])
def test_generated_lines_read_like_indented_ones(tmp_path, monkeypatch, numbers):
    monkeypatch.setattr("roamcast.mobility.io.ns2.reader.BLOCK", 1000)
    rows = np.random.default_rng(1).uniform(0.1, 900, (300, 1 + numbers)).tolist()
    legs = [f'$ns_ at {t} "$node_({k % 3}) setdest {" ".join(map(str, to))}"' for k, (t, *to) in enumerate(rows)]
    assert [line for _, line in BulkParser().extract([legs])] == [*legs[:3], ""]
    for k in range(298, 9, -9):  # a pause, a jump at the time of a leg, and a comment that swallows a leg
        legs[k:k] = ["# pause", f'$ns_ at {rows[k - 1][0]} "$node_(0) set X_ 5"', "# continued \\"]
    found = []
    for indent in ("", " "):
        (tmp_path / "x.tcl").write_text("$node_(0) set Z_ 1\n" + "".join(f"{indent}{leg}\n" for leg in legs))
        movement = mobility.read(tmp_path / "x.tcl")
        found.append(
            (
                movement.warnings,
                [(trajectory.times.tolist(), trajectory.points.tolist()) for trajectory in movement.trajectories],
            )
        )
    assert found[0] == found[1]
    assert {row[0] for row in rows[::3]} <= set(movement.trajectories[0].times)


@pytest.mark.parametrize("number", ["1000000000001.0", "1.2.3", "nan", "٣.0"])
def test_an_invalid_number_is_refused_with_its_line(tmp_path, number):
    lines = [f'$ns_ at 1.0 "$node_(0) setdest {x} 2.0 3.0"\n' for x in ["1.0"] * 500 + [number]]
    (tmp_path / "x.tcl").write_text("".join(lines))
    with pytest.raises(mobility.TraceError, match=f'x.tcl:501: found "{number}"'):
        mobility.read(tmp_path / "x.tcl")
