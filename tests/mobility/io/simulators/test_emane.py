"""EMANE's event logs."""

from __future__ import annotations

import pytest

from tests.support.traces import (
    codes,
    read,
    refusal,
    x_at,
)


def test_a_location_holds_until_the_next(tmp_path):
    events = ["-Inf nem:1 location gps 0,0,0", "1 nem:1 velocity 90,0,9", "5 nem:1 location gps 0,0.001,0,msl"]
    movement = read(tmp_path, "\n".join([*events, "8 nem:2 pathloss nem:1,90\n"]), origin=(0.0, 0.0))
    assert x_at(movement, 4.9, 5, 8) == pytest.approx([0, 111.3195, 111.3195])
    assert movement.duration == 8
    assert codes(movement) == ["unplaced-hosts"]


def test_malformed_locations_are_refused(tmp_path):
    assert ":1: found latitude 140" in refusal(tmp_path, "0 nem:1 location gps 140,7,0\n")
    assert ":1: found a location within" in refusal(tmp_path, "5 nem:1 velocity 1,2,3 6 nem:1 location gps 50,7,3\n")
