"""Link tables as CSV and k7."""

import math
import re

import pytest

from roamcast import mobility
from roamcast.mobility.io.tables import links
from tests.support.inputs.tables import write_workbook
from tests.support.inputs.traces import codes, read, refusal

K7 = """{"location": "roof", "start_date": "2020-03-01 10:00:00", "node_count": 3, "channels": [11, 12]}
datetime,src,dst,channel,mean_rssi,pdr,tx_count
2020-03-01 10:00:20,10,2,11,-70.5,0.0,100
2020-03-01 10:00:00,10,2,11,-70.5,1.0,100
2020-03-01 10:00:00,10,2,12,-80.5,0.5,100
2020-03-01 10:00:05,,,11,-70.5,0.7,100
2020-03-01 10:00:05,2,3,,-60.0,0.9,100
"""


def rows(movement, column="ratio"):
    table = movement.link_table.rows[["time", "sender", "receiver", column]].tolist()
    return [(time, movement.names[a], movement.names[b], round(value, 9)) for time, a, b, value in table]


def test_k7_applies_its_first_round_from_the_start_and_averages_its_channels(tmp_path):
    movement = read(tmp_path, K7)
    assert movement.names == ["2", "3", "10"]
    assert rows(movement) == [(0, "2", "3", 0.9), (0, "10", "2", 0.75), (20, "10", "2", 0.25)]
    assert "2 channels averaged" in movement.summary()


def test_the_first_round_of_k7_applies_from_the_time_of_its_first_row(tmp_path):
    survey = '{"channels": [11]}\ntime,src,dst,pdr\n0,a,b,1\n4,b,a,.5\n8,a,b,.9'
    assert rows(read(tmp_path, survey)) == [(0, "a", "b", 1), (0, "b", "a", 0.5), (8, "a", "b", 0.9)]


def test_a_link_that_appears_after_the_first_round_of_k7_keeps_its_time(tmp_path):
    movement = read(tmp_path, K7 + "2020-03-01 10:00:30,3,2,,-60.0,0.9,100\n")
    assert rows(movement)[-1] == (30, "3", "2", 0.9)


@pytest.mark.parametrize(
    ("heading", "cells"),
    [("PDR (%)", (0.95, 1)), ("PDR (%)", (95, 100)), ("PDR", (0.95, 1)), ("Loss %", (5, 0)), ("Loss %", ("5%", 0))],
)
def test_a_workbook_stores_cells_formatted_as_percent_as_shares(tmp_path, heading, cells):
    write_workbook(tmp_path / "x", [["src", "dst", heading], ["a", "b", cells[0]], ["b", "a", cells[1]]])
    assert rows(mobility.read(tmp_path / "x")) == [(0, "a", "b", 0.95), (0, "b", "a", 1)]


def test_small_losses_in_percent_have_two_readings_only_in_a_workbook(tmp_path):
    assert rows(read(tmp_path, "src,dst,Loss %\na,b,0.4")) == [(0, "a", "b", 0.996)]
    write_workbook(tmp_path / "x", [["src", "dst", "Loss %"], ["a", "b", 0.4]])
    with pytest.raises(mobility.TraceError, match="two readings; delete the % in the heading"):
        mobility.read(tmp_path / "x")


def test_a_host_may_be_called_na_but_a_row_without_hosts_is_no_link(tmp_path):
    movement = read(tmp_path, "src,dst,pdr\nNA,EU,0.9\nEU,NA,0.8\nNA,NA,0.85\nEU,,0.8")
    assert sorted(rows(movement)) == [(0, "EU", "NA", 0.8), (0, "NA", "EU", 0.9)]


def test_a_channel_without_a_row_delivers_nothing(tmp_path):
    assert rows(read(tmp_path, K7.replace("[11, 12]", "[11, 12, 13]")))[1] == (0, "10", "2", 0.5)
    assert rows(read(tmp_path, "src,dst,channel,pdr\na,b,1,1\nb,a,1,1\nb,a,6,1")) == [
        (0, "a", "b", 0.5),
        (0, "b", "a", 1),
    ]


