"""The one reader of tables: dialects, decimal marks, units, and what it reports as skipped."""

import csv
import io
import re
from datetime import datetime, timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.mobility import Options, TraceError
from roamcast.mobility.io.base import HEAD_BYTES, Source
from roamcast.mobility.io.tables import positions
from roamcast.mobility.io.tables.column import BLOCK
from roamcast.mobility.io.tables.table import read_table
from roamcast.mobility.io.tables.times import read_moments
from tests.support.examples import examples
from tests.support.inputs.tables import write_workbook
from tests.support.inputs.traces import codes, read, refusal, times_by_host

START = datetime(2026, 5, 13, 23, 59)
TIMES = [
    lambda moment: moment.isoformat(),
    lambda moment: f"{moment + timedelta(hours=2):%Y-%m-%d %H:%M:%S}+02:00",
    lambda moment: f"{moment:%d.%m.%Y %H:%M:%S}",
    lambda moment: f"{moment:%d/%m/%y %H:%M:%S}",
    lambda moment: f"{moment:%m/%d/%Y %I:%M:%S %p}",
    lambda moment: f"{moment:%b %d, %Y %H:%M:%S}",
    lambda moment: f"{moment:%Y%m%d%H%M%S}",
    lambda moment: f"{(moment - datetime(1970, 1, 1)).total_seconds():.0f}000",
]
NUMBERS = [
    lambda value: f"{value:.2f}",
    lambda value: f"{value:,.2f}",
    lambda value: f"{value:.2f}".replace(".", ","),
    lambda value: f"{value:,.2f}".translate(str.maketrans(",.", ".,")),
    lambda value: f"{value:,.2f}".translate(str.maketrans(",.", "\u00a0,")),
    lambda value: f"{value:.9E}",
]
ROWS = st.lists(
    st.tuples(st.sampled_from(["ann", "Zoë", "a, b", 'the "c"']), st.integers(0, 9999), st.integers(-999999, 999999)),
    min_size=1,
    max_size=6,
)


@pytest.mark.extended
@settings(max_examples=examples(600))
@given(
    rows=ROWS,
    time=st.sampled_from(TIMES),
    number=st.sampled_from(NUMBERS),
    order=st.permutations(range(4)),
    case=st.sampled_from([str.lower, str.upper, str.title]),
    separator=st.sampled_from(",;\t| "),
    quoting=st.sampled_from([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]),
    newline=st.sampled_from(["\n", "\r\n", "\r"]),
    encoding=st.sampled_from(["utf-8", "utf-8-sig", "utf-16", "cp1252"]),
    titles=st.sampled_from([[], [["Walk; day 1, park"]], [["Export", "2026-05-14", "", ""], [""] * 4]]),
    empty_row=st.sampled_from([[], [[]], [[""] * 4]]),
)
def test_every_dialect_gives_the_same_rows(
    tmp_path_factory, rows, time, number, order, case, separator, quoting, newline, encoding, titles, empty_row
):
    cells = [list(map(case, ["node", "time", "x", "y"]))]
    cells += [[host, time(START + timedelta(seconds=at)), number(x / 100), number(0)] for host, at, x in rows]
    text = io.StringIO()
    writer = csv.writer(text, delimiter=separator, quoting=quoting, lineterminator=newline)
    writer.writerows(titles)
    for row in cells:
        writer.writerows([[row[column] for column in order], *empty_row])
    path = tmp_path_factory.getbasetemp() / "dialect.csv"
    path.write_bytes(text.getvalue().encode(encoding))

    table = read_table(path, Source(path, (path,), Options(encoding=encoding)), positions.KIND)
    hosts = table.columns["node"].cells
    seconds = read_moments(table, "time", hosts).seconds
    zero = (START - datetime(1970, 1, 1)).total_seconds()
    found = zip(hosts, seconds - zero, table.numbers(table.columns["x"]))
    assert list(found) == [(host, at, x / 100) for host, at, x in rows]


def xs(tmp_path, separator, cells, y="0", **options):
    lines = [["t", "x", "y"], *([str(1000 * k), f'"{cell}"', f'"{y}"'] for k, cell in enumerate(cells))]
    movement = read(tmp_path, "\n".join(map(separator.join, lines)), **options)
    return movement.trajectories[0].points[:, 0].tolist()


@pytest.mark.parametrize(
    ("separator", "cells", "y", "values"),
    [
        (",", ["950", "1,125"], "0.5", [950, 1125]),
        (",", ["950", "1,125"], "0,5", [950, 1.125]),
        (",", ["950", "1.125"], "0", [950, 1.125]),
        (",", ["2,5", "1,125"], "0", [2.5, 1.125]),
        (";", ["950", "1.050"], "0,5", [950, 1050]),
        (";", ["−950", "1'050.5"], "0", [-950, 1050.5]),
    ],
)
def test_a_column_has_one_decimal_mark(tmp_path, separator, cells, y, values):
    assert xs(tmp_path, separator, cells, y) == values


