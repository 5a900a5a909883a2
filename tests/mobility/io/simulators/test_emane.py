"""EMANE's event logs."""

import pytest

from tests.support.inputs.traces import (
    codes,
    read,
    refusal,
    x_at,
)


def test_a_location_holds_until_the_next(tmp_path):
    events = ["-Inf nem:1 location gps 0,0,0", "1 nem:1 velocity 90,0,9", "5 nem:1 location gps 0,0.001,0,msl"]
    movement = read(tmp_path, "\n".join([*events, "8 nem:2 velocity 0,0,1\n"]), origin=(0.0, 0.0))
    assert x_at(movement, 4.9, 5, 8) == pytest.approx([0, 111.3195, 111.3195])
    assert movement.duration == 8
    assert codes(movement) == ["unplaced-hosts"]


def test_one_path_loss_holds_for_both_directions_and_a_second_for_the_reverse(tmp_path):
    movement = read(tmp_path, "0 nem:7 pathLoss nem:2,90 nem:3,80,85\n4 nem:2 pathloss nem:7,200\n")
    assert (movement.names, movement.link_table.complete) == (["2", "3", "7"], True)
    assert movement.link_table.rows[["time", "sender", "receiver", "path_loss"]].tolist() == [
        (0, 0, 2, 90), (0, 1, 2, 85), (0, 2, 0, 90), (0, 2, 1, 80), (4, 0, 2, 200), (4, 2, 0, 200),
    ]  # fmt: skip


def test_path_loss_keeps_its_hosts_and_times_beside_locations(tmp_path):
    text = "5 nem:1 pathloss nem:3,90\n7 nem:3 location gps 50,7,3\n"
    assert "locations ignored" in read(tmp_path, text).summary()
    movement = read(tmp_path, text + "7 nem:1 location gps 50,7,3\n9 nem:2 velocity 0,0,1\n", unplaced="origin")
    assert movement.links is None
    assert movement.link_table.rows[["time", "sender", "receiver"]].tolist() == [(0, 0, 2), (0, 2, 0)]


def test_malformed_path_loss_is_refused(tmp_path):
    assert ":1: found a path loss of -70 dB" in refusal(tmp_path, "0 nem:1 pathloss nem:2,-70\n")
    assert "pathloss nem:ID,dB" in refusal(tmp_path, "0 nem:1 pathloss nem:2 70\n")


def test_a_log_without_locations_and_path_loss_is_refused(tmp_path):
    assert 'only "velocity" events' in refusal(tmp_path, "0 nem:1 velocity 90,0,9\n")


def test_malformed_locations_are_refused(tmp_path):
    assert ":1: found latitude 140" in refusal(tmp_path, "0 nem:1 location gps 140,7,0\n")
    assert ":1: found a location within" in refusal(tmp_path, "5 nem:1 velocity 1,2,3 6 nem:1 location gps 50,7,3\n")


def test_locations_beside_partial_path_loss_are_used_on_request_and_the_other_links_dropped(tmp_path):
    text = "0 nem:2 location gps 50,7,3\n0 nem:3 location gps 50,7,3\n0 nem:3 pathloss nem:1,80 nem:02,90,95\n"
    movement = read(tmp_path, text, unplaced="drop")
    assert (movement.names, movement.links) == (["2", "3"], None)
    assert movement.link_table.rows[["sender", "receiver", "path_loss"]].tolist() == [(0, 1, 95), (1, 0, 90)]
