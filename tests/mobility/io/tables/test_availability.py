"""Availability traces in the layouts of measurement studies and fault logs."""

import gzip
import json
from math import inf

import pandas as pd
import pytest

from roamcast.mobility import Options, TraceError
from roamcast.mobility.io.tables import availability

MARCH = 1_709_280_000  # 2024-03-01T08:00:00Z


@pytest.fixture
def read(tmp_path):
    def read(content, **options):
        (tmp_path / "log").write_bytes(content.encode() if isinstance(content, str) else content)
        trace = availability.read(tmp_path / "log", Options(**options))
        zero = MARCH if trace.is_dated else 0
        return {host: [(start - zero, end - zero) for start, end, _ in own] for host, own in trace.sessions.items()}

    return read


@pytest.mark.parametrize(
    "text",
    [
        "60 ann down\n90 ann up",
        "# host, time, state\nann,90,UP\nann,60,DOWN",
        "2024-03-01 08:01:00 ann down power cut\n2024-03-01 08:01:30 ann up",
        "2024-03-01T09:01:00+01:00\tann\toffline\n2024-03-01T09:01:30+01:00\tann\tonline",
        "time host state\n2024-03-01 08:01:00 ann down\n2024-03-01 08:01:30 ann up",
        "Exported by a monitor\nDate;Time;Hostname;Status\n01.03.2024;08:01:00;ann;Down\n01.03.2024;08:01:30;ann;Up",
        "timestamp,device,online\n1709280060000,ann,0\n1709280075000,ann,0\n1709280090000,ann,1\n1709280099000,ann,1",
        "time (min),node,event\n1,ann,crash\n1.5,ann,boot",
        "host,down,up\nann,60,80\nann,70,90",
        "System,nodenum,Prob Started,Prob Fixed,Down Time\n2,ann,3/1/2024 8:01,3/1/2024 8:01:30,1\n"
        "2,bob,3/22/2024 8:00,3/22/2024 9:00,60",
        "node,start,duration,state\nann,60,30,down",
        "node,down,duration\nann,60,30",
        "node,start,end,status\nann,60,90,Recovered",
        "node,down,up\nann,60,90\nbob,70",
        "node,down,up\nann,60,90\nbob,,",
        "time,node,state,duration\n60,ann,down,30",
        "time,node,state,until\n60,ann,down,90",
        "time,node,state,duration\n60,ann,down,\n90,ann,up,30",
        "time,node,state,duration\n60,ann,down,30\n90,ann,up,500",
        "time,node,state,duration\n60,ann,down,\n90,ann,up,",
        "time,node,event,duration\n60,ann,reboot,30",
        "node,since,state\nann,90,up\nann,60,down",
        "time,node,reachable\n30,ann,yes\n45,ann,yes\n60,ann,no\n75,ann,no\n90,ann,yes\n105,ann,yes",
        "time,ann,bob,note\n30,1,1,\n45,1,1,\n60,0,1,smoke\n75,0,,\n90,1,1,\n105,1,1,",
        "Node,Down time,Up time\nann,2024-03-01 08:01:00,2024-03-01 08:01:30",
        "Node,Down time,Up time\nann,60,90\nbob,5,9\nbob,20,30",
        json.dumps(
            [
                {"node_id": "ann", "event_time": time, "event_type": f"fault_{edge}", "fault_type": {"Class": "fan"}}
                for time, edge in [(60, "start"), (70, "start"), (80, "end"), (90, "end")]
            ]
        ),
    ],
)
def test_an_outage_is_read_in_every_layout(read, text):
    assert read(text)["ann"] == [(-inf, 60), (90, inf)]


@pytest.mark.parametrize(
    "text",
    [
        "node,down,up\n7,20,10\n7,,30",
        "10 7 up\n20 7 down\n30 7 up",
        "host,session_start,session_end\n7,30,\n7,10,20",
        "node,up,down\n7,10,20\n7,30,NA",
    ],
)
def test_a_host_is_down_before_its_first_session_and_its_last_may_be_open(read, text):
    assert read(text) == {"7": [(10, 20), (30, inf)]}


