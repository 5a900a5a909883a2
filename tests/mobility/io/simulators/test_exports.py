"""GloMoSim, WiseML, ANSim and interval files, and all exports against their sources."""

import numpy as np
import pytest

from roamcast.mobility import TraceError
from tests.mobility.io.rows import rows_by_host
from tests.support.inputs.traces import (
    codes,
    read,
    refusal,
    sample,
    x_at,
)

SUMO = "fcd/sumo30.fcd.xml.xz"
THREE_CARS = "fcd/sumo3_xy.fcd.xml"


def ansim(*moves: tuple[float, float, float]) -> str:
    move = "<node_id>0</node_id><start_time>{}</start_time><end_time>{}</end_time><xpos>{}</xpos><ypos>0</ypos>"
    body = "".join(f"<position_change>{move.format(*one)}</position_change>\n" for one in moves)
    return f"<simulation><mobility>{body}</mobility></simulation>"


@pytest.mark.extended_after(4)
@pytest.mark.parametrize(
    ("export", "source", "step", "meters"),
    [
        ("fcd/sumo30.fcd.csv.xz", SUMO, 0.5, 0),
        ("other/sumo3.omnet.anim", THREE_CARS, 1, 0),
        ("other/sumo3.shawn.xml", THREE_CARS, 0.5, 0),
        ("glomosim/bm_rwp3d_15.glomo_mobility", "bonnmotion/rwp3d_15.movements", 3.7, 0),
        ("wiseml/bm_rwp3d_15_10s.wml.xz", "bonnmotion/rwp3d_15.movements", 10, 0),
        ("ansim/bm_rwp50_ped.xml.xz", "bonnmotion/rwp50_ped.movements", 3.7, 0),
        ("interval/bm_rwp50_ped_10s_nohead.if.xz", "bonnmotion/rwp50_ped.movements", 10, 0),
        ("other/ns3_sd2_10.mob", "ns2/setdest_sd2_10.txt", 0.7, 0.05),  # 100 s at a velocity rounded to 1 mm/s
    ],
)
def test_an_export_moves_like_its_source(export, source, step, meters):
    movement = sample(export)
    assert not movement.warnings
    assert movement.duration > 20
    times = np.arange(0, min(movement.duration, sample(source).duration), step)  # SUMO adds an empty last snapshot
    found, expected = ([one.positions(t)[: len(movement)] for t in times] for one in (movement, sample(source)))
    np.testing.assert_allclose(found, expected, rtol=0, atol=meters + 1e-9)


def test_glomosim_units(tmp_path):
    assert read(tmp_path, "1 0 (0, 0, 0)\n1 500MS (1, 0, 0) 90 0\n1 2M (2, 0, 0)\n").trajectories[0].times.tolist() == [
        0,
        0.5,
        120,
    ]


def test_pauses_that_files_leave_out(tmp_path):
    node = '<node id="a"><position><x>{}</x><y>0</y></position></node>'.format
    wiseml = "".join(f"<timestamp>{t}</timestamp>{body}" for t, body in ((0, node(2)), (10, ""), (20, node(4))))
    for text in (wiseml, ansim((0, 5, 2), (10, 20, 4))):
        assert x_at(read(tmp_path, text), 0, 10, 15, 20) == [2, 2, 3, 4]


def test_a_wiseml_setup_after_a_timestamp_is_refused(tmp_path):
    setup = '<setup><node id="0"><position><x>1</x><y>1</y></position></node></setup>'
    with pytest.raises(TraceError, match="<setup> after"):
        read(tmp_path, f"<wiseml><timestamp>9</timestamp>{setup}</wiseml>\n", format="wiseml")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (ansim((0, 10, 1), (5, 20, 2)), ":2: found a move from 5 s"),
        ("<wiseml><timeinfo><unit>milliseconds</unit></timeinfo></wiseml>", "expected seconds"),
        ('<wiseml><node id="0"><position/></node></wiseml>', "without <x>"),
        ("#X 9\n#Y 9\n#Nodes 2\n0 0 1 1\n", "the header says 2"),
    ],
)
def test_malformed_files_are_refused(tmp_path, text, problem):
    assert problem in refusal(tmp_path, text)


def test_glomosim_starts_hosts_where_the_file_of_nodes_places_them(tmp_path):
    (tmp_path / "x.glomo_nodes").write_text("1 0 (3, 4, 5)\n")
    movement = read(tmp_path, "1 2H (6, 7, 8)\n", "x.glomo_mobility")
    assert rows_by_host(movement) == {"1": [[0, 3, 4, 5], [7200, 6, 7, 8]]}


def test_a_wiseml_trace_has_heights_and_lasts_until_its_last_timestamp(tmp_path):
    node = '<node id="a"><position><x>1</x><y>2</y><z>3</z></position></node>'
    text = f"<timestamp>0</timestamp>{node}<timestamp>30</timestamp>"
    movement = read(tmp_path, text)
    assert (movement.positions(30).tolist(), movement.duration) == ([[1, 2, 3]], 30)
    assert "found time 20 after 30" in refusal(tmp_path, text + "<timestamp>20</timestamp>")


def test_an_ansim_move_without_duration_is_a_jump(tmp_path):
    assert x_at(read(tmp_path, ansim((0, 5, 2), (8, 8, 40))), 7.9, 8) == [2, 40]


@pytest.mark.parametrize(("declared", "warnings"), [(20, []), (21, ["incomplete-trace"])])
def test_the_interval_format_lasts_as_long_as_its_header_says(tmp_path, declared, warnings):
    movement = read(tmp_path, f"#X 9\n#Y 9\n#Nodes 1\n#Duration {declared}\n0 0 1 2 3\n0 10 4 5 6\n")
    assert rows_by_host(movement) == {"0": [[0, 1, 2, 3], [10, 4, 5, 6]]}
    assert (movement.duration, codes(movement)) == (declared, warnings)