@pytest.mark.parametrize(
    ("separator", "cells"),
    [(",", ["1,125", "2"]), ("\t", ["1,125", "2,250"]), (";", ["1,125", "2"]), (";", ["1,125", "1,050"])],
)
def test_a_column_with_two_readings_names_both_and_the_key(tmp_path, separator, cells):
    with pytest.raises(TraceError, match=':2: .* decimal = "." for 1125, or decimal = "," for 1.125'):
        xs(tmp_path, separator, cells)
    assert [xs(tmp_path, separator, cells, decimal=mark)[0] for mark in ".,"] == [1125, 1.125]


def test_a_cell_with_the_other_mark_is_refused(tmp_path):
    assert ':3: found "2,5" in the column "x"' in refusal(tmp_path, "t;x;y\n0;1.5;0\n1;2,5;0\n2;3.5;0")


@pytest.mark.parametrize(
    ("time", "x", "duration", "last"),
    [
        ("time (in minutes)", "x (in km)", 3000, 2000),
        ("Time in Minutes", "x/km", 3000, 2000),
        ("t [hours since start]", "x (m east)", 180_000, 2),
        ("time (UTC+2)", "x (cm)", 50, 0.02),
    ],
)
def test_a_heading_states_its_unit_in_words(tmp_path, time, x, duration, last):
    movement = read(tmp_path, f"{time},{x},y\n0,1,0\n50,2,0")
    assert (movement.duration, movement.positions(duration)[0, 0]) == (duration, last)


@pytest.mark.parametrize("header", ["time (1/100 s),x,y", "time (weeks),x,y", "time,x (in),y", "time,x (1000 m),y"])
def test_an_unknown_unit_is_refused(tmp_path, header):
    assert ":1: found the unit" in refusal(tmp_path, f"{header}\n0,1,0\n50,2,0")


@pytest.mark.parametrize(("encoding", "name"), [("cp1252", "Jürgen"), ("cp1251", "Иван")])
def test_a_code_page_is_never_guessed(tmp_path, encoding, name):
    data = f"node,time,x,y\nann,0,1,2\n{name},0,10,20\n{name},5,15,20".encode(encoding)
    assert re.search(":3: found bytes that are no text in UTF-8; .* encoding = ", refusal(tmp_path, data))
    assert times_by_host(read(tmp_path, data, encoding=encoding))[name] == [0, 5]
    assert "expected an encoding such as" in refusal(tmp_path, data, encoding="rot13")


@pytest.mark.parametrize("error", ["#N/A", "#REF!"])
def test_a_spreadsheets_error_is_no_host(tmp_path, error):
    write_workbook(tmp_path / "x", [["node", "time", "x", "y"], ["ann", 0, 1, 2], [error, 0, 3, 4]])
    assert f':3: found "{error}" in the column "node"; expected a host' in refusal(
        tmp_path, (tmp_path / "x").read_bytes()
    )


def test_a_spreadsheets_error_is_no_comment(tmp_path):
    assert ':3: found "#DIV/0!"' in refusal(tmp_path, "time,x,y\n0,0,0\n#DIV/0!,1,1\n9,2,2")


@pytest.mark.parametrize("title", ["Node position log", 'Time, x and y of the "walk', "Export;;;"])
def test_the_words_of_a_title_are_no_header(tmp_path, title):
    assert times_by_host(read(tmp_path, f"{title}\ntime,node,x,y\n0,ann,0,0\n10,ann,5,0")) == {"ann": [0, 10]}


@pytest.mark.parametrize("units", ["min,,km,km", "[min],-,[km],[km]", "(minutes),name,(km),(km)"])
def test_a_row_of_units_belongs_to_the_header(tmp_path, units):
    movement = read(tmp_path, f"time,node,x,y\n{units}\n0,ann,0,0\n2,ann,1,0")
    assert (movement.names, movement.duration, movement.positions(120).tolist()) == (["ann"], 120, [[1000, 0]])


@pytest.mark.parametrize("name", ["trace", "trace.csv"])
def test_a_refusal_lists_the_headings(tmp_path, name):
    assert '"wann", "wer", "ost", "nord"' in refusal(tmp_path, "wann,wer,ost,nord\n0,a,1,2\n5,a,3,4", name)


def test_a_table_of_several_blocks_keeps_its_rows_and_their_lines(tmp_path):
    text = "node,t,x,y\n" + "".join(f"{k % 3},{k},{k},0\n" for k in range(2 * BLOCK + 5))
    assert times_by_host(read(tmp_path, text))["1"] == list(range(1, 2 * BLOCK + 5, 3))
    assert f':{2 * BLOCK + 7}: found "far"' in refusal(tmp_path, text + "0,9999,far,0\n")


def test_a_number_sign_begins_a_name_or_a_skipped_row(tmp_path):
    assert read(tmp_path, "node,time,x,y\nbase,0,0,0\n#1,0,10,20\n#2,0,30,20\n# x").names == ["base", "#1", "#2"]
    movement = read(tmp_path, "node,time,x,y\n0,0,0,0\n#1,0,10,20\n2,0,30,20")
    assert (movement.names, codes(movement)) == (["0", "2"], ["guessed-reading"])


