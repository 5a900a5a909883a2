"""Latitude and longitude (WGS 84) as meters east and north of an origin, and back.

The plane is PROJ's azimuthal equidistant projection. Distances from the origin are exact. Other distances, at r from
the origin, are too long by at most (r / 6350 km)² / 6: 0.4 mm per km at 10 km, and 4 cm per km at 100 km (Snyder, Map
Projections: A Working Manual, 1987, chapter 25).
"""

import re
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

if TYPE_CHECKING:
    from pyproj import Proj

_WGS84 = re.compile(  # as a code, a URN or an address
    r"(?i)(urn:(x-)?ogc:def:crs:|https?://(www\.)?(opengis\.net/(def/crs|gml/srs)|spatialreference\.org/ref)/)?"
    r"((EPSG([:/][\d.]*)?[:/]|epsg\.xml#)?(4326|4979)|(OGC([:/][\d.]*)?[:/])?CRS:?84h?)(/(proj4|ogcwkt|esriwkt))?/?"
)
_CRS_TYPES = ("name", "epsg", "ogc", "link", "proj4", "ogcwkt", "esriwkt")


class Origin(NamedTuple):
    """The point on Earth at x = y = 0, in degrees."""

    latitude: float
    longitude: float

    def to_meters(self, latitude: np.ndarray, longitude: np.ndarray) -> np.ndarray:
        """Project k points in degrees to (k, 2), in m east and north."""
        return np.column_stack(self._projection()(longitude, latitude))

    def to_degrees(self, points: np.ndarray) -> np.ndarray:
        """Return (k, 2) of latitude and longitude, for points (k, 2 or 3) in m."""
        longitude, latitude = self._projection()(points[:, 0], points[:, 1], inverse=True)
        return np.column_stack((latitude, longitude))

    def _projection(self) -> Proj:
        from pyproj import Proj  # most scenarios do not need it

        return Proj(proj="aeqd", ellps="WGS84", lat_0=self.latitude, lon_0=self.longitude)


def crs_problem(crs: object) -> str | None:
    """Return an error message if the "crs" member of a GeoJSON file names anything but WGS 84."""
    names = [name for outer in _crs_values(crs) for name in _crs_values(outer)]
    if crs and not (names and all(_WGS84.fullmatch(str(name)) for name in names)):
        return 'found a "crs" other than WGS 84; convert the file with `ogr2ogr -t_srs EPSG:4326`'
    return None


def _crs_values(crs: object) -> list[object]:
    """Return the values of an object, except a usual "type"."""
    if not isinstance(crs, dict):
        return [crs]
    return [value for key, value in crs.items() if key != "type" or str(value).lower() not in _CRS_TYPES]


def origin_from(latitude: float, longitude: float, x: float, y: float) -> Origin:
    """Return the origin from which a point in degrees lies `x` m east and `y` m north, for up to a few km."""
    return Origin(*Origin(latitude, longitude).to_degrees(-np.array([[x, y]]))[0].tolist())


def origin_of(latitude: np.ndarray, longitude: np.ndarray) -> Origin:
    """Return the median of points in degrees, also across the 180th meridian, rounded for use in a scenario."""
    east = (longitude - longitude[0] + 180) % 360 - 180
    middle = (longitude[0] + np.median(east) + 180) % 360 - 180
    return Origin(round(float(np.median(latitude)), 5), round(float(middle), 5))
