"""Numbers and comments of a BonnMotion file that mean something else than `t x y` in s and m: they are told, and the
usual is not."""

from __future__ import annotations

import numpy as np
import pytest

from roamcast import mobility


def _notes(tmp_path, text, **options) -> list[str]:
    (tmp_path / "x.movements").write_text(text)
    return list(mobility.read(tmp_path / "x.movements", **options).notes)


def _walks(hosts: int = 4, points: int = 6, seed: int = 1) -> list[np.ndarray]:
    """(points, 3): t, x, y within 50 to 300 m, 10 s apart."""
    draw = np.random.default_rng(seed)
    return [
        np.column_stack((10.0 * np.arange(points), draw.uniform(50, 300, (points, 2)).round(2))) for _ in range(hosts)
    ]


def _text(walks: list[np.ndarray], head: str = "") -> str:
    return head + "".join(" ".join(map(repr, walk.ravel().tolist())) + "\n" for walk in walks)


@pytest.mark.parametrize(
    ("place", "at"),
    [
        ((0, 0), {1: [3]}),
        ((0, 0), {0: [2, 3], 2: [5]}),
        ((-9999, -9999), {1: [0, 1]}),
        ((999999, 999999), {0: [5], 3: [0]}),
        ((-1000, 50), {2: [0, 5]}),
    ],
)
def test_a_place_that_stands_for_none_is_told(tmp_path, place, at):
    walks = _walks()
    for host, points in at.items():
        walks[host][points, 1:] = place
    count = sum(map(len, at.values()))
    told = f"{count} of 24 places are {place[0]}, {place[1]}, {'far from' if any(place) else 'below'} all others"
    assert [note for note in _notes(tmp_path, _text(walks)) if note.startswith(told)]


@pytest.mark.parametrize(
    ("place", "at"),
    [
        ((0, 0), {1: [0]}),  # somebody begins there
        ((900, 900), {1: [0, 1, 2, 3, 4, 5]}),  # somebody stands there, which `check` tells where nobody hears it
        ((400, 300), {1: [2, 3]}),  # a little outside, with a pause
        ((0, 60), {1: [3, 4]}),
    ],
)
def test_places_of_hosts_are_not_taken_for_none(tmp_path, place, at):
    walks = _walks()
    for host, points in at.items():
        walks[host][points, 1:] = place
    assert not any("all others" in note for note in _notes(tmp_path, _text(walks)))


def _strolls() -> list[np.ndarray]:
    """(21, 3): t, x, y within 100 to 400 m, 30 s apart, at about 0.5 m/s."""
    k = np.arange(21.0)
    return [np.column_stack((30 * k, 100 + 10 * k + 30 * host, 100 + 11 * k + 7 * host)) for host in range(4)]


@pytest.mark.parametrize(("count", "stands"), [(1, False), (10, False), (10, True)])
def test_zeros_before_the_first_fix_are_told(tmp_path, count, stands):
    walks = _strolls()
    if stands:
        walks[2][:, 1:] = 200
    walks[2][:count, 1:] = 0
    assert f"{count} of 84 places are 0, 0, below all others" in str(_notes(tmp_path, _text(walks)))


@pytest.mark.parametrize("wait", [0, 1, 10])
def test_a_host_may_wait_at_the_origin_and_walk_off(tmp_path, wait):
    walks = _strolls()
    walks[2][:, 1:] = 12 * np.maximum(np.arange(21) - wait, 0)[:, None]
    assert not _notes(tmp_path, _text(walks))


@pytest.mark.parametrize("mark", [0, -1])
@pytest.mark.parametrize("at", [[8], [8, 9, 10], [0, 1, 2]])
@pytest.mark.parametrize("shift", [(0, 0), (600, -900), (0, -450), (-450, -450), (600, -200)])
def test_marks_are_told_once_on_any_side_of_the_area(tmp_path, mark, at, shift):
    walks = [walk + (0, *shift) for walk in _strolls()]
    assert not _notes(tmp_path, _text(walks))
    walks[2][at, 1:] = mark
    assert sum(f"{mark}, {mark}" in note for note in _notes(tmp_path, _text(walks))) == 1