def test_the_summary_lists_what_was_skipped(tmp_path):
    text = 'A walk\n\n,t,x,y,note\n0,0,0,0,\n,t,x,y,note\n1,9,1,1,"two\nlines"\n'
    assert read(tmp_path, text).assumptions == (
        "lines above the header skipped (1)",
        "repeated headers skipped (1)",
        'unused columns "no. 1", "note"',
    )


def test_an_error_names_the_line_after_a_cell_of_several_lines(tmp_path):
    assert ':5: found "a"' in refusal(tmp_path, 't,x,y,note\n0,0,0,"two\nlines"\n\n1,a,1,\n')


def test_numpys_commented_header_is_a_header(tmp_path):
    assert read(tmp_path, "# x y time\n1 2 0\n3 4 9\n", "x.csv").duration == 9


def test_a_title_may_stand_above_headings_that_the_option_replaces(tmp_path):
    assert read(tmp_path, "A walk\nwhen,east,north\n0,1,2\n9,3,4\n", columns="time,x,y").duration == 9


def test_the_summary_lists_four_unused_columns_but_none_that_is_empty_or_skipped(tmp_path):
    text = "t,x,y,p,q,r,s,u,v\n0,1,2,,,7,7,7,7\n9,3,4,,7,7,7,7,7"
    assert read(tmp_path, text).assumptions == ('unused columns "q", "r", "s", "u", ...',)
    assert read(tmp_path, text, columns="t,x,y,-,-,-,-,-,-").assumptions == ()


def test_the_option_names_each_column_and_its_unit_precedes_that_of_the_header(tmp_path):
    text = "A walk\nby Ann\nwhen (s),east,north\n0,1,2\n3,3,4\n"
    movement = read(tmp_path, text, columns="time_min, x, y")
    assert (movement.duration, movement.assumptions) == (180, ("lines above the header skipped (2)", "times in min"))
    assert ":3: found 3 columns, but expected 4" in refusal(tmp_path, text, columns="time,x,y,-")
    assert 'found an unknown column "sped"' in refusal(tmp_path, "0,1,2,3\n", columns="time,x,y,sped")


def test_a_unit_that_is_unknown_yields_to_the_option(tmp_path):
    assert read(tmp_path, "time (ticks),x,y\n0,1,0\n500,2,0", time_unit="ms").duration == 0.5


def test_a_date_and_a_time_between_blanks_stay_apart_if_each_has_a_heading(tmp_path):
    rows = "2026-05-01 23:59:50 1 2\n2026-05-02 00:00:15 3 4\n"
    for header in ("date time x y\n", "time x y\n"):
        movement = read(tmp_path, header + rows)
        assert (movement.duration, movement.positions(25).tolist()) == (25, [[3, 4]])


def test_a_row_may_end_in_empty_cells_but_not_in_further_values(tmp_path):
    assert read(tmp_path, "t,x,y\n0,1,2,,\n9,3,4,\n").positions(9).tolist() == [[3, 4]]
    assert ":3: found 4 columns; expected 3, so put quotes" in refusal(tmp_path, "t,x,y\n0,1,2\n9,3,4,5\n")


def test_a_number_beyond_the_limit_is_refused_in_its_own_unit(tmp_path):
    message = refusal(tmp_path, "t,x_km,y_km\n0,1,2\n9,3,2e9\n")
    assert message.endswith(':3: found "2e9" in the column "y_km"; expected a number within +-1e+09')


def test_blanks_around_cells_and_the_end_mark_of_old_programs_are_ignored(tmp_path):
    for text in ('node,t,x,y\n"a b" , 0,1,2\n"a b"  ,9,3,4 \n\x1a', 'node t x y\n"a b"\t0  1 2\n"a b" 9\t\t3 4\n'):
        assert times_by_host(read(tmp_path, text)) == {"a b": [0, 9]}


def test_a_character_or_a_row_that_the_head_of_a_file_cuts_does_not_hide_its_format(tmp_path):
    start = "node,time (µs),x,y\nZoë,0,1,2\n#"
    text = start + "x" * (HEAD_BYTES - len(start.encode()) - 4) + "\nZoë,9,3,4\n"
    assert read(tmp_path, text).names == ["Zoë"]


@pytest.mark.parametrize("zone", ["UTC-3:30", "GMT+05:30"])
def test_a_heading_with_a_zone_is_no_row_of_values(tmp_path, zone):
    text = f"who,when ({zone}),east,north\nann,2026-05-01 10:00:00,0,0\nann,2026-05-01 10:00:20,30,40\n"
    assert times_by_host(read(tmp_path, text, columns="node,time,x,y")) == {"ann": [0, 20]}


def test_a_row_of_dashes_is_skipped_and_a_name_may_have_joined_emoji(tmp_path):
    name = "Ann \U0001f469\u200d\U0001f527"
    assert times_by_host(read(tmp_path, f"node,time,x,y\n,-,-,-\n{name},0,1,2\n{name},9,3,4")) == {name: [0, 9]}