@pytest.mark.parametrize(
    "text, uptime, downtime",
    [
        ("host,start,end,cause\nann,60,90,power cut", "node,up,down,cause", "node,down,up,cause"),
        ("host,start,end,status\nann,60,90,Stopped", "node,up,down,cause", "node,down,up,cause"),
        ("from,duration,host\n60,30,ann\n0,5,bob", "up,duration,node", "down,duration,node"),
    ],
)
def test_periods_that_could_be_uptime_or_downtime_are_refused_with_both_choices(read, text, uptime, downtime):
    with pytest.raises(TraceError, match=f':1: .* columns = "{uptime}" for uptime, or "{downtime}" for downtime'):
        read(text)
    assert read(text, columns=uptime)["ann"] == [(60, 90)]
    assert read(text, columns=downtime)["ann"] == [(-inf, 60), (90, inf)]


def test_periods_are_sessions_if_each_host_has_one_from_time_zero(read):
    assert read("host,start,end\nann,0,60\nbob,70,80\nbob,0,5") == {"ann": [(0, 60)], "bob": [(0, 5), (70, 80)]}


@pytest.mark.parametrize("text", ["host,start,end,cause\nann,0,5,power cut", "host,uptime,downtime\nann,50,10"])
def test_causes_and_totals_are_not_taken_for_sessions(read, text):
    with pytest.raises(TraceError, match="columns ="):
        read(text)


def test_a_second_boot_is_a_restart_but_a_second_sample_is_not(read):
    assert read("0 ann boot\n70 ann boot\n70 ann boot\n90 ann up") == {"ann": [(0, 69), (70, inf)]}


@pytest.mark.parametrize(
    "second_boot, sessions", [(11, [(10, inf)]), (11.5, [(10, 10.5), (11.5, inf)])], ids=["too soon", "restart"]
)
def test_a_restart_needs_room_for_its_outage_of_a_second(read, second_boot, sessions):
    assert read(f"10 ann boot\n{second_boot} ann boot") == {"ann": sessions}


@pytest.mark.parametrize(
    "text, notes",
    [
        ("time,host,event\n0,ann,boot\n70,ann,boot", ["boots without a shutdown are outages of 1 s"]),
        ("time,host,event\n0,ann,boot\n60,ann,shutdown\n70,ann,boot", []),
        ("host,start,end\nann,0,60", ["periods are read as uptime"]),
        ("host,down,up\nann,23:50:00,00:10:00", []),
        ("host,start,end,state\nann,0,60,up", []),
    ],
)
def test_each_guess_is_a_warning(tmp_path, text, notes):
    (tmp_path / "log").write_text(text)
    assert [warning.message for warning in availability.read(tmp_path / "log", Options()).warnings] == notes


@pytest.mark.parametrize(
    "rows, ann, ben",
    [
        ("node,up,down ann,07:00:00,20:00:00 ben,07:00:00,12:00:00", [(7, 20)], [(7, 12)]),
        ("node,up,down ann,22:00:00,06:00:00 ben,07:00:00,", [(22, 30)], [(7, inf)]),
        ("node,down,up ann,23:30:00,00:30:00 ben,7:00:00,8:00:00", [(-inf, 23.5), (24.5, inf)], [(-inf, 7), (8, inf)]),
        ("node,up,duration ann,1970-01-01T08:00,14:00:00 ben,1970-01-01T09:00,00:30:00", [(8, 22)], [(9, 9.5)]),
        ("node,up,duration ann,0:00:00,26:00:00 ben,1:00:00,0:30:00", [(0, 26)], [(1, 1.5)]),
        ("node,up,duration ann,0,90min ben,3600,PT2H", [(0, 1.5)], [(1, 3)]),
        ("date,node,up,down 1970-01-02,ann,23:00,01:00 1970-01-01,ben,7:00,13:00", [(47, 49)], [(7, 13)]),
        ("node,up(h),down ann,1,2 ben,3,4", [(1, 2)], [(3, 4)]),
    ],
)
def test_times_of_day_and_durations_keep_their_meaning(tmp_path, rows, ann, ben):
    (tmp_path / "log").write_text(rows.replace(" ", "\n"))
    trace = availability.read(tmp_path / "log", Options())
    hours = {host: [(start / 3600, end / 3600) for start, end, _ in own] for host, own in trace.sessions.items()}
    assert hours == {"ann": ann, "ben": ben}


