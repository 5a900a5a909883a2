"""Reader options must keep their meaning next to each other, and next to what the file itself states."""

from __future__ import annotations

import pytest

from roamcast import mobility

_CAR = '<timestep time="{}"><vehicle id="a" x="{}" y="200"/></timestep>'
_PLACE = "<nodeid>0</nodeid><time>{}</time><{tag}><xpos>{}</xpos><ypos>200</ypos></{tag}>"
LATE = {  # the first record is at 40 s
    "t.csv": "time,node,x,y\n40,a,200,200\n41,a,201,200\n",
    "t.movements": "40 200 200 41 201 200\n",
    "t.fcd.xml": f"<fcd-export>{_CAR.format(40, 200)}{_CAR.format(41, 201)}</fcd-export>\n",
    "t.anim": (
        f"<mobility_trace><create>{_PLACE.format(40, 200, tag='location')}</create>"
        f"<waypoint>{_PLACE.format(41, 201, tag='destination')}</waypoint></mobility_trace>\n"
    ),
}


def _read(folder, name, text, **options):
    (folder / name).write_text(text)
    return mobility.read(folder / name, **options)


@pytest.mark.parametrize(
    ("name", "absent", "up_before"),
    [
        ("t.csv", "down", False),
        ("t.csv", "stay", True),
        ("t.movements", "down", False),
        ("t.movements", None, True),
        ("t.fcd.xml", None, False),
        ("t.fcd.xml", "stay", True),
        ("t.anim", None, False),
    ],
)
def test_the_hosts_of_the_first_record_are_down_before_it_like_all_others(tmp_path, name, absent, up_before):
    [way] = _read(tmp_path, name, LATE[name], time_zero="file", absent=absent).trajectories
    assert (way.present(20), way.present(40), way.present(41)) == (up_before, True, True)
    [way] = _read(tmp_path, name, LATE[name], time_zero="first", absent=absent).trajectories
    assert way.always_present


def test_absent_down_cuts_stated_lives_that_lie_outside_the_records(tmp_path):
    text = "#3D\n#roamcast-present -inf 1 3 5 20 inf\n2 1 1 1 10 2 2 2\n0 1 1 1 30 2 2 2\n"
    assert _read(tmp_path, "t.movements", text, absent="down").trajectories[0].lives.tolist() == [[3, 5]]


def test_an_unplaced_host_starts_at_the_height_of_the_others(tmp_path):
    text = "0 nem:1 location gps 50,7,500\n0 nem:2 pathloss nem:1,60\n10 nem:1 location gps 50.0001,7,500\n"
    assert _read(tmp_path, "t.eel", text, unplaced="origin").positions(0)[1].tolist() == [0, 0, 500]


def test_the_jump_after_a_gap_is_no_teleport(tmp_path):
    text = "time,x,y\n0,1,1\n5,2,2\n10,5,5\n2000,90,90\n"
    assert not _read(tmp_path, "t.csv", text, gaps="stay", max_gap=60.0, max_speed=30.0).trouble
    [trouble] = _read(tmp_path, "t.csv", text + "2001,900,90\n", gaps="stay", max_gap=60.0, max_speed=30.0).trouble
    assert "(1, " in trouble.found


@pytest.mark.parametrize(("choice", "noted"), [("down", True), ("line", True), ("stay", False)])
def test_a_jump_has_no_time_in_which_to_be_down_or_to_move(tmp_path, choice, noted):
    found = _read(tmp_path, "t.movements", "#2D\n0 1 1 5 1 1 5 500 500 9 501 501\n", max_speed=30.0, teleports=choice)
    assert found.trajectories[0].always_present and ("remain jumps" in str(found.notes)) == noted
