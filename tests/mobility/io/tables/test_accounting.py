"""A column is used, or set aside, or cannot matter."""

import re

import pytest

from roamcast import mobility
from roamcast.mobility import Options, TraceError
from roamcast.mobility.io.tables import availability
from tests.support.inputs.traces import codes, read, refusal, times_by_host, x_at

UNIX = 1_780_000_000
HOSTS = {"ann": 0, "ben": 1, "carl": 2, "0": 0, "1": 1, "2": 2}


def lines(rows):
    return rows.replace(" ", "\n").replace("~", " ")


@pytest.mark.parametrize(
    ("heading", "cells"),
    [
        ("remark", ("fell down", "", "up again")),
        ("battery", (90, 80, 70)),
        ("rssi_min", (-70, -60, -65)),
        ("speed (m/s)", (0, 1, 1)),
        ("status", ("moving", "stopped", "moving")),
        ("charging", ("true", "false", "false")),
        ("name", ("Ann", "Ann", "Ann")),
        ("ip", ("10.0.0.1", "10.0.0.2", "10.0.0.3")),
        ("Day", ("Monday", "Tuesday", "Tuesday")),
        ("GPS clock", ("10:00:00", "10:00:10", "10:00:21")),
        ("duration", (0, 10, 20)),
        ("run", (1, 1, 1)),
        ("unit", ("m", "m", "m")),
    ],
)
def test_a_column_that_cannot_matter_needs_no_key(tmp_path, heading, cells):
    text = f"node,time,x,y,{heading}\n" + "".join(f"a,{10 * k},{5 * k},0,{cell}\n" for k, cell in enumerate(cells))
    movement = read(tmp_path, text)
    assert (times_by_host(movement), x_at(movement, 15), codes(movement)) == ({"a": [0, 10, 20]}, [7.5], [])
    assert movement.assumptions == (f'unused columns "{heading}"',)


@pytest.mark.extended_after(10)
@pytest.mark.parametrize(
    ("rows", "heading", "choices"),
    [
        ("t,x,y,Day 0,0,0,1 9,1,1,1 0,5,5,2 9,6,6,2", "Day", ["time,x,y,-"]),
        ("t,x,y,date 0,0,0,2026-05-03 9,1,1,2026-05-03 5,5,5,2026-05-04", "date", ["time,x,y,-"]),
        ("t,x,y,Tag 10:00:00,0,0,2026-05-03 10:00:09,1,1,2026-05-04", "Tag", ["time,x,y,date", "time,x,y,-"]),
        ("t,x,y,seen 0,0,0,10:00:00 9,1,1,10:05:01 20,2,2,10:05:07", "seen", ["-,x,y,time", "time,x,y,-"]),
        ("t,x,y,pause 0,0,0,30 60,1,1,5 90,2,2,30", "pause", ["time,x,y,-"]),
        ("t,x,y,active 0,0,0,1 9,1,1,0", "active", ["time,x,y,state", "time,x,y,-"]),
        ("t,x,y,lift 0,0,0,up 9,1,1,down", "lift", ["time,x,y,state", "time,x,y,-"]),
        ("t,x,y,hour 0,0,0,10 30,1,1,10 0,5,5,11", "hour", ["time,x,y,-"]),
        ("t,x,y,ms 0,0,0,0 0,1,1,500 1,2,2,0", "ms", ["time,x,y,-"]),
        ("node,x,y,when a,0,0,0 b,1,1,30", "when", ["node,x,y,time", "node,x,y,-"]),
        ("src,dst,pdr,t1 a,b,1,40", "t1", [f"sender,receiver,ratio,{role}" for role in ("time", "end", "-")]),
        ("src,dst,pdr,pdr_reverse a,b,1,0", "pdr_reverse", ["sender,receiver,ratio,-"]),
        (
            "t,src,dst,pdr,duration 0,a,b,1,1 10,a,b,.9,1 20,a,b,.8,1",
            "duration",
            ["time,sender,receiver,ratio,duration", "time,sender,receiver,ratio,-"],
        ),
        ("src,dst,pdr,pdr_back a,b,.9,.2", "pdr_back", ["sender,receiver,ratio,-"]),
        ("src,dst,pdr,pdr_ba a,b,.9,.2", "pdr_ba", ["sender,receiver,ratio,-"]),
        ("t,src,dst,lq,nlq 0,a,b,.9,.2", "nlq", ["time,sender,receiver,ratio,-"]),
        ("src,dst,pdr,direction a,b,.9,both", "direction", ["sender,receiver,ratio,-"]),
        (
            "t,src,dst,pdr,connected 0,a,b,.9,yes 30,a,b,.9,no",
            "connected",
            ["time,sender,receiver,ratio,state", "time,sender,receiver,ratio,-"],
        ),
        ("t,x,y,connected 0,0,0,yes 9,1,1,no", "connected", ["time,x,y,state", "time,x,y,-"]),
        ("node,x,y,joins,leaves a,0,0,0,100 b,50,0,30,60", "joins", ["node,x,y,-,-"]),
        ("node,x,y,unit a,0,0,km b,1.5,2,km", "unit", ["node,x,y,-"]),
        ("node,t,x,y,seed a,0,0,0,1 a,0,5,5,2", "seed", ["node,time,x,y,-"]),
        (
            "src,dst,start,bis,pdr a,b,0,40,1",
            "bis",
            [f"sender,receiver,time,{r},ratio" for r in ("end", "duration", "-")],
        ),
        ("a,b,start,end,state 1,2,0,9,up 1,2,9,20,down", "state", ["a,b,start,end,-"]),
    ],
)
def test_a_column_with_two_meanings_is_refused_with_a_key_for_each(tmp_path, rows, heading, choices):
    message = refusal(tmp_path, lines(rows))
    assert f':1: found the column "{heading}", which could' in message
    assert re.findall(r'columns = "([^"]*)"', message) == choices
    assert all(len(read(tmp_path, lines(rows), columns=columns)) for columns in choices)