def test_a_spreadsheets_serial_dates_are_dates(read):
    rows = "time,host,state\n45352.3333333333,ann,up\n45352.3750000000,ann,down\n45353.2916666667,ann,up"
    assert read(rows) == {"ann": [(0, 3600), (23 * 3600, inf)]}


def test_options_name_the_columns_and_the_unit(read):
    assert read("a,b,c,d\nann,x,1,2\nann,x,3,", columns="node,-,down,up", time_unit="min") == {
        "ann": [(-inf, 60), (120, 180)]
    }


def test_parquet_and_gzip_are_recognized_by_content(read):
    table = pd.DataFrame({"host": ["ann"], "up": [pd.Timestamp("2024-03-01 08:00")], "duration": [5]})
    assert read(table.to_parquet()) == read(gzip.compress(table.to_csv().encode())) == {"ann": [(0, 5)]}


@pytest.mark.parametrize(
    "text, message",
    [
        ("0 1 up\n5 1 sleepy", ':2: found the state "sleepy"; use up or down'),
        ("0 1 up\nsoon 1 down", ':2: found "soon" in the column "time"; expected a number'),
        ("node,down,up\nann,10,5,20,5", ":2: found 5 columns; expected 3"),
        ("node,up,down\nann,07:00,20:00", ':2: .* "h" for hours and minutes, or "min" for minutes and seconds'),
        ("node,down,up\nann,10,20\nann,50,40", ":3: .* the period ends before it starts"),
        ("node,down,up\nann,10,20\nann,50,0", ":3: .* the period ends before it starts"),
        ("node,down,duration\nann,1709280060000,30", ':2: .* time_unit = "ms", .* or the heading duration_s'),
        ("0 1 up\n5 1", ":2: found 2 columns; expected 3"),
        ("0 1 1\n5 1 0", ':1: found no columns for a host and its times; .*columns = "time,node,state"'),
        ("host,down,up\nann,,", ':2: found ""'),
        ("host,down,up\nann,1,2\n,3,4", ":3: .* expected a host"),
        ("", "found no row"),
        ("node,down,up\nann,10:00:00,09:00:00\nben,07:00:00,08:00:00", ":2: .* give both ends a date"),
        ("node,start,end,state\nann,0,60,up\nann,50,70,down", ":3: .* contradicts another .line 2."),
        ("Node,Down time,Up time\nann,40,70", ':1: .* lengths of time; .* columns = "node,down,up"'),
        ("time,node,event,duration\n40,ann,shutdown,2\n70,ann,boot,12", ":2: .* another time in line 3, .*state,-"),
        ("time,ann,bob\n0,1,22.5", ":1: found no columns for a host"),
    ],
)
def test_a_malformed_table_is_refused_with_its_line(read, text, message):
    with pytest.raises(TraceError, match=message):
        read(text)


def test_a_trace_knows_its_span_and_the_first_line_of_each_host(tmp_path):
    (tmp_path / "log").write_text("node,down,up\nbob,40,95\nann,20,70\nann,30,50\nbob,99,\nAnn,25,26")
    trace = availability.read(tmp_path / "log", Options())
    assert (trace.first, trace.last, trace.is_dated) == (20, 99, False)
    assert list(trace.lines.items()) == [("bob", 2), ("ann", 3), ("Ann", 6)]
    assert [session[:2] for session in trace.sessions["ann"]] == [(-inf, 20), (70, inf)]
    assert [session[:2] for session in trace.sessions["bob"]] == [(-inf, 40), (95, 99)]
    assert [warning.message for warning in trace.warnings] == ["'ann' and 'Ann' count as two hosts"]


