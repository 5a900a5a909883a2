"""Headers, units and declarations in lists of contacts."""

import pytest

from roamcast import mobility
from tests.support.inputs.traces import (
    read,
    refusal,
)


def test_a_header_that_agrees_is_accepted(tmp_path):
    (tmp_path / "x.contacts").write_text("start_node,end_node,start_ms,end_ms,duration\n1,2,0,9000,9000\n")
    assert mobility.read(tmp_path / "x.contacts", time_unit="ms").links.tolist() == [(0, 1, 0, 9)]


@pytest.mark.parametrize(
    ("heading", "unit", "seconds"),
    [
        ("start_minutes", "min", 240),
        ("START_HOURS", "h", 14400),
        ("Start Time ms", "ms", 0.004),
        ("start (ms)", "ms", 0.004),
        ("start_millis", "ms", 0.004),
        ("start (\u00b5s)", "us", 4e-6),
    ],
)
def test_a_unit_in_a_heading_counts_and_must_match_the_option(tmp_path, heading, unit, seconds):
    text = f"a,b,{heading},end\n1,2,0,4\n"
    assert f'found the unit "{unit}"' in refusal(tmp_path, text, "x.contacts", time_unit="s")
    assert read(tmp_path, text, "x.contacts").duration == seconds
    assert read(tmp_path, text, "x.contacts", time_unit=unit).duration == seconds


@pytest.mark.parametrize("times", ["Start Time (s),End Time (s)", "min_time,max_time", "start_time_of_day,end", "s,d"])
def test_headings_without_a_unit_mean_seconds(tmp_path, times):
    assert read(tmp_path, f"Device A,Device B,{times}\n1,2,0,40\n", format="contacts").duration == 40


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("x.contacts", "a b end_time start_time\n1 2 3 4\n", "from 4 s to 3 s"),
        ("x.contacts", "one,other,first,duration\n1,2,0,40\n", "found no columns for two hosts"),
        ("x.contacts", "start,last,one,other\n1,2,3,4\n", "found no columns for two hosts"),
        ("x.tij", "one,other,t\n1,2,20\n", "found no columns for a time"),
        ("x.contacts", "# roamcast duration -5\n1 2 0 5\n", "duration of -5"),
        ("x.contacts", "a range +0 +60 1 2 1\n", "ION's contact plan"),
        ("x.conn", "1 CONN 1 2 up\n3 C M1 1 2 100 5 CONN 1 2 down\n", ":2: "),
    ],
)
def test_malformed_files_are_refused(tmp_path, name, text, problem):
    assert problem in refusal(tmp_path, text, name)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("x.csv", '"a","b","start","end"\n"1","2",20,40\n'),
        ("x.csv", "id a,id b,start time,contact duration\n1,2,20,20\n"),
        ("x.csv", "id node1 node2 start end\n9 1 2 20 40\n"),
        ("x.csv", "start,end,a,b\n20,40,1,2\n"),
        ("x.csv", "Meetings\n\nA;B;Start;End;Room\n1;2;20,0;40,0;hall\n"),
        ("x.csv", "a,b,startMs,endMs\n1,2,20000,40000\n"),
        ("x.contacts", "1 2 20 40,0\n"),
        ("x.tij", "i,j,t\n1,2,40\n"),
    ],
)
def test_columns_are_found_by_their_headings(tmp_path, name, text):
    assert read(tmp_path, text, name, time_zero="file").links.tolist() == [(0, 1, 20, 40)]


@pytest.mark.parametrize("first", [0, 1_700_000_000.37])
@pytest.mark.parametrize("step", [0.1, 10.24])
def test_sightings_one_step_apart_are_one_contact(tmp_path, first, step):
    (tmp_path / "t.contacts").write_text("".join("0 1 {0:.2f} {0:.2f}\n".format(first + k * step) for k in range(300)))
    assert len(mobility.read(tmp_path / "t.contacts", step=step, time_zero="first").links) == 1
