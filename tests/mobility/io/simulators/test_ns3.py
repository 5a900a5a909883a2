"""ns-3's logs of course changes."""

from roamcast import topologies
from tests.support.inputs.traces import (
    read,
    refusal,
    sample,
    x_at,
)


def test_a_node_keeps_its_course_until_it_is_moved(tmp_path):
    movement = read(tmp_path, "now=+0ns node=0 pos=0:0:0 vel=1:0:0\nnow=+1e+10ns node=0 pos=500:0:0 vel=0:0:0\n")
    assert x_at(movement, 9, 10) == [9, 500]
    assert not movement.warnings


def test_heights_are_read_or_dropped_on_request(tmp_path):
    text = "now=+0ns node=0 pos=1:2:3 vel=0:0:1\nnow=+4e+09ns node=0 pos=1:2:7 vel=0:0:0\n"
    assert read(tmp_path, text).positions(2).tolist() == [[1, 2, 5]]
    assert read(tmp_path, text, dimensions=2).positions(2).tolist() == [[1, 2]]


def test_rounding_causes_no_jumps():
    assert "jumps" not in sample("other/ns3_sd2_10.mob").summary()


def test_decreasing_times_are_refused(tmp_path):
    assert ":2: found time" in refusal(
        tmp_path, "now=+9ns node=0 pos=0:0:0 vel=0:0:0\nnow=+1ns node=0 pos=0:0:0 vel=0:0:0\n"
    )


def test_a_node_keeps_its_last_course_until_the_last_line_of_any_node(tmp_path):
    lines = ["now=+0ns node=0 pos=1:2:0 vel=3:-1:0", "now=+4e+09ns node=1 pos=9:9:0 vel=0:0:0"]
    assert read(tmp_path, "\n".join(lines)).positions(2).tolist() == [[7, 0], [9, 9]]


def test_a_run_may_outlast_the_last_turn(tmp_path):
    lines = ["now=+0ns node=0 pos=0:0:0 vel=0:0:0", "now=+0ns node=1 pos=20:0:0 vel=5:0:0"]
    (tmp_path / "a.mob").write_text("\n".join([*lines, "now=+8e+09ns node=1 pos=60:0:0 vel=0:4:0"]))
    (tmp_path / "x.toml").write_text('run.duration = 20\nmobility.trace = "a.mob"')
    assert topologies.load(tmp_path / "x.toml").movement().positions(20).tolist() == [[0, 0], [60, 48]]
    later = topologies.load(tmp_path / "x.toml", {"mobility.start": 4}).movement()
    assert later.positions(20).tolist() == [[0, 0], [60, 64]]
