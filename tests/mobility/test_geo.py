"""The local projection preserves distances to the documented accuracy, anywhere on Earth."""

import numpy as np
import pytest
from pyproj import Geod

from roamcast.mobility.geo import Origin, crs_problem, origin_from, origin_of


@pytest.mark.parametrize("origin", [Origin(50.7, 7.1), Origin(0.0, 0.0), Origin(-17.0, 179.99), Origin(89.9, -40.0)])
@pytest.mark.parametrize("away", [1e4, 1e5])
def test_the_projection_preserves_distances(origin, away):
    points = np.array([[away, -500.0], [away, 500.0]])
    latitude, longitude = origin.to_degrees(points).T
    on_earth = Geod(ellps="WGS84").line_length(longitude, latitude)
    assert 0 < 1000 / on_earth - 1 <= (away / 6350e3) ** 2 / 6
    assert origin.to_meters(latitude, longitude) == pytest.approx(points, abs=1e-6)


def test_x_is_east_and_y_is_north():
    found = Origin(0.0, 0.0).to_meters(np.array([0.0, 0.001]), np.array([0.001, 0.0]))
    assert found == pytest.approx(np.array([[111.319, 0], [0, 110.574]]), abs=1e-3)


def test_the_origin_of_a_walk_across_the_180th_meridian_is_on_the_walk():
    assert origin_of(np.array([-17.0, -17.2]), np.array([179.9, -179.7])) == (-17.1, -179.9)


@pytest.mark.parametrize(
    ("properties", "accepted"),
    [
        ({"name": "urn:ogc:def:crs:OGC:1.3:CRS84"}, True),
        ({"name": "urn:ogc:def:crs:OGC::CRS84"}, True),
        ({"name": "urn:ogc:def:crs:EPSG::4326"}, True),
        ({"name": "http://www.opengis.net/def/crs/EPSG/0/4979"}, True),
        ({"code": 4326}, True),
        ({"href": "http://spatialreference.org/ref/epsg/4326/proj4/", "type": "proj4"}, True),
        ({"name": "EPSG:4230", "note": "was 4326"}, False),
        ({"name": "EPSG:4230", "code": 4326}, False),
        ({"name": 'PROJCS["local",GEOGCS["WGS 84",AUTHORITY["EPSG","4326"]]]'}, False),
        ({"name": "ESRI:4326"}, False),
        ({"code": 4326, "coordinate_order": [1, 0]}, False),
        ({}, False),
    ],
)
def test_only_wgs_84_is_accepted(properties, accepted):
    assert (crs_problem({"type": "name", "properties": properties}) is None) == accepted


def test_an_origin_can_be_derived_from_one_known_point():
    origin = origin_from(50.7, 7.1, 300, -120)
    assert origin.to_meters(np.array([50.7]), np.array([7.1]))[0] == pytest.approx([300, -120], abs=0.05)