def test_a_path_loss_is_the_mean_of_the_channels_on_which_something_arrived(tmp_path):
    movement = read(tmp_path, "src,dst,channel,path_loss\na,b,1,80\na,b,6,90\nb,a,11,70")
    assert rows(movement, "path_loss") == [(0, "a", "b", 85), (0, "b", "a", 70)]


def test_a_row_without_a_channel_replaces_the_values_of_all_channels(tmp_path):
    movement = read(tmp_path, "time,src,dst,channel,pdr\n0,a,b,1,1\n0,a,b,6,0.5\n5,a,b,,0.2\n9,a,b,6,0.4")
    assert rows(movement) == [(0, "a", "b", 0.75), (5, "a", "b", 0.2), (9, "a", "b", 0.3)]


def test_only_k7_applies_a_first_round_and_says_so(tmp_path):
    assumption = "first round of the survey applied from the start"
    assert assumption in read(tmp_path, K7).assumptions
    without_header = read(tmp_path, K7.partition("\n")[2])
    assert assumption not in without_header.assumptions
    assert (5, "2", "3", 0.9) in rows(without_header)


def test_a_log_of_received_frames_needs_the_silence_that_ends_a_link(tmp_path):
    log = "time,src,dst,rssi\n0,a,b,-60\n2,a,b,-61\n20,a,b,-62\n"
    assert ":1: found signals over time" in refusal(tmp_path, log)
    assert "max_gap" in refusal(tmp_path, log)
    assert read(tmp_path, log, max_gap=5.0).links.tolist() == [(0, 1, 0, 7), (0, 1, 20, 25)]


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("time,source,destination,delivery_ratio\n0,a,b,1\n3,a,b,0.8", {}),
        ("To;From;PRR (%);Time (ms)\nb;a;100;0\nb;a;80,0;3000", {}),
        ("t sender receiver loss\n0 a b 0\n3 a b 20%", {}),
        ("date,time,tx,rx,pdr\n31/12/2020,23:59:58,a,b,1\n01/01/2021,00:00:01,a,b,.8", {}),
        ("a b 0 1\na b 3 0.8", {"format": "links", "columns": "src,dst,time,pdr"}),
    ],
)
def test_headings_units_and_dates_are_understood(tmp_path, text, options):
    assert rows(read(tmp_path, text, **options)) == [(0, "a", "b", 1), (3, "a", "b", 0.8)]


@pytest.mark.parametrize(
    "column",
    ["path_loss\n1,2,90", "path_loss_dB\n1,2,90", "rssi_dBm\n1,2,-74", "Loss (dB)\n1,2,90", "rssi_dbm\n1,2,-74"],
)
def test_path_loss_and_signal_need_no_times(tmp_path, column):
    assert rows(read(tmp_path, f"from,to,{column}"), "path_loss") == [(0, "1", "2", 90)]


def test_links_on_a_channel_of_their_own_are_no_survey_of_channels(tmp_path):
    assert rows(read(tmp_path, "src,dst,channel,pdr\na,b,1,1\nb,c,6,1")) == [(0, "a", "b", 1), (0, "b", "c", 1)]


def test_signals_of_two_moments_are_a_log(tmp_path):
    assert "found signals over time" in refusal(tmp_path, "time,src,dst,rssi\n0,a,b,-74\n1,a,b,-74")


def test_a_row_that_comes_exactly_after_max_gap_keeps_its_link(tmp_path):
    movement = read(tmp_path, "time,src,dst,pdr\n0,a,b,1\n0.7,a,b,.9\n0.8,a,b,.8", max_gap=0.1)
    assert rows(movement) == [
        (0, "a", "b", 1),
        (0.1, "a", "b", 0),
        (0.7, "a", "b", 0.9),
        (0.8, "a", "b", 0.8),  # although 0.7 + 0.1 < 0.8 in floating point
        (0.9, "a", "b", 0),
    ]
    assert "links ended after 0.1 s without a row (2)" in movement.assumptions


def test_signals_of_one_moment_are_no_log(tmp_path):
    assert rows(read(tmp_path, "time,src,dst,rssi\n0,a,b,-74"), "path_loss") == [(0, "a", "b", 90)]


