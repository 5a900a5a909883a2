"""CSV tables: separators, headings, units, dates, and the flaws of real exports."""

import numpy as np
import pytest

from roamcast import mobility
from roamcast.experiments.studies import study
from roamcast.mobility import TraceError
from roamcast.mobility.io.values import iso
from tests.mobility.io.rows import rows_by_host
from tests.support.inputs.traces import (
    codes,
    degrees,
    read,
    refusal,
    times_by_host,
    x_at,
)

HEAD = "time_s,node,x_m,y_m "
# A header, and a row with placeholders for the last digits of the second and the latitude. The data is made up.
EXPORTS = {
    "GPSLogger": (
        "time,lat,lon,elevation,accuracy,provider",
        "2024-05-13T10:00:0{0}.000Z,-33.5000{0},-70.75,520,4,gps",
    ),
    "GPSBabel": ("No,Latitude,Longitude,Name,Date,Time", '{0},-33.5000{0},-70.75,"WPT{0}",2024/05/13,10:00:0{0}'),
    "Movebank": (
        "event-id,timestamp,location-long,location-lat,individual-local-identifier",
        "{0},2024-05-13 10:00:0{0}.000,-70.75,-33.5000{0},stork",
    ),
    "AIS": ("MMSI,BaseDateTime,LAT,LON,SOG", "123456789,2024-05-13T10:00:0{0},-33.5000{0},-70.75,2"),
    "Google Takeout": ("timestampMs,latitudeE7,longitudeE7", "171559440{0}000,-335000{0}00,-707500000"),
    "Sensor Logger": ("time,seconds_elapsed,longitude,latitude", "171559440{0}000000000,{0},-70.75,-33.5000{0}"),
    "pandas": (",device_id,datetime,lat,lng", "{0},a,2024-05-13 12:00:0{0}+02:00,-33.5000{0},-70.75"),
    "German Excel": ("sep=;\nDate;Time;Lat;Lon;H\xf6he", "13.05.2024;10:00:0{0};-33,5000{0};-70,75;520"),
    "US Excel": ("Timestamp\tGPS Latitude (deg)\tGPS Longitude (deg)", "5/13/2024 10:00:0{0} AM\t-33.5000{0}\t-70.75"),
    "MTK": (
        "INDEX,DATE,TIME,LATITUDE,N/S,LONGITUDE,E/W,HEIGHT,",
        "{0},2024/05/13,10:00:0{0},33.5000{0},S,70.75,W,520 m,",
    ),
    "MTK with signs": ("DATE,TIME,LATITUDE,N/S,LONGITUDE,E/W", "2024/05/13,10:00:0{0},-33.5000{0},S,-70.75,W"),
    "Columbus": (
        "INDEX,TAG,DATE,TIME,LATITUDE N/S,LONGITUDE E/W,HEIGHT",
        "{0}\0\0,T,240513,10000{0},33.5000{0}S,070.75W,520\0\0",
    ),
}


def _file(folder, rows, name="x.csv"):
    (folder / name).write_text(rows.replace(" ", "\n") + "\n")
    return folder / name


@pytest.mark.parametrize("tool", EXPORTS)
def test_exports_are_read_without_options(tmp_path, tool):
    header, row = EXPORTS[tool]
    movement = read(tmp_path, "\r\n".join([header, *map(row.format, range(5))]))
    guesses = ["guessed-reading"] * (tool == "GPSBabel")  # its names could be those of five hosts
    assert (len(movement), movement.duration, codes(movement)) == (1, 4, guesses)
    assert iso(tmp_path, movement.time_offset) == "2024-05-13T10:00:00Z"
    assert degrees(movement)[-1] == pytest.approx([-33.50004, -70.75], abs=1e-9)


@pytest.mark.parametrize(
    ("rows", "options"),
    [
        ("Y;X;ID;T;speed 2;0;a;0;1 2;10;a;10;1", {}),
        ("time(ms),node,x_cm,y[km] 0,a,0,0.002 10000,a,1000,0.002", {}),
        ("a,0,0,200,? a,1e4,1000,200,?", {"columns": "node,time,x,y,-", "time_unit": "ms", "length_unit": "cm"}),
        ("who,when,e,n a,0,0,2 a,10,10,2", {"columns": "node,time,x,y"}),
        (HEAD + "2020-01-01T01:00:00+01:00,a,0,2 2020-01-01T00:00:10Z,a,10,2", {}),
        (HEAD + "0,a,0,2 0,a,0,2 10,a,10,2", {}),
    ],
)
def test_dialects(tmp_path, rows, options):
    movement = mobility.read(_file(tmp_path, rows), **options)
    assert (movement.names, movement.duration, movement.warnings) == (["a"], 10, ())
    assert movement.positions(4.0)[0] == pytest.approx([4, 2])


