"""The map of a walk, from gpsd's records and from GPX files."""

import math
from datetime import UTC, datetime

import numpy as np
import pytest

from roamcast.analysis.io.run import read
from roamcast.analysis.report.map import bounding_box, read_trajectories
from roamcast.extensions.deployment import positions
from roamcast.extensions.deployment.collect import CollectError, collect
from roamcast.extensions.deployment.history import History
from tests.support.inputs.field_logs import WALK, node_records, record, with_records, write

NORTH = 1 / 111_190  # degrees per m, at 48° N
DAY = 86_400


def gpx(path, start=WALK):
    """Write a track that passes 48° N at `start`, going north at 1 m/s."""
    points = "".join(
        f'<trkpt lat="{48 + t * NORTH}" lon="11"><time>{datetime.fromtimestamp(start + t, UTC):%FT%TZ}</time></trkpt>'
        for t in range(-100, 200, 10)
    )
    path.write_text(f'<gpx xmlns="http://www.topografix.com/GPX/1/1"><trk><trkseg>{points}</trkseg></trk></gpx>')
    return path


def walk(tmp_path, first=None, second=None, **options):
    """Collect the nodes 1 and 4, each with at most one position, and return their distance (m) at 30 s."""
    logs = {
        f"n{node}": with_records(node_records(node, other), *([record(2, node, "position", **fix)] if fix else []))
        for node, other, fix in ((1, 4, first), (4, 1, second))
    }
    run = read(collect([write(tmp_path / "logs", **logs)], tmp_path / "walk", **options).path)
    paths, _ = read_trajectories(run)
    assert [path.present(30) for path in paths] == [False, True, False, False, True]
    left, _, right, _ = bounding_box(run, paths)
    assert right - left < 20  # unused ids do not widen the map
    return math.dist(paths[1].held(30), paths[4].held(30))


def fix(**fields):
    return {"x": None, "y": None, "latitude": 48.0, "longitude": 11.0, "unix_time": None} | fields


def test_a_track_and_gpsd_records_share_one_map(tmp_path):
    assert walk(tmp_path, fix(), tracks=[gpx(tmp_path / "roam-4.gpx")]) == pytest.approx(30, abs=0.1)


def test_a_fixed_node_is_placed_by_the_origin_of_the_others(tmp_path):
    fixed = fix(x=500.0, y=60.0, latitude=None, longitude=None)
    assert walk(tmp_path, fix(x=500.0, y=20.0), fixed) == pytest.approx(40, abs=0.1)


@pytest.mark.parametrize(("first", "start"), [(fix(unix_time=WALK + DAY + 2), None), (fix(), WALK + DAY)])
def test_gps_time_or_the_given_start_overrides_wrong_wall_clocks(tmp_path, first, start):
    gpx(tmp_path / "ann.gpx", WALK + DAY)
    assert walk(tmp_path, first, tracks=[tmp_path], names={4: "ann"}, start=start) == pytest.approx(30, abs=0.1)


@pytest.mark.parametrize(
    ("name", "start", "message"),
    [
        ("ann.gpx", WALK, "rename it to one of 1.gpx, 4.gpx"),
        ("2023-11-14_22-04.gpx", WALK, "rename it"),
        ("4.gpx", WALK + DAY, "covers 2023-11-15.*--start"),
    ],
)
def test_a_track_of_another_node_or_day_is_refused(tmp_path, name, start, message):
    with pytest.raises(CollectError, match=f"{name}.*{message}"):
        walk(tmp_path, tracks=[gpx(tmp_path / name, start)])
    assert not (tmp_path / "walk").exists()


def history(node, *fixes):
    result = History(node, fixes[0][0], fixes[-1][0])
    for t, fields in fixes:
        result.add(record(t, node, "position", **fix(**fields)))
    return result


def test_the_median_receiver_dates_the_walk_without_the_fixes_from_before_its_start():
    fixes = [(t, {"unix_time": WALK + t + offset}) for t, offset in [(0, -50), (0, -40), (10, 9), (20, 1), (30, 2)]]
    assert positions.gps_start([history(1, *fixes[:3], (15, {})), history(2, *fixes[3:])]) == WALK + 2


def test_a_path_joins_a_nodes_incarnations_and_a_track_replaces_its_fixes():
    def meters(x, y):
        return {"x": x, "y": y, "latitude": None, "longitude": None}

    histories = [
        history(1, (20, meters(5, 6))),
        history(1, (2, meters(1, 2)), (4, meters(3, 4))),
        history(2, (3, {"x": 500.0, "y": 20.0})),
    ]
    paths = positions.locate(histories, {2: np.array([[7, 48 + 30 * NORTH, 11]])}).paths
    assert (paths[1].times.tolist(), paths[1].points.tolist()) == ([2, 4, 20], [[1, 2], [3, 4], [5, 6]])
    assert (paths[2].times.tolist(), paths[2].points[0].tolist()) == ([7], pytest.approx([500, 50], abs=0.1))


def test_a_track_belongs_to_the_host_of_its_name_before_that_of_its_number_and_may_have_parts(tmp_path):
    for name, start in (("roam-4.gpx", WALK), ("morning-4.gpx", WALK + 5), ("later-04.GPX", WALK + 6)):
        gpx(tmp_path / name, start)
    tracks = positions.read_tracks([tmp_path], {1: "roam-4.local", 4: "ann"}, WALK, 60.0)
    times = {node: rows[:3, 0].tolist() for node, rows in tracks.items()}
    assert times == {1: [-100, -90, -80], 4: [-95, -94, -85]}