def test_a_ratio_of_zero_ends_a_link_in_a_log_of_signals(tmp_path):
    movement = read(tmp_path, "time,src,dst,rssi,pdr\n0,a,b,-74,\n9,a,b,,0")
    assert movement.links.tolist() == [(0, 1, 0, 9)]
    assert movement.link_table.summary().startswith("1 directed link with path loss 90 dB in")


def polled(times, other=range(0, 100, 10)):
    """Return a log without a repeated ratio that lists b to a at `times`, and a to b at the `other` ones."""
    lines = [f"{time},{link},0.{900 + time}" for link, own in (("b,a", times), ("a,b", other)) for time in own]
    return "\n".join(["time,src,dst,pdr", *lines])


def test_a_link_that_a_log_of_polls_omits_is_gone_meanwhile(tmp_path):
    log = polled([0, 10, 20, 50, 60])
    movement = read(tmp_path, log)
    assert [time for time, _, _, ratio in rows(movement) if not ratio] == [30, 70]
    assert movement.assumptions == ("links ended after 10 s without a row (2)",)
    assert all(ratio for *_, ratio in rows(read(tmp_path, log, gaps="stay")))


def test_regular_changes_at_different_times_are_no_polls(tmp_path):
    assert all(ratio for *_, ratio in rows(read(tmp_path, polled(range(0, 25, 5), range(70, 95, 5)))))


def periodic_log(times, end):
    """Return a log that lists the link from b to a at these times, and the link back at 0 s and at `end`."""
    lines = ["time,src,dst,pdr", *(f"{time},b,a,1" for time in times), "0,a,b,1", f"{end},a,b,1"]
    return "\n".join(lines)


@pytest.mark.parametrize(
    "times, end, is_silent",
    [
        ((10, 11, 13), 23, False),
        ((10, 11, 13), 24, True),
        ((10, 10.1, 10.2), 11, True),
        ((10, 11), 99, False),  # two rows show no period
        ((10, 10, 10), 99, False),
    ],
)
def test_an_irregular_log_is_refused_after_five_times_a_links_longest_pause(tmp_path, times, end, is_silent):
    log = periodic_log(times, end)
    if is_silent:
        assert re.search(r':4: .* "b" to "a" stop early; use max_gap = .* or gaps = "stay"', refusal(tmp_path, log))
    assert rows(read(tmp_path, log, gaps="stay" if is_silent else None))[-1] == (end, "a", "b", 1)


def test_a_written_table_is_a_list_of_changes(tmp_path):
    log = periodic_log((1, 2, 3), 99).replace("src,dst,pdr", "sender,receiver,delivery_ratio")
    movement = read(tmp_path, log)
    assert ([ratio for *_, ratio in rows(movement)], codes(movement)) == ([1] * 5, ["silent-links"])


@pytest.mark.parametrize(
    "text",
    [
        "src,dst,start,end,pdr\na,b,0,40,1\na,b,70,,1",
        "src,dst,from,to,pdr\na,b,0,40,1\na,b,70,,1",
        "src,dst,time,duration,pdr\na,b,70,,1\na,b,0,40,1",
        "src,dst,start,end,pdr\na,b,40,70,0\na,b,0,,1",
        "src,dst,time,pdr,status\na,b,0,1,up\na,b,40,1,down\na,b,70,1,up",
    ],
)
def test_a_link_ends_with_its_period_or_by_its_state(tmp_path, text):
    assert rows(read(tmp_path, text)) == [(0, "a", "b", 1), (40, "a", "b", 0), (70, "a", "b", 1)]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a,b,0,50,1\na,b,40,70,0.5", ":3: found a period of .* that contradicts another .line 2."),
        ("a,b,40,70,0\nb,a,0,99,1", ":2: found an outage of .* but not its quality afterwards"),
        ("a,b,40,30,1", ":2: .* the period ends before it starts"),
    ],
)
def test_periods_without_one_meaning_are_refused(tmp_path, text, message):
    assert re.search(message, refusal(tmp_path, f"src,dst,start,end,pdr\n{text}"))