def test_a_corner_that_others_touch_is_a_place(tmp_path):
    walks = _walks()
    walks[1][3, 1:] = 0
    walks[2][4, 1] = 0
    assert not _notes(tmp_path, _text(walks))


@pytest.mark.parametrize("seed", range(20))
def test_random_walks_are_not_doubted(tmp_path, seed):
    movement = mobility.random_waypoint(10, (300, 300), (0.5, 2), (0, 30), duration=600, seed=seed)
    mobility.write(movement, tmp_path / "x.movements")
    assert not any(
        word in note
        for note in mobility.read(tmp_path / "x.movements").notes
        for word in ("all others", "clock times", "columns")
    )


def _with_heights(walks: list[np.ndarray], of) -> list[np.ndarray]:
    return [np.column_stack((walk, of(walk))) for walk in walks]


def _speeds(walk: np.ndarray) -> np.ndarray:
    return np.hypot(*np.diff(walk[:, 1:], axis=0).T) / np.diff(walk[:, 0])


@pytest.mark.parametrize(
    ("of", "told"),
    [
        (lambda walk: [*_speeds(walk), 0.0], True),
        (lambda walk: [0.0, *_speeds(walk)], True),
        (lambda walk: [*(1.05 * _speeds(walk)), 1.0], True),
        (lambda walk: np.full(len(walk), 1.5), False),
        (lambda walk: np.linspace(9, 3, len(walk)), False),
    ],
)
def test_speeds_that_stand_as_heights_are_told(tmp_path, of, told):
    notes = _notes(tmp_path, _text(_with_heights(_walks(), of)), dimensions=3)
    assert [note for note in notes if "are the speeds of its legs" in note] == notes and bool(notes) == told


@pytest.mark.parametrize(
    ("of", "told"),
    [
        (
            lambda host, walk: np.full(len(walk), (2.0, 0.0, 1.0, 3.0)[host]),
            "the fourth numbers of its waypoints are constant for each host, 0 to 3, as ids are",
        ),
        (lambda host, walk: np.arange(len(walk)) * 90.0 % 360 * 5, "its hosts go up and down "),  # a heading
        (lambda host, walk: np.full(len(walk), 1.5), None),
        (lambda host, walk: 0.3 * walk[:, 1], None),
    ],
)
def test_ids_and_headings_that_stand_as_heights_are_told(tmp_path, of, told):
    walks = [np.column_stack((walk, of(host, walk))) for host, walk in enumerate(_walks())]
    found = [note for note in _notes(tmp_path, _text(walks), dimensions=3) if "fourth numbers" in note]
    assert [note.startswith(told or "-") for note in found] == [True] * (told is not None)