@pytest.mark.parametrize(
    ("rows", "options", "problem"),
    [
        ("0,0,1,2 0,1,2,3", {}, ":1: found no columns named .* columns = "),
        (HEAD + "5,a,0", {}, ":2: found 3 columns"),
        (HEAD + "5,a,0,", {}, ':2: found ""'),
        (HEAD + "5,a,0,95", {"length_unit": "km"}, ':1: found the unit "m" in the heading "x_m"; expected km'),
        ("t,x,y 5,0,95", {"coordinates": "degrees"}, ":2: found latitude 95"),
        ("t,lat,lon 0,0,0", {"coordinates": "meters"}, "both degrees and meters"),
        ("t,x,y 0,0,0 1,1 2,2,2", {}, ":3: found 2 columns"),
        ("t,x,y,x 0,0,0,0", {}, ":1: found a second column"),
        ("t,x,y 10:30,0,0", {}, ":2: .* such as 06:15:50"),
        ("t,lat,lon 0,50E,7N", {}, ':2: found "7N"'),
    ],
)
def test_malformed_tables_are_refused(tmp_path, rows, options, problem):
    with pytest.raises(TraceError, match=problem):
        mobility.read(_file(tmp_path, rows), **options)


@pytest.mark.parametrize("flaw", ["time,lat,lon", "5,,", "5,NA,NA", ",50,7", ",,", "# restarted"])
def test_rows_without_a_fix_are_skipped(tmp_path, flaw):
    movement = read(tmp_path, f"time,lat,lon\n0,50,7\n{flaw}\n9,50.0001,7\n")
    assert times_by_host(movement) == {"trace": [0, 9]}
    assert movement.present(6)[0]
    assert not movement.warnings


def test_a_column_can_mark_rows_as_having_no_fix(tmp_path):
    text = "TIME,VALID,LAT,LON\n0,No fix,50.0001,7\n"
    assert 'no_fix = "use"' in refusal(tmp_path, text)
    assert [read(tmp_path, text + "9,SPS,50,7\n", no_fix=choice).duration for choice in (None, "use")] == [0, 9]


def test_a_truncated_last_row_is_dropped_with_a_warning(tmp_path):
    movement = read(tmp_path, "t,x,y\n0,0,0\n9,1,1\n10,1")
    assert (movement.duration, codes(movement)) == (9, ["incomplete-trace"])


@pytest.mark.parametrize(
    ("first", "last", "order"),
    [
        ("23:59:50", "00:00:10", None),
        ("01/02/2020 23:59:50", "02/02/2020 0:00:10", "day"),
        ("02/01/2020 23:59:50", "02/02/2020 0:00:10", "month"),
    ],
)
def test_a_trace_may_cross_midnight(tmp_path, first, last, order):
    assert read(tmp_path, f"time,x,y\n{first},0,0\n{last},9,0\n", date_order=order).duration == 20


def test_degrees_take_precedence_and_unused_columns_are_listed(tmp_path):
    movement = read(tmp_path, "t,x,y,lat,lon\n0,1,2,50,7\n")
    assert (movement.origin, movement.assumptions) == ((50, 7), ('unused columns "x", "y"',))


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("node,time,WKT\n7,0,POINT (11.575 48.137)\n7,9,POINT (11.5758 48.1376)", {"coordinates": "degrees"}),
        ('node,time,geom\n7,0,"SRID=4326;POINT(11.575 48.137)"\n7,9,SRID=4326;POINT Z (11.5758 48.1376 5)', {}),
        ("7;2026-05-01 08:00:00.25+02;POINT(48.137 11.575)\n7;2026-05-01 08:00:09.25+02;POINT(48.1376 11.5758)", {}),
        ("7|0|POINT(48.137 11.575)\n7|9|POINT(48.1376 11.5758)", {"columns": "node,time,latlon"}),
        ("7,2026-05-01 08:00:00,11.575,48.137\n7,2026-05-01 08:00:09,11.5758,48.1376", {"columns": "id,t,lon,lat"}),
        ("node,time,lat,lon\n7,0,48.137° N,11.575° E\n7,9,48.1376° N,11.5758° E", {}),
    ],
)
def test_degrees_are_read_from_one_column_or_two(tmp_path, text, options):
    movement = read(tmp_path, text, **options)
    assert (movement.names, movement.duration) == (["7"], 9)
    assert degrees(movement)[-1] == pytest.approx([48.1376, 11.5758], abs=1e-9)


