"""Meshtastic's range test. The data is made up."""

from datetime import timedelta

import numpy as np
import pytest

from tests.support.inputs.traces import read, refusal, times_by_host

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


def walk(start, steps, name="Base"):
    """Return the firmware's rows for a receiver that walks north at 1.5 m/s, from `start` s after midnight."""
    clocks = (str(timedelta(seconds=start + 15 * row)).zfill(8) for row in range(len(steps)))
    return [f'{at},-7,{name},48.1,11.5,{48.1 + k * 2e-4:f},11.5,500,6.25,0,3,"seq {k}"' for at, k in zip(clocks, steps)]


@pytest.mark.parametrize(
    ("rows", "sender", "duration"),
    [
        (walk(40, range(3)) + walk(43245, range(3, 20)), "Base", 285),
        (walk(40, range(3)) + walk(43245, range(50, 67)), "Base", 240),
        (walk(43200, range(20), "Base, roof"), "Base, roof", 285),
    ],
    ids=["clock set on the way", "clock set elsewhere", "comma"],
)
def test_the_firmware_may_set_its_clock_late_and_quotes_no_name(tmp_path, rows, sender, duration):
    movement = read(tmp_path, "\n".join([HEADER, *rows]))
    assert (movement.names, movement.duration) == ([sender, "receiver"], duration)


def test_the_walks_of_two_days_are_not_interleaved(tmp_path):
    rows = walk(43200, range(20)) + walk(43300, range(40, 60))
    assert "leaps to and fro at up to 147 m/s" in refusal(tmp_path, "\n".join([HEADER, *rows]))
