"""GeoJSON lines and points with times."""

import json

import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.support.inputs.traces import (
    read,
    read_log,
    refusal,
    times_by_host,
)


def features(*parts: tuple) -> str:
    found = [{"geometry": {"type": kind, "coordinates": at}, "properties": own} for kind, at, own in parts]
    return json.dumps({"type": "FeatureCollection", "features": found})


def test_times_of_points_and_lines(tmp_path):
    line = [[7, 50], [7.001, 50]]
    points = [("Point", line[0], {"node": k % 2, "time": 1000 * k}) for k in range(4)]
    assert times_by_host(read_log(tmp_path, features(*points, ("LineString", line, None)), time_unit="ms")) == {
        "0": [0, 2],
        "1": [1, 3],
    }
    one = "LineString", line, {"name": "a", "coordTimes": ["1970-01-01T00:00:01Z", None]}
    two = "MultiLineString", [line, line], {"name": "b", "coordinateProperties": {"times": [[0, 1], [5, 6]]}}
    assert times_by_host(read_log(tmp_path, features(one, two, *points))) == {"a": [1], "b": [0, 1, 5, 6]}


def test_an_empty_property_does_not_hide_the_next(tmp_path):
    line = '"geometry": {"type": "LineString", "coordinates": [[8, 49], [8.0001, 49]]}'
    properties = '"properties": {"node": "", "host": " ", "name": "ann", "coordTimes": "", "times": [0, 10]}'
    (tmp_path / "x.geojson").write_text(f'{{"type": "Feature", {properties}, {line}}}')
    assert list(mobility.read(tmp_path / "x.geojson").names) == ["ann"]


def test_labeled_points_form_one_track_without_those_that_lack_a_fix(tmp_path):
    points = [("Point", [7, 50], {"id": t, "time": t, "fix": "none" if t == 2 else "3d"}) for t in range(5)]
    assert times_by_host(read(tmp_path, features(*points))) == {"trace": [0, 1, 3, 4]}


def test_a_geometry_in_another_crs_than_wgs_84_is_refused(tmp_path):
    point = {"type": "Point", "coordinates": [7, 50], "crs": "EPSG:4230"}
    with pytest.raises(TraceError, match="other than WGS 84"):
        read(tmp_path, json.dumps({"type": "Feature", "geometry": point, "properties": {"time": 0}}), format="geojson")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (features(("LineString", [[7, 50]], {"times": [1, 2]})), "feature 1: found times that do not match"),
        (features(("LineString", [7, 50], {})), "malformed coordinates"),
        ('{"type": "Feature", "properties": {"time": 1, "time": 2}}', '"time" twice'),
        ('{"features": [], "crs": {"properties": {"name": "EPSG:3857"}}}', "other than WGS 84"),
        pytest.param('{"features":' + "[" * 100_000, "malformed JSON", id="deep"),
    ],
)
def test_malformed_files_are_refused(tmp_path, text, problem):
    assert problem in refusal(tmp_path, text)


def test_a_line_is_named_by_its_id_unless_it_has_a_name_and_keeps_its_heights(tmp_path):
    geometry = {"type": "LineString", "coordinates": [[7, 50, 120], [7, 50, 126]]}
    lines = [
        {"id": "f1", "geometry": geometry, "properties": {"timestamps": [0, 3]} | own} for own in ({}, {"user": "u"})
    ]
    movement = read(tmp_path, json.dumps({"features": lines}), dimensions=3)
    assert (movement.names, movement.origin) == (["f1", "u"], (50, 7))
    assert movement.positions(1)[:, 2].tolist() == [122, 122]


def test_points_of_one_moment_are_hosts_and_untimed_ones_are_counted(tmp_path):
    points = [("Point", [7, 50], {"name": name, "time": 0}) for name in "abc"]
    movement = read(tmp_path, features(*points, ("Point", [7, 50], {})))
    assert movement.names == ["a", "b", "c"]
    assert "features other than lines and timed points skipped (1)" in movement.assumptions
