"""SUMO's gpsdat."""

from tests.mobility.io.rows import rows_by_host
from tests.support.inputs.traces import read

ROWS = "car\t2026-11-27 00:00:00\t7.1\t50.7\t70\t0.0\n\ncar\t2026-11-27 00:00:04\t7.1\t50.7\t70\t0.0\n"


def test_the_option_says_whether_x_and_y_are_degrees(tmp_path):
    assert read(tmp_path, ROWS, coordinates="degrees").origin == (50.7, 7.1)
    assert rows_by_host(read(tmp_path, ROWS, coordinates="meters")) == {"car": [[0, 7.1, 50.7], [4, 7.1, 50.7]]}