def test_a_link_that_returns_needs_its_quality(tmp_path):
    message = refusal(tmp_path, "time,src,dst,pdr,status\n0,a,b,1,up\n40,a,b,,down\n70,a,b,,up")
    assert ':4: found "up" in the column "status"; expected the link\'s quality' in message


def test_no_row_replaces_another_of_the_same_time(tmp_path):
    assert ":3: found a second quality" in refusal(tmp_path, "time,src,dst,pdr\n5,a,b,0.1\n5,a,b,0.2")
    assert rows(read(tmp_path, "src,dst,rssi\na,b,-70\na,b,-78"), "path_loss") == [(0, "a", "b", 90)]


def test_a_k7_survey_has_no_silent_links(tmp_path):
    assert not read(tmp_path, '{"channels": [11]}\n' + periodic_log((1, 2, 3), 99)).warnings


def test_a_contact_lasts_while_either_direction_delivers(tmp_path):
    movement = read(tmp_path, "t,src,dst,pdr\n0,a,b,1\n2,b,a,1\n4,a,b,0\n6,b,a,0\n8,a,b,.1\n")
    assert movement.links.tolist() == [(0, 1, 0, 6), (0, 1, 8, math.inf)]
    assert rows(movement.window(5, 2)) == [(0, "a", "b", 0), (0, "b", "a", 1), (1, "b", "a", 0)]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("0,a,b,1\n1,a,b,85", ':3: found "85" in the column "pdr"; expected 0 to 1, or 0 to 100 with % in the cell'),
        ("0,a,b,-0.1", ':2: found "-0.1"'),
        ("0,a,b,101%", ':2: found "101%"'),
        ("0,a", ":2: found 2 columns; expected 4"),
        ("soon,a,b,1", ':2: found "soon"'),
        ("0,a,a,1", "found no link"),
    ],
)
def test_malformed_rows_are_refused(tmp_path, text, message):
    assert message in refusal(tmp_path, f"time,src,dst,pdr\n{text}\n")


def test_a_column_named_start_has_the_times_and_other_columns_are_listed(tmp_path):
    movement = read(tmp_path, "start,src,dst,pdr,note\n0,a,b,0.9,x\n50,a,b,0.2,\n50,a,b,0.2,")
    assert rows(movement) == [(0, "a", "b", 0.9), (50, "a", "b", 0.2)]
    assert movement.assumptions == (
        'unused columns "note"',
        "rows of one link and time averaged (1)",
    )


def test_a_written_table_reads_back_exactly(tmp_path):
    table = mobility.LinkTable([(0, 0, 1, 1 / 3, math.nan), (0.1 + 0.2, 1, 0, math.nan, 77.7)])
    links.write(table, ["a", "b"], tmp_path / "links.csv")
    assert mobility.read(tmp_path / "links.csv").link_table.rows.tobytes() == table.rows.tobytes()


def test_the_first_quality_of_a_row_counts_and_the_unused_ones_are_not_checked(tmp_path):
    text = "src,dst,rssi,path_loss,loss,pdr\na,b,99,70,7,0.9\nb,a,99,71,0.25,\nb,c,99,72,,\nc,b,-60,,,\nc,a,,,,"
    movement = read(tmp_path, text)
    assert rows(movement)[:2] == [(0, "a", "b", 0.9), (0, "b", "a", 0.75)]
    assert rows(movement, "path_loss")[2:] == [(0, "b", "c", 72), (0, "c", "b", 76)]
    assert movement.assumptions == ("signals taken as sent with 16 dBm", "rows without a link or a value skipped (1)")
    assert ':2: found "70" in the column "rssi"' in refusal(tmp_path, "src,dst,rssi\na,b,70")


def test_addresses_stay_names_and_a_row_from_a_host_to_itself_only_adds_the_host(tmp_path):
    movement = read(tmp_path, "t,src,dst,pdr\n0,0a:01,my pi,1\n7,my pi,0a:01,1\n7,z,z,1")
    assert (movement.names, movement.duration) == (["0a:01", "my pi", "z"], 7)
    assert movement.link_table.lines == {"0a:01": 2, "my pi": 2, "z": 4}
    assert movement.assumptions == ("self-loops skipped (1)",)
