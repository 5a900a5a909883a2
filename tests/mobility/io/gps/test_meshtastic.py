"""Meshtastic's range test. The data is made up."""

import numpy as np
import pytest

from tests.support.inputs.traces import read, times_by_host

HEADER = "time,from,sender name,sender lat,sender long,rx lat,rx long,rx elevation,rx snr,distance,hop limit,payload"


def test_the_apps_file_has_a_fixed_sender_and_a_receiver_that_walks(tmp_path):
    moments = ["2026-05-03,23:59:30", "2026-05-04,00:00:00", "2026-05-04,00:05:00"]
    rows = [f"{at},1111,Base,47.5,9.7,{47.5 + k * 0.0022},9.7,410,8,0,3,seq {k}" for k, at in enumerate(moments)]
    movement = read(tmp_path, "\n".join([f"date,{HEADER}", *rows]))
    assert (movement.names, movement.duration, movement.warnings) == (["Base", "receiver"], 330, ())
    assert np.hypot(*(movement.positions(330) - movement.positions(0)).T) == pytest.approx([0, 489], abs=0.5)


def test_the_firmwares_file_may_lack_fixes_and_distinct_names(tmp_path):
    rows = ["10:00:00,1,Pi,47.5,9.7,0,0", "10:00:10,2,Pi,47.5,9.7,47.5,9.7", "10:00:20,3,Car,47.5,9.7,47.5,9.7"]
    movement = read(tmp_path, "\n".join([HEADER, *(f'{row},410,8,0,3,"a, b"' for row in rows)]))
    assert times_by_host(movement) == {"1": [0], "2": [10], "Car": [20], "receiver": [10, 20]}
