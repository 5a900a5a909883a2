"""Dates, times of day and durations in tables."""

import math

import pytest

from roamcast import mobility
from roamcast.mobility.io.tables.dates import unix_time
from roamcast.mobility.io.values import iso
from tests.support.inputs.traces import codes, read, refusal, times_by_host


def track(times, heading="time"):
    return "\n".join([f"{heading};x;y", *(f"{time};0;0" for time in times)])


@pytest.mark.parametrize(
    "text",
    [
        "2020-12-08T17:30:05.25+05:30",
        "2020/12/08 12:00:05.25 PM UTC",
        "08.12.2020 12:00:05,25",
        "8.12.20, 7:00:05.25 GMT-05:00",
        "12/8/2020 12:00:05.250",
        "2020-12-08-12:00:05.25",
        "2020-12-08_12:00:05.25",
        "12:00:05.25 12/08/2020",
        "08-Dec-2020 14:00:05.25 UTC+2",
        "Tue Dec  8 12:00:05.25 UTC 2020",
    ],
)
def test_spellings_of_a_date(tmp_path, text):
    assert iso(tmp_path, unix_time(text, day_first=False)) == "2020-12-08T12:00:05.250000Z"


def test_twelve_in_the_morning_is_midnight():
    assert unix_time("1970-01-01 12:00:05 AM", day_first=True) == 5


@pytest.mark.parametrize(
    "text",
    [
        "May 3 10:00:00",
        "2026-05-03 10:00 CST",
        "13/05/2026 10:00",
        "2026-05-03 10:75:00",
        "now",
        "10:00:00",
        "2026-05-01 10-00-10",
    ],
)
def test_a_date_that_needs_a_guess_is_refused(text):
    assert math.isnan(unix_time(text, day_first=False))


@pytest.mark.parametrize(
    ("times", "duration"),
    [
        (["20260503105950", "20260503110010"], 20),
        (["20260503105950250", "20260503110010000"], 19.75),
        (["202605031059", "202605031100"], 60),
        (["46145,4166666667", "46145,4168981481"], 20),
        (["46145.5", "46745.5"], 600),
        (["0 days 00:00:00", "0 days 00:00:20"], 20),
        (["+0ns", "+1.5e+09ns"], 1.5),
        (["+1e-03s", "+500ms", "+2.001s"], 2),
        (["23:00:00", "25:00:00"], 7200),
        (["11:59 AM", "12:01 PM"], 120),
    ],
)
def test_each_kind_of_time_is_recognized(tmp_path, times, duration):
    movement = read(tmp_path, track(times), time_zero="first")
    assert movement.duration == duration


@pytest.mark.parametrize(
    ("times", "key", "durations"),
    [
        (["01/02/2026 10:00", "01/03/2026 10:00"], "date_order", {"day": 28 * 86400, "month": 86400}),
        (["3/4/2026 9:04:00 AM", "3/4/2026 9:06:00 AM"], "date_order", {"day": 120, "month": 120}),
        (["46145.5", "46145.75"], "time_unit", {"s": 0.25, "d": 6 * 3600}),
        (["10:30", "11:30"], "time_unit", {"h": 3600, "min": 60}),
    ],
)
def test_times_with_two_readings_name_both_and_the_key(tmp_path, times, key, durations):
    message = refusal(tmp_path, track(times))
    for choice, duration in durations.items():
        assert f"{key} = " in message
        assert f'"{choice}"' in message
        assert read(tmp_path, track(times), time_zero="first", **{key: choice}).duration == duration


def test_a_heading_may_state_the_order_of_its_dates(tmp_path):
    assert read(tmp_path, track(["01/02/2026 10:00", "01/03/2026 10:00"], "time (mm/dd/yyyy)")).duration == 86400


def test_a_folder_needs_the_order_of_its_dates_if_one_file_has_two_readings(tmp_path):
    (tmp_path / "a.csv").write_text(track(["05/12/2026 23:59:00"]))
    (tmp_path / "b.csv").write_text(track(["05/13/2026 00:01:00"]))
    with pytest.raises(mobility.TraceError, match="a.csv:2: .* date_order"):
        mobility.read(tmp_path)
    assert times_by_host(mobility.read(tmp_path, date_order="month")) == {"a": [0], "b": [120]}