def test_a_column_of_days_dates_the_times_of_day(tmp_path):
    rows = "node,Day,time,x,y a,2026-05-03,10:00:00,0,0 a,2026-05-03,10:10:00,60,0 b,2026-05-04,10:10:00,60,0"
    assert read(tmp_path, lines(rows)).duration == 87_000


def test_a_row_number_yields_to_the_names(tmp_path):
    movement = read(tmp_path, lines("ID,Name,t,x,y 1,a,0,0,0 2,b,0,5,0 3,a,9,1,0 4,b,9,6,0"))
    assert times_by_host(movement) == {"a": [0, 9], "b": [0, 9]}


def test_a_column_that_divides_a_host_is_not_passed_over(tmp_path):
    rows = [
        f"{team},1,{time + late},{time + 200 * late},0" for time in range(0, 60, 10) for late, team in enumerate("AB")
    ]
    assert '"team" seems to tell several apart' in refusal(tmp_path, "\n".join(["team,node,t,x,y", *rows]))


def test_hosts_that_stand_under_an_unknown_heading_are_not_merged(tmp_path):
    assert '"wer" seems to tell several apart' in refusal(tmp_path, lines("t,x,y,wer 0,0,0,ann 0,50,0,ben"))


@pytest.mark.parametrize(("heading", "up", "down"), [("Status", "online", "offline"), ("alive", 1, 0), ("down", 0, 1)])
def test_a_host_is_absent_while_its_rows_say_that_it_is_down(tmp_path, heading, up, down):
    movement = read(tmp_path, lines(f"t,x,y,{heading} 0,0,0,{up} 10,9,0,{down} 20,9,0,{up} 30,19,0,{up}"))
    assert x_at(movement, 0, 15, 25) == [0, None, 14]


@pytest.mark.parametrize("ticks", [1, 1_003_919])
def test_the_clock_with_dates_aligns_files_that_count_from_their_boots(tmp_path, ticks):
    for name, boot in (("a", 150), ("b", 20)):
        rows = (f"{(boot + k) * ticks},{(UNIX + k) * 10**6},48.000{k},11" for k in range(9))
        (tmp_path / f"{name}.csv").write_text("\n".join(["timestamp,time_utc_usec,lat,lon", *rows]))
    assert times_by_host(mobility.read(tmp_path)) == dict.fromkeys("ab", list(range(9)))