def test_points_are_meters_unless_they_look_like_degrees(tmp_path):
    def track(first, last):
        return f"node,time,geometry\na,0,POINT({first})\na,9,POINT({last})"

    assert read(tmp_path, track("10 20", "30.5 20")).positions(9).tolist() == [[30.5, 20]]
    assert read(tmp_path, track("10 20", "300.125 20")).positions(9).tolist() == [[300.125, 20]]
    for points in (("10 20", "30.125 20"), ("32.5811 0.3136", "32.5812 0.3137"), ("11.57 48.13", "11.58 48.13")):
        assert 'coordinates = "degrees"' in refusal(tmp_path, track(*points))
    assert read(tmp_path, track("10 20", "30.125 20"), coordinates="meters").positions(9).tolist() == [[30.125, 20]]
    assert ':3: found "POINT(1)"' in refusal(tmp_path, track("10 20", "1"))


def test_frame_numbers_need_their_rate(tmp_path):
    text = "frame,node,x,y\n0,a,1,1\n250,a,13.5,1"
    assert "frame_rate = 25" in refusal(tmp_path, text)
    assert read(tmp_path, text, frame_rate=25).duration == 10


@pytest.mark.parametrize("names", [("Ann", "ann"), ("ann", "\uff41nn"), ("ann", "ann.")])
def test_two_spellings_of_a_name_get_a_warning(tmp_path, names):
    text = "node,time,x,y\n" + "".join(f"{name},{time},1,2\n" for name in names for time in (0, 9))
    assert codes(read(tmp_path, text)) == ["similar-names"]


def test_an_accent_that_is_stored_apart_makes_no_other_host(tmp_path):
    assert read(tmp_path, "node,time,x,y\nZo\u00eb,0,1,2\nZoe\u0308,9,1,2").names == ["Zo\u00eb"]


def test_a_row_of_totals_is_no_host(tmp_path):
    movement = read(tmp_path, "node,time,x,y\na,0,1,2\na,9,1,2\nTotal,9,2,4\n")
    assert (movement.names, codes(movement)) == (["a"], ["guessed-reading"])
    assert read(tmp_path, "node,time,x,y\nsum,0,1,2\nsum,9,1,2\n").duration == 9


def test_the_summary_is_short_and_printable(tmp_path):
    header = "t,x,y" + "".join(f",\x1b[2J{k}{'y' * 999}" for k in range(50))
    summary = read(tmp_path, header + "\n0,5,5" + ",1" * 50).summary()
    assert summary.isprintable()
    assert len(summary) < 300


def test_a_heading_of_several_words_states_its_unit(tmp_path):
    table = "Elapsed time (ms),Pos X [km],Pos Y [km]\n0,1,2\n5000,1.1,2\n"
    movement = read(tmp_path, table, format="csv", columns="time,x,y")
    assert (movement.duration, movement.positions(0).tolist()) == (5, [[1000, 2000]])
    with pytest.raises(TraceError, match='found the unit "ms" in the heading .*; expected s'):
        read(tmp_path, table, format="csv", columns="time,x,y", time_unit="s")


@pytest.mark.parametrize(("unit", "tenth"), [("ms", 10**2), ("us", 10**5), ("ns", 10**8)])
def test_times_in_small_units_equal_those_in_seconds(tmp_path, unit, tenth):
    (tmp_path / "t.csv").write_text("t,host,x,y\n" + "".join(f"{k * tenth},a,{k},5\n" for k in range(400)))
    (trajectory,) = mobility.read(tmp_path / "t.csv", time_unit=unit).trajectories
    assert trajectory.times.tolist() == [k / 10 for k in range(400)]


def test_a_folder_has_one_file_per_host_and_the_sweep_digest_covers_them(tmp_path):
    for y, name in enumerate(("n10.csv", "n2.csv"), 1):
        _file(tmp_path, f"t,x,y 0,0,0 9,1,{y}", name)
    _file(tmp_path, "hello", "README")
    movement = mobility.read(tmp_path)
    assert movement.names == ["n2", "n10"]
    assert "other than csv skipped (1)" in movement.summary()
    before = study._content_digest(str(tmp_path))
    _file(tmp_path, "t,x,y 0,0,0 9,one,1", "n10.csv")
    study._digest.cache_clear()
    assert study._content_digest(str(tmp_path)) != before
    with pytest.raises(TraceError, match='n10.csv:3: found "one"'):
        mobility.read(tmp_path)
    _file(tmp_path, "t,x,y 0,0,0", "n2.txt")
    with pytest.raises(TraceError, match='host "n2" a second time'):
        mobility.read(tmp_path)


def test_degrees_under_x_and_y_are_not_taken_for_meters(tmp_path):
    text = "X,Y,name\n11.5753,48.1371,a\n11.5921,48.1402,b"
    assert 'coordinates = "degrees"' in refusal(tmp_path, text)
    assert read(tmp_path, text, coordinates="degrees").origin is not None