def test_a_host_that_first_appears_after_midnight_is_on_the_next_day(tmp_path):
    text = "node,time,x,y\na,23:59:50,0,0\nb,00:00:05,0,0\na,00:00:10,0,0"
    assert times_by_host(read(tmp_path, text)) == {"a": [0, 20], "b": [15]}


@pytest.mark.parametrize(
    ("rows", "late"),
    [
        ("a,23:59:00 b,00:01:00", 120),
        ("b,00:01:00 a,23:59:00 a,00:02:00", 120),
        ("b,06:00:00 a,12:00:00 a,23:00:00 a,08:00:00", 18 * 3600),
    ],
)
def test_a_host_may_begin_after_midnight_also_in_a_file_of_its_own(tmp_path, rows, late):
    (folder := tmp_path / "hosts").mkdir()
    for host in "ab":
        (folder / f"{host}.csv").write_text(track([row[2:] for row in rows.split() if row[0] == host]))
    (file := tmp_path / "all.csv").write_text("node,time,x,y\n" + "".join(f"{row},0,0\n" for row in rows.split()))
    for path in (file, folder):
        assert "guessed-reading" in codes(mobility.read(path))
        for day_start in (None, 11):
            times = times_by_host(mobility.read(path, day_start=day_start))
            assert (times["a"][0], times["b"][0]) == (0, late)
        times = times_by_host(mobility.read(path, day_start=0))
        assert times["a"][0] - times["b"][0] == 86400 - late


@pytest.mark.parametrize("zone", ["UTC+0200", "utc+2", "GMT +02:00", "UTC + 2"])
@pytest.mark.parametrize("time", ["2026-05-01 12:00:00", "20260501120000", "46143.5"])
def test_each_notation_of_a_zone_counts_for_each_notation_of_a_date(tmp_path, zone, time):
    unit = {"time_unit": "d"} if "." in time else {}
    assert iso(tmp_path, read(tmp_path, track([time], f"time ({zone})"), **unit).time_offset) == "2026-05-01T10:00:00Z"


@pytest.mark.parametrize("zone", ["+02:00", "CEST, UTC+2"])
def test_an_offset_may_stand_alone_or_beside_a_name(tmp_path, zone):
    movement = read(tmp_path, track(["2026-05-01 12:00:00"], f"time ({zone})"))
    assert iso(tmp_path, movement.time_offset) == "2026-05-01T10:00:00Z"


@pytest.mark.parametrize("zone", ["CEST", "cest", "MESZ", "Europe/Berlin", "UTC+5.5", "UTC+99"])
def test_a_zone_without_a_plain_offset_needs_its_key(tmp_path, zone):
    text = track(["2026-05-01 12:00:00"], f"time ({zone})")
    assert f'found the zone "{zone}"; give its offset, such as time_zone = ' in refusal(tmp_path, text)
    assert iso(tmp_path, read(tmp_path, text, time_zone="UTC+2").time_offset) == "2026-05-01T10:00:00Z"


def test_a_zone_does_not_move_unix_times(tmp_path):
    assert read(tmp_path, track(["1777629600"], "time (UTC+2)")).time_offset == 1777629600


def test_the_blocks_of_two_hosts_are_on_the_same_day(tmp_path):
    text = "node,time,x,y\na,07:00:00,0,0\na,20:00:00,0,0\nb,07:00:10,0,0"
    assert times_by_host(read(tmp_path, text)) == {"a": [0, 13 * 3600], "b": [10]}


@pytest.mark.parametrize(
    ("times", "duration"),
    [
        (["2026-03-14-10:00:00", "2026-03-14-10:00:10", "2026-03-14-10:00:20"], 20),
        (["100000", "100010", "100020"], 20),
        (["00:00:20", "00:00:10", "23:59:50"], 30),
    ],
)
def test_the_clocks_of_loggers_are_read(tmp_path, times, duration):
    assert read(tmp_path, track(times), time_zero="first").duration == duration