def receiver(chips):
    rows = (f"{(UNIX + k) * 10**6},{48 + 45e-6 * k:.7f},11,{500 + k},{chip}" for k, chip in enumerate(chips))
    return "\n".join(["timestamp,latitude_deg,longitude_deg,altitude_msl_m,device_id", *rows])


def test_the_chips_of_one_receiver_are_one_host(tmp_path):
    movement = read(tmp_path, receiver([0, 0, *[9100005] * 9]), dimensions=3)
    assert (movement.names, codes(movement), movement.positions(10)[0, 2]) == (["trace"], ["guessed-reading"], 510)
    assert read(tmp_path, receiver([1, 2] * 6)).names == ["1", "2"]


def test_scaled_degrees_are_refused_with_the_key_for_each_scale(tmp_path):
    text = "t,lat,lon\n" + "".join(f"{k},{480_000_000 + 450 * k},110000000\n" for k in range(11))
    by_e7, by_semicircles = re.findall(r'columns = "([^"]*)"', refusal(tmp_path, text))
    assert read(tmp_path, text, columns=by_e7).summary() == "1 host, 10 s, 0 x 50 m, mean speed 5 m/s"
    assert read(tmp_path, text, columns=by_semicircles).origin.latitude == pytest.approx(40.23, abs=0.01)


def churn(tmp_path, rows):
    (tmp_path / "log").write_text(lines(rows))
    sessions = availability.read(tmp_path / "log", Options(), HOSTS.get).sessions
    return {HOSTS[name]: own[0].end for name, own in sessions.items()}


@pytest.mark.parametrize(
    "rows",
    [
        "ID,Name,down,up 0,carl,40,70 1,ann,80,90",
        "ID,Name,down,up 2,carl,40,70 0,ann,80,90",
        "ID,Name,down,up 2,gateway,40,70 0,sensor,80,90",
        "node,down,up,reported~by carl,40,70,ben ann,80,90,ben",
        "node,down,up,minutes carl,40,70,0.5 ann,80,90,0.2",
        "time,node,old~state,new~state 40,carl,up,down 80,ann,up,down",
        "time,node,state,battery 40,carl,down,2 80,ann,down,3",
    ],
)
def test_the_hosts_of_churn_are_those_that_the_scenario_knows(tmp_path, rows):
    assert churn(tmp_path, rows) == {2: 40, 0: 80}


@pytest.mark.parametrize(
    ("rows", "heading"),
    [
        ("ID,Who,down,up 0,carl,40,70 1,ann,80,90", "Who"),
        ("node,name,down,up 1,ann,40,70 2,ben,80,90", "name"),
        ("time,node,state,Dauer 40,ben,down,30", "Dauer"),
        ("node,down,up,status ben,10,20,done carl,30,40,cancelled", "status"),
        ("40,ben,down,30", "no. 4"),
        ("node,down,up,every ben,40,45,20", "every"),
        ("node,down,duration,unit ben,40,1,min ann,20,5,s", "unit"),
        ("time,host,interface,state 40,ben,wlan0,down 45,ben,eth0,up", "interface"),
        ("time,node,peer,state 40,ben,ann,down", "node"),
        ("node,down,up,down2,up2 ben,10,20,50,60", "down2"),
        ("node,down,up,minutes ben,10,,5 ann,10,20,", "minutes"),
        ("time,node,state,status 10,ben,up,up 20,ben,up,down", "status"),
    ],
)
def test_churn_with_a_column_of_two_meanings_is_refused(tmp_path, rows, heading):
    with pytest.raises(TraceError, match=f'found the column "{heading}", which could .* to set it aside'):
        churn(tmp_path, rows)


def test_the_key_for_a_length_settles_a_column_of_units(tmp_path):
    text = lines("node,x,y,unit a,0,0,km b,1.5,2,km")
    assert 'length_unit = "km"' in refusal(tmp_path, text)
    assert read(tmp_path, text, length_unit="km").positions(0)[1, 0] == 1500


def test_the_quality_of_the_way_back_cannot_matter_if_that_has_its_own_row(tmp_path):
    movement = read(tmp_path, lines("src,dst,lq,nlq a,b,.9,.2 b,a,.2,.9"))
    assert movement.link_table.rows["ratio"].tolist() == [0.9, 0.2]