def test_times_of_a_clock_are_told(tmp_path):
    walks = _walks(points=20)
    for walk in walks:
        walk[:, 0] = [
            115_800 + 100 * (k // 6) + 10 * (k % 6) if k < 12 else 120_000 + 100 * ((k - 12) // 6) + 10 * ((k - 12) % 6)
            for k in range(20)
        ]
    assert any(
        "hours, minutes and seconds in one number (115800 to 120110)" in note for note in _notes(tmp_path, _text(walks))
    )
    for begin, step in ((115_800, 10), (0, 10), (20_000, 100), (20_000, 50), (40_000, 7), (1_700_000_000, 10)):
        for walk in walks:
            walk[:, 0] = begin + step * np.arange(20)
        assert not any("clock times" in note for note in _notes(tmp_path, _text(walks))), (begin, step)


@pytest.mark.parametrize("step", [15, 20, 30, 60])
@pytest.mark.parametrize(
    ("name", "head", "row"), [("x.csv", "time,node,x,y\n", "{0},a,{1},5\n"), ("x.tij", "", "{0} 1 2\n")]
)
def test_times_of_a_clock_that_is_read_rarely_are_told(tmp_path, step, name, head, row):
    for as_clock in (True, False):
        times = [12 * 3600 + 3300 + step * k for k in range(20)]
        times = [t // 3600 * 10_000 + t // 60 % 60 * 100 + t % 60 for t in times] if as_clock else times
        (tmp_path / name).write_text(head + "".join(row.format(t, k) for k, t in enumerate(times)))
        assert any("clock times" in note for note in mobility.read(tmp_path / name).notes) == as_clock


@pytest.mark.parametrize(("hour", "count", "told"), [(100, 15, True), (60, 15, False), (100, 8, False)])
def test_hours_and_minutes_in_one_number_are_told(tmp_path, hour, count, told):
    at = [f"{(540 + 7 * k) // 60 * hour + (540 + 7 * k) % 60:04}" for k in range(2 * count)]
    (tmp_path / "x.contacts").write_text("".join(f"ann bob {a} {b}\n" for a, b in zip(at[::2], at[1::2], strict=True)))
    notes = mobility.read(tmp_path / "x.contacts").notes
    assert any("with hours and minutes in one number (900 to 1223)" in note for note in notes) == told
    assert any("clock times" in note for note in notes) == told


@pytest.mark.parametrize(
    ("columns", "told"),
    [([0, 1, 2, 3, 4, 5], True), ([1, 2, 3, 4, 5, 6], True), ([0, 1, 2, 4, 5, 6], False), ([0, 1, 2], False)],
)
def test_a_first_line_of_names_of_columns_is_told(tmp_path, columns, told):
    notes = _notes(tmp_path, " ".join(map(str, columns)) + "\n" + _text(_walks(points=3)))
    assert any("as names of columns do: it is read as host 0" in note for note in notes) == told


@pytest.mark.parametrize(
    "comment",
    [
        "# x y t",
        "# t lat lon",
        "#time,longitude,latitude",
        "# node t x y",
        "# t x y speed",
        "# x0 y0 t0 x1 y1 t1",
        "# Time x y t x y ..",
        "# t0 x0 y0 t1 x1 y1",
        "# node trajectories: t x y",
        "# x and y of each host, by time",
        "# made on x86 in 2024",
        "# time[ms] x[cm] y[cm]",
        "# t x_km y_km",
        "# places in degrees",
        "# t x y (ft)",
        "# in a min. area",
        "# t/ms x/km y/km",
        "# units: km",
        "# time unit = ms",
        "# times are microseconds",
        "# t [ns]",
        "# t(h) x y",
        "# coordinates in kilometres",
        "# time in frames",
        "# x and y in pixels",
        "# frame x y",
        "# in the map_frame",
        "# time in days",
        "# positions in ns-2 format, (h) for help",
        "# time: min 0, max 900",
        "# units: m and s",
        "# x_m y_m t_s",
        "# x/m y/m t/s",
        "# pos_x posY time",
        "# x-coordinate y-coordinate time",
        "# easting northing time",
        "# node_id time x y",
        "# time_s xpos_m ypos_m",
        "# node position: t x y",
        "# duration 900",
    ],
)
def test_a_comment_is_told_whatever_its_words(tmp_path, comment):
    notes = _notes(tmp_path, _text(_walks(), comment + "\n"))
    assert notes == [f'not read (1, the first: line 1): comment "{comment.lstrip("# ")[:40]}"']


@pytest.mark.parametrize("comment", ["# t x y", "# t [s] x [m] y [m]", "#Time,x_m,y_m", "#", "# ------"])
def test_a_comment_that_says_what_is_read_or_nothing_is_not_told(tmp_path, comment):
    assert not _notes(tmp_path, _text(_walks(), comment + "\n"))
    high = _text(_with_heights(_walks(), lambda walk: 1.5 + 0 * walk[:, 0]), "#3D\n# t x y z\n")
    assert not _notes(tmp_path, high)


def test_the_columns_of_disaster_area_are_its_own(tmp_path):
    rows = "0\n1\n1\n0\n9\n5\n5\n0\n"
    assert not any("not read" in note for note in _notes(tmp_path, "# t x y status\n" + rows))
    assert any('comment "t x y z"' in note for note in _notes(tmp_path, "# t x y z\n" + rows))


@pytest.mark.parametrize(
    ("labels", "told"),
    [
        (["ann", "bob", "eve", "joe"], True),
        (["12", "13", "14", "15"], True),
        (["user_7", "user_3", "user_1", "user_0"], True),
        (["car 1:", "car 2:", "car 3:", "car 4:"], True),
        (["node 0", "node 1", "node 2", "node 3:"], False),
        (["node 0 is ann", "node 1", "node 2", "node 3"], True),
        (["walker", "walker", "walker", "walker"], True),
        (["ann", "", "eve", "joe"], True),
    ],
)
def test_comments_that_could_be_names_of_hosts_are_told(tmp_path, labels, told):
    text = "".join(f"# {label}\n{_text([walk])}" for label, walk in zip(labels, _walks()))
    assert any("the first: line 1): comment" in note for note in _notes(tmp_path, text)) == told


@pytest.mark.parametrize(("decimals", "speed", "told"), [(3, 1, True), (2, 1, True), (5, 1, False), (3, 0, False)])
def test_rounded_degrees_are_told(tmp_path, decimals, speed, told):
    rows = (f"{t},{48.1 + speed * t * 1e-5:.{decimals}f},11.5\n" for t in range(0, 1800, 30))
    (tmp_path / "x.csv").write_text("time_s,lat,lon\n" + "".join(rows))
    assert any("at most 3 decimals" in note for note in mobility.read(tmp_path / "x.csv").notes) == told


@pytest.mark.parametrize(("lat", "lon", "told"), [(".3f", ".3f", True), ("g", "g", True), (".4f", ".5f", False)])
def test_degrees_that_are_rounded_for_one_host_or_one_axis_are_told(tmp_path, lat, lon, told):
    hosts = (("a", ".7f", ".7f"), ("b", lat, lon))  # awk writes g: six digits
    rows = (f"{t},{h},{37.7 + t * 7e-6:{y}},{-122.4 + t * 7e-6:{x}}\n" for h, y, x in hosts for t in range(0, 1800, 30))
    (tmp_path / "x.csv").write_text("time_s,node,lat,lon\n" + "".join(rows))
    assert any("at most 3 decimals" in note for note in mobility.read(tmp_path / "x.csv").notes) == told


@pytest.mark.parametrize(
    "places",
    [
        [(48 + min(k, 30) / 1000, 11 + max(k, 30) / 1000) for k in range(60)],  # north, then east
        [(48 + k * 63e-6, 11.574 + (k == 30) * 0.026) for k in range(60)],  # north, with an outlier
    ],
)
def test_a_path_along_the_axes_is_not_taken_for_a_rounded_one(tmp_path, places):
    rows = (f"{30 * k},{lat:.6f},{lon:.6f}\n" for k, (lat, lon) in enumerate(places))
    (tmp_path / "x.csv").write_text("time_s,lat,lon\n" + "".join(rows))
    assert "decimals" not in str(mobility.read(tmp_path / "x.csv").notes)


@pytest.mark.parametrize(("lat", "lon", "told"), [(0.8395, 0.2007, True), (48.1, 0.2007, False), (0.0, 0.0, False)])
def test_radians_are_told(tmp_path, lat, lon, told):
    (tmp_path / "x.csv").write_text(f"time_s,lat,lon\n0,{lat},{lon}\n10,{lat + 1e-5},{lon}\n")
    assert any("if they are radians" in note for note in mobility.read(tmp_path / "x.csv").notes) == told


@pytest.mark.parametrize("begin", [0, 1800])
@pytest.mark.parametrize("step", [1, 7, 30])
@pytest.mark.parametrize("minute", [60, 100])
def test_times_of_a_clock_are_told_in_its_first_hour(tmp_path, begin, step, minute):
    rows = (f"{t // 60 * minute + t % 60:06},a,{t},5\n" for t in range(begin, begin + 601, step))
    (tmp_path / "x.csv").write_text("time,node,x,y\n" + "".join(rows))
    assert ("clock times" in str(mobility.read(tmp_path / "x.csv").notes)) == (minute == 100)