def test_the_row_ids_of_a_database_are_no_hosts_and_its_invalid_fixes_are_skipped(tmp_path):
    rows = ["id,time,sensor_id,x,y,valid", "1,0,a,0,0,t", "2,0,b,5,0,t", "3,9,a,1,0,t", "4,9,b,99,0,f"]
    assert times_by_host(read(tmp_path, "\n".join(rows))) == {"a": [0, 9], "b": [0]}


def test_the_option_prefers_meters_where_a_table_has_both(tmp_path):
    movement = read(tmp_path, "t,x,y,lat,lon\n0,1,2,50,7\n", coordinates="meters")
    assert (movement.origin, movement.positions(0).tolist()) == (None, [[1, 2]])


def test_the_unit_of_lengths_applies_to_heights_and_to_points(tmp_path):
    for text in ("t,x,y,z\n0,300,200,50\n", "t,wkt\n0,POINT Z (300 200 50)\n"):
        assert read(tmp_path, text, length_unit="ft").positions(0)[0] == pytest.approx([91.44, 60.96, 15.24])
    assert read(tmp_path, "t,lat,lon\n0,50,7\n").origin == (50, 7)
    assert read(tmp_path, f"t,lat (semicircles),lon (semicircles)\n0,{2**29},{-(2**27)}\n").origin == (45, -11.25)


def test_a_host_without_times_stands_throughout_at_its_first_position(tmp_path):
    movement = read(tmp_path, "node,t,x,y\nmast,,7,8\na,,0,0\na,2,1,3\na,9,4,6\nmast,,70,80\n")
    assert rows_by_host(movement) == {"mast": [[2, 7, 8], [9, 7, 8]], "a": [[2, 1, 3], [9, 4, 6]]}
    assert set(movement.assumptions) == {"untimed points skipped (2)", "hosts without times stand still (1)"}


def test_an_empty_position_in_meters_is_an_absence_but_a_missing_one_is_not(tmp_path):
    movement = read(tmp_path, "t,x,y\n0,0,0\n2,NA,NA\n4,8,0\n5,,\n8,20,0\n10,30,0\n")
    assert x_at(movement, 3, 4.5, 5, 7.9, 9) == [6, 8, None, None, 25]
    assert movement.assumptions == ("empty positions read as absences (1)", "records without a fix skipped (1)")


def test_unique_names_label_the_points_of_a_track_only_at_more_than_two_times(tmp_path):
    text = "name,t,x,y\np,0,1,2\nq,4,3,4\n"
    assert read(tmp_path, text).names == ["p", "q"]
    assert times_by_host(read(tmp_path, text + "r,9,5,6\n")) == {"trace": [0, 4, 9]}
    assert read(tmp_path, text + "r,9,5,6\n", columns="name,t,x,y").names == ["p", "q", "r"]


def test_a_folder_with_degrees_and_meters_is_refused(tmp_path):
    _file(tmp_path, "t,x,y 0,1,2", "a.csv")
    _file(tmp_path, "t,lat,lon 0,50,7", "b.csv")
    with pytest.raises(TraceError, match="b.csv:1: found degrees and meters in one folder"):
        mobility.read(tmp_path)


@pytest.mark.parametrize(
    "rows", ["0,11.57,48.13 9,11.59,48.14", "0,0.123,0.456 9,0.2,0.5", "0,11.575,48.1 9,12.1,48.1"]
)
def test_small_x_and_y_that_do_not_look_like_degrees_are_meters(tmp_path, rows):
    assert mobility.read(_file(tmp_path, f"t,x,y {rows}")).origin is None


@pytest.mark.parametrize("heading", ["station", "Node No", "Sensor Nr."])
def test_a_heading_with_a_hosts_word_names_the_hosts(tmp_path, heading):
    assert read(tmp_path, f"time,{heading},x,y\n0,a,0,0\n1,b,200,0\n10,a,10,0\n11,b,210,0").names == ["a", "b"]


def test_hosts_under_an_unknown_heading_are_not_merged(tmp_path):
    text = "time,mode,Tier,x,y\n0,gps,a,0,0\n1,gps,b,200,0\n10,net,a,10,0\n11,net,b,210,0"
    assert '"Tier" seems to tell several apart; use columns = "time,-,node,x,y"' in refusal(tmp_path, text)
    assert read(tmp_path, text, columns="time,-,node,x,y").names == ["a", "b"]
    assert len(read(tmp_path, text, columns="time,-,-,x,y")) == 1
    assert len(read(tmp_path, text.replace(",a,", ",b,"))) == 1


def test_the_numbers_that_numpy_saves_are_the_names_of_hosts(tmp_path):
    np.savetxt(tmp_path / "x.csv", [[1, 0, 5, 5], [12, 0, 9, 9]], delimiter=",", header="node,time,x,y")
    assert mobility.read(tmp_path / "x.csv").names == ["1", "12"]