@pytest.mark.parametrize("text", ["end,start,node,state\n20,10,7,up\n,20,7,down", "time,node,up\n10,7,1\n20,7,0"])
def test_a_session_may_be_given_with_its_end_first_or_by_a_flag(read, text):
    assert read(text) == {"7": [(10, 20)]}


@pytest.mark.parametrize(
    "rows, sessions",
    [
        ("40,up 40,down", [(-inf, inf)]),
        ("10,up 40,up 40,down 50,down", [(10, 50)]),
        ("10,down 40,up 40,down 50,up", [(-inf, 10), (50, inf)]),
        ("30,up 60,up 90,up 120,up", [(-inf, inf)]),
        ("10,up 20,up 30,up 40,up 80,up 90,up", [(-inf, 50), (80, inf)]),
        ("30,reboot", [(-inf, 29), (30, inf)]),
    ],
    ids=["restart", "restart while up", "brief start", "polls", "heartbeats", "reboot"],
)
@pytest.mark.parametrize("step", [1, -1])
def test_the_order_of_changes_does_not_matter(read, rows, sessions, step):
    assert read("\n".join(["node,time,state", *(f"ann,{row}" for row in rows.split()[::step])])) == {"ann": sessions}


def test_a_host_that_is_first_polled_late_joins_then(read):
    polls = [f"{time},ann,up" for time in range(0, 60, 10)] + [f"{time},bob,up" for time in range(30, 60, 10)]
    assert read("\n".join(["time,node,state", *polls])) == {"ann": [(-inf, inf)], "bob": [(30, inf)]}


@pytest.mark.parametrize(
    "rows, sessions",
    [
        ("0,120,up 40,70,down", [(0, 40), (70, 120)]),
        ("0,120,down 40,70,up", [(-inf, 0), (40, 70), (120, inf)]),
        ("0,40,up 40,70,down", [(0, 40), (70, inf)]),
        ("0,40,up 0,40,up", [(0, 40)]),
    ],
)
@pytest.mark.parametrize("step", [1, -1])
def test_no_period_cancels_another(read, rows, sessions, step):
    lines = ["node,start,end,state", *(f"ann,{row}" for row in rows.split()[::step])]
    assert read("\n".join(lines)) == {"ann": sessions}


def test_durations_that_fit_both_neighbors_count_forward(read):
    rows = "time,node,state,duration\n20,ann,down,20\n40,ann,up,20\n60,ann,down,20"
    assert read(rows) == {"ann": [(-inf, 20), (40, 60), (80, inf)]}


def test_outages_without_a_length_are_no_sessions(read):
    assert read("node,down,up\nann,40,40") == {"ann": [(-inf, inf)]}


@pytest.mark.parametrize(
    "header, rows",
    [
        ("time,node,state", "10,ann,up 40,ann,shutdown 40,ann,up 55,ann,crash 55,ann,boot 70,ann,down"),
        ("node,up,down,cause", "ann,10,40,shutdown ann,40,55,crash ann,55,60, ann,60,70,"),
        ("node,start,end,state,cause", "ann,10,70,up, ann,40,40,down,shutdown ann,55,55,down,crash ann,60,60,down,"),
    ],
)
@pytest.mark.parametrize("step", [1, -1])
def test_a_stop_or_a_crash_without_downtime_is_a_restart(tmp_path, header, rows, step):
    (tmp_path / "log").write_text("\n".join([header, *rows.split()[::step]]))
    sessions = availability.read(tmp_path / "log", Options()).sessions
    assert sessions == {"ann": [(10, 40, "stop"), (40, 55, "crash"), (55, 70, None)]}