@pytest.mark.parametrize("time", ["2026-05-01 12:00:00", "2026-05-01 10:00:00Z"])
def test_the_zone_in_a_heading_counts_for_dates_without_one(tmp_path, time):
    assert iso(tmp_path, read(tmp_path, track([time], "time (UTC+2)")).time_offset) == "2026-05-01T10:00:00Z"


def test_a_clock_past_24_hours_or_60_minutes_is_a_duration(tmp_path):
    assert read(tmp_path, track(["00:00", "25:30"], "time (h)")).duration == 25.5 * 3600
    assert read(tmp_path, track(["00:00", "75:30"], "time (mm:ss)")).duration == 75.5 * 60


def test_each_assumption_about_times_is_in_the_summary(tmp_path):
    def first_phrase(*times):
        return read(tmp_path, track(times), time_zero="file").assumptions[0]

    assert first_phrase("13/05/2026 10:00", "13/05/2026 10:01") == "dates read as day/month/year"
    assert first_phrase("05/13/2026 10:00", "05/13/2026 10:01") == "dates read as month/day/year"
    assert first_phrase("20260503105950", "20260503105959") == "times read as dates that begin with the year"


@pytest.mark.parametrize("day", ["2026-05-01 00:00:00", "46143"])
def test_a_column_of_dates_may_be_a_spreadsheets(tmp_path, day):
    movement = read(tmp_path, f"date;time;x;y\n{day};10:20:30;1;2\n")
    assert iso(tmp_path, movement.time_offset) == "2026-05-01T10:20:30Z"


def test_a_heading_may_state_that_the_day_comes_first_and_a_zone_west_of_utc(tmp_path):
    movement = read(tmp_path, track(["01/02/2026 10:00"], "time (dd/mm/yyyy) (UTC-3:30)"))
    assert iso(tmp_path, movement.time_offset) == "2026-02-01T13:30:00Z"


def test_a_stated_unit_keeps_numbers_from_being_read_as_a_clock(tmp_path):
    assert read(tmp_path, track(["105958", "105959", "110000"]), time_unit="s", time_zero="first").duration == 4042


@pytest.mark.parametrize(
    ("times", "format", "duration"),
    [
        (["2026-05-01 10-00-10", "2026-05-01 10-01-30"], "%Y-%m-%d %H-%M-%S", 80),
        (["2026-05-01 10:00:10:250", "2026-05-01 10:00:11:500"], "%Y-%m-%d %H:%M:%S:%f", 1.25),
        (["105958.00", "105959.00", "110000.00", "110001.00"], "%H%M%S", 3),
        (["100050", "100105", "100118", "100130"], "%H%M%S", 40),
        (["95959", "100001"], "%H%M%S", 2),
        (["10h59", "11h01"], "%Hh%M", 120),
    ],
)
def test_another_notation_needs_its_key(tmp_path, times, format, duration):
    assert "time_format = " in refusal(tmp_path, track(times))
    assert read(tmp_path, track(times), time_format=format, time_zero="first").duration == duration


def test_an_invalid_notation_is_refused(tmp_path):
    assert "expected the time_format %Q" in refusal(tmp_path, track(["a", "b"]), time_format="%Q")


@pytest.mark.parametrize(
    "times", [("23:59:50", "00:00:10"), ("10000", "10030", "10100"), ("46145,4166666667", "46145,4168981481")]
)
def test_a_guess_that_moves_a_time_is_a_warning(tmp_path, times):
    assert codes(read(tmp_path, track(times))) == ["guessed-reading"]


def test_the_start_and_the_end_may_each_have_a_column_of_dates(tmp_path):
    rows = "ann,ben,2026-03-14,09:30:00,2026-03-14,10:15:00\nann,carl,2026-03-15,09:40:00,2026-03-15,10:00:00"
    assert read(tmp_path, f"a,b,start date,start time,end date,end time\n{rows}").duration == 88_200
