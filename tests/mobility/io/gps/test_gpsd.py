"""gpsd's JSON reports."""

import json

from tests.support.inputs.traces import (
    read_log,
    refusal,
    times_by_host,
)


def tpv(time: float, **fields) -> str:
    return json.dumps({"class": "TPV", "mode": 3, "time": time, "lat": 50, "lon": 7} | fields) + "\n"


def test_torn_repeated_and_empty_reports(tmp_path):
    lines = [
        '{"class":"SKY","satellites":[{"PRN":8}]}\n{"class":"TPV","mode":1}\n',
        tpv(0, mode=1),
        tpv(1, mode=2) + tpv(1, altHAE=150, altMSL=100),
        tpv(2)[:-9] + "\0\xff" + tpv(3, mode=2, alt=0),
        "2024-01-01 00:00:05: " + tpv(5, alt=104),
    ]
    movement = read_log(tmp_path, "".join(lines), dimensions=3)
    assert times_by_host(movement) == {"pi": [1, 3, 5]}
    assert movement.trajectories[0].points[:, 2].tolist() == [
        100,
        102,
        104,
    ]
    assert "damaged lines skipped (2)" in movement.assumptions
    assert not movement.warnings


def test_a_second_device_is_refused(tmp_path):
    assert ":2: found a second device" in refusal(tmp_path, tpv(1, device="a") + tpv(2, device="b"))


def test_a_report_without_a_fix_is_used_on_request_and_null_is_no_value(tmp_path):
    text = tpv(1, mode=1, device="a") + tpv(2, lat=None) + tpv(3, altMSL=None, alt=90, altHAE=140)
    movement = read_log(tmp_path, text, no_fix="use", dimensions=3)
    assert (times_by_host(movement), movement.origin) == ({"pi": [1, 3]}, (50, 7))
    assert movement.positions(3)[0, 2] == 90
    assert {"records without a fix used (1)", "reports without a position skipped (1)"} <= set(movement.assumptions)
