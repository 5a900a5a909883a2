"""Absurd readings are refused, and unusual movements are not."""

import math
from random import Random

import pytest

from roamcast.mobility import TraceError
from tests.support.inputs.traces import read, refusal

UNIX = 1_780_000_000
DAY = 86_400


def track(step, meters, start=0, count=60, noise=0.0, header="time,x,y"):
    """Return a table of a host that covers `meters` from one row to the next, which is `step` later."""
    rng = Random(1)
    rows = (
        f"{start + k * step},{k * meters + rng.gauss(0, noise):.2f},{rng.gauss(0, noise):.2f}" for k in range(count)
    )
    return "\n".join([header, *rows])


@pytest.mark.parametrize(
    ("text", "unit", "seconds"),
    [
        (track(10**6, 10, 150 * 10**6), "us", 59),
        (track(10**6, 0, 150 * 10**6, noise=0.5), "us", 59),
        (track(10**6, 10, 1500 * 10**6), "us", 59),
        (track(200_000, 0.3), "us", 11.8),
        (track(1000, 1.4), "ms", 59),
        (track(10**9, 10), "ns", 59),
    ],
    ids=["drone", "hovering drone", "drone that seems to fly in 2017", "fast logger", "walker", "robot"],
)
def test_a_trace_in_which_nobody_moves_names_the_likely_unit(tmp_path, text, unit, seconds):
    assert f'use time_unit = "{unit}" if it lasts {seconds} s, or insist with time_unit = "s"' in refusal(
        tmp_path, text
    )
    assert read(tmp_path, text, time_unit=unit).duration == pytest.approx(seconds)
    assert read(tmp_path, text, time_unit="s").duration > 3600


@pytest.mark.parametrize(
    ("text", "problem", "keys"),
    [
        (track(1, 147), 'over 100 m/s; state the unit, as in length_unit = "cm"', {"length_unit": "cm"}),
        (track(1, 147), 'insist with teleports = "line"', {"teleports": "line"}),
        ("t,x,y\n" + "".join(f"{k},{k + 147 * (k % 2)},0\n" for k in range(20)), "to and fro", {"teleports": "line"}),
        (track(1, 1, UNIX) + "\n0,7,7", 'leap by 56 years; .* gaps = "down"', {"gaps": "down"}),
    ],
    ids=["centimeters", "aircraft", "two tracks", "unset clock"],
)
def test_an_absurd_movement_is_refused_until_a_key_explains_it(tmp_path, text, problem, keys):
    with pytest.raises(TraceError, match=problem):
        read(tmp_path, text)
    assert len(read(tmp_path, text, **keys)) == 1


@pytest.mark.extended_after(10)
@pytest.mark.parametrize("time_zero", ["first", "file"])
@pytest.mark.parametrize(
    "text",
    [
        track(1, 70),
        track(0.1, 3, noise=2),
        "t,x,y\n" + "".join(f"{k},{40 * math.cos(k / 2):.1f},{40 * math.sin(k / 2):.1f}\n" for k in range(60)),
        "t,x,y\n" + "".join(f"{20 * k},{500 * (k % 2)},0\n" for k in range(20)),
        track(1, 240, UNIX, header="time,x (m),y (m)"),
        track(DAY + 7, 0, UNIX, 900, noise=8),
        track(3600, 0, count=10_000, noise=8),
        track(3600, 20, UNIX),
        track(600, 5, header="time (s),x,y"),
    ],
    ids=["car", "noisy drone", "circling drone", "patrol", "aircraft", "dated sensor", "sensor", "cow", "glacier"],
)
def test_cars_drones_and_resting_sensors_pass(tmp_path, text, time_zero):
    assert len(read(tmp_path, text, time_zero=time_zero)) == 1


def test_the_nanoseconds_of_a_simulation_are_no_unix_milliseconds(tmp_path):
    message = refusal(tmp_path, track(10**9, 1, count=200))
    assert 'use time_unit = "ns" if it lasts 199 s, or insist with time_unit = "ms"' in message
