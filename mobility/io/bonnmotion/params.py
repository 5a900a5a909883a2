"""The keys of a .params file that are not read: which are harmless, and which change what x and y mean."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Set
from contextlib import suppress

from roamcast.mobility.io.values import quoted

# What the models of BonnMotion 3 write. They say how the waypoints were made, not how to read them. A list of dangerous
# or misspelt keys would never be complete.
_SETTINGS = """
    model ignore randomseed circular afieldparams dim mode modedelta interval t loc range radius origin print
    (min|max|mean|avg|slow_|fast_)?speed speed(changeprob|delta|mean|scale|stddev) uniformspeed nodespeedmultiplier
    (min|max|refmax)pause pause(delta|mean|prob) waitingtime(exponent|upperbound) (min|max)dist update(dist|frequency)
    [xy]blocks turnprob densitylevels input[xy] input_filename bounce initgauss anglestddev velocitystddev
    groupsize(_e|_s|deviation) pgroupchange numgroups avgmobilenodespergroup refptseparation
    aggressiveness pursuerandomnessmagnitude accelmax alpha beta phi_a delta[txyz] [no][12] [fps]_(min|max)
    hurst noofwaypoints dist_weight cluster(s|_range|_ratio) waypoint_ratio numsubseg size_max max_locations
    noderadius celldistanceweight boundary_condition
    nbuildings building_graph door_wait_or_opening_time graph_max_distance_vertices grouponerules
    group_(endtime|max_distance|minimal_size|size|starttimes)
    boundingbox clippingmethod distance_metric distfile osmfile rsmetric rsurl
    catatastrophearea[0-9]+ obstacleforallgrps obstacleforonlyonegroup[0-9]+ maxcataareas circlevertices factor
    noknockover writemoves writevisibilitygraph clargs parts linkmodelparams modeall
"""
SETTING = re.compile("|".join(_SETTINGS.split()))  # in lower case
WITHIN_MAXSPEED = ("RandomWaypoint", "RandomWalk", "RandomDirection", "GaussMarkov")
_ON_MAPS = ("randomstreet", "mslaw")
_TRUE_TO_SCALE = re.compile("Transverse Mercator|Oblique|Lambert (Conic|Azimuthal)")  # projections made for one region


def doubts(file: str, settings: Mapping[str, str]) -> Iterator[str]:
    """Notes on settings by which x and y are not meters on the ground."""
    if (model := settings.get("model", "")).lower() in _ON_MAPS:
        yield (
            f"x and y are read as meters, but BonnMotion 3 writes model={model} (in {file} next to it) in Web "
            "Mercator, where distances are 1 / cos(latitude) times too long"
        )
    if "crs" in settings and (problem := _problem(settings["crs"])):
        yield (
            f"x and y are read as meters, but the crs {quoted(settings['crs'])} in {file} next to it is {problem}; "
            "give the GPX file instead, or import it in UTM"
        )


def missing(file: str, given: Set[str]) -> Iterator[str]:
    """A note on a file that begins as BonnMotion's own do, but ends before what they all have."""
    if given >= {"model", "x"} and (lacking := [key for key in ("duration", "nn") if key not in given]):
        yield f"{file} next to it has no line {lacking[0]}=, which BonnMotion always writes; it may be truncated"


def _problem(code: str) -> str | None:
    """Why lengths in this coordinate system may not be meters on the ground."""
    from pyproj import CRS  # most traces do not need it
    from pyproj.exceptions import CRSError

    if re.fullmatch(r"(?i)epsg:[0-9]{1,9}", code):  # PROJ's other forms can name files
        with suppress(CRSError):
            crs = CRS(code)
            if (unit := crs.axis_info[0].unit_name) != "metre":
                return f"in another unit ({unit})"
            if crs.coordinate_operation and _TRUE_TO_SCALE.search(crs.coordinate_operation.method_name):
                return None
            return f"{crs.name}, which may stretch distances"
    return "unknown"