def test_a_host_that_is_down_stays_so_if_it_boots_and_crashes_at_once(read):
    assert read("10 ann down\n20 ann boot\n20 ann crash\n30 ann up") == {"ann": [(-inf, 10), (30, inf)]}


def test_one_duration_that_equals_the_time_since_the_previous_row_still_counts_forward(read):
    assert read("time,node,state,duration\n0,ann,up,120\n5,ann,down,5") == {"ann": [(0, 5), (10, 120)]}


def beats(host, times, state="up"):
    return [f"{time},{host},{state}" for time in times]


def test_a_farewell_leaves_the_silences_of_heartbeats_outages(read):
    rows = ["time,node,state", *beats("ann", range(0, 100, 10)), *beats("ben", [0, 10, 20, 60, 70, 80, 90])]
    rows += [*beats("cat", range(0, 100, 10)), "99,cat,down"]
    assert read("\n".join(rows)) == {"ann": [(-inf, inf)], "ben": [(-inf, 30), (60, inf)], "cat": [(-inf, 99)]}


def test_a_missing_row_is_no_outage_among_polls_that_list_outages(read):
    rows = ["time,node,state", *beats("ann", [0, 10, 20, 60, 70, 80]), *beats("ben", range(0, 70, 10))]
    assert read("\n".join(rows + beats("ben", [70, 80], "down"))) == {"ann": [(-inf, inf)], "ben": [(-inf, 70)]}


def test_the_first_snapshot_starts_no_host(read):
    sessions = read("time,ann,ben\n10,up,down\n30,up,up\n60,down,up")
    assert sessions == {"ann": [(-inf, 60)], "ben": [(-inf, 10), (30, inf)]}


def test_a_pause_between_snapshots_is_no_outage(read):
    sessions = read("time,ann,ben\n0,up,up\n10,up,up\n20,up,up\n30,up,up\n90,up,down")
    assert sessions == {"ann": [(-inf, inf)], "ben": [(-inf, 90)]}


@pytest.mark.parametrize(
    "heading, columns",
    [("down", None), ("Offline", None), ("is_down", None), ("down", "time,node,state"), ("kaputt", "time,node,down")],
)
@pytest.mark.parametrize("yes, no", [(1, 0), ("yes", "no")])
def test_a_flag_may_say_that_a_host_is_down(read, heading, columns, yes, no):
    assert read(f"time,node,{heading}\n10,ben,{yes}\n20,ben,{no}", columns=columns) == {"ben": [(-inf, 10), (20, inf)]}


def test_a_further_column_beside_those_of_hosts_is_a_measurement_or_gets_a_key(read):
    text = "time,ann,ben,{}\n0,up,up,90\n30,up,down,80\n60,up,up,1"
    sessions = {"ann": [(-inf, inf)], "ben": [(-inf, 30), (60, inf)]}
    assert read(text.format("battery")) == sessions
    with pytest.raises(TraceError, match='correct "90" under "cat", or use columns = "time,ann,ben,-"'):
        read(text.format("cat"))
    assert read(text.format("cat"), columns="time,ann,ben,-") == sessions


@pytest.mark.parametrize(
    "reason, ending",
    [("clean shutdown", "stop"), ("Planned stop", "stop"), ("kernel crash", "crash"), ("unclean shutdown", None)],
)
def test_a_reason_may_have_several_words(tmp_path, reason, ending):
    (tmp_path / "log").write_text(f"node,down,up,reason\nben,10,20,{reason}\nben,30,40,rain")
    sessions = availability.read(tmp_path / "log", Options()).sessions["ben"]
    assert [session.ending for session in sessions] == [ending, None, None]


def test_flags_beside_durations_are_not_taken_for_times(read):
    text = "time,node,down,duration\n10,ben,1,5\n40,ben,1,5"
    with pytest.raises(TraceError, match='columns = "time,node,state,duration" for flags'):
        read(text)
    assert read(text, columns="time,node,state,duration") == {"ben": [(-inf, 10), (15, 40), (45, inf)]}
