"""Other projects' traces and maps, checked against independently computed facts. Needs ROAMCAST_TEST_CORPUS_DIR."""

import gzip
import json
from xml.etree import ElementTree

import numpy as np
import pytest
import shapely
from pyproj import Geod

from roamcast import mobility
from roamcast.mobility import Movement, TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import site
from tests.support.inputs import corpus

DRIVE = "around-visnjan-with-car"
TRACES = [
    "bonnmotion/doc_rwp_10.movements.gz",
    "bonnmotion/gpximport_bonn.movements",
    "bonnmotion/inet_showcase.movements",
    "bonnmotion/inet_small.movements",
    "eel/emane_tutorial6.eel",
    "eel/emane_tutorial_scenario_60s.eel",
    "fcd/sumo20_newyork_geo.fcd.xml.gz",
    "fcd/sumo20_newyork_geo_60s.fcd.xml",
    "fcd/sumo20_newyork_xy.fcd.xml.gz",
    "ns2/bm_doc_rwp_10.ns_movements",
    "ns2/cmu_puma-scenario-ex.gz",
    "ns2/cmu_scen-670x670-50-600-20-0.gz",
    "ns2/cmu_scen-800x800-30-500-1.0-1.gz",
    "ns2/core_sample1.scen",
    "ns2/core_sample4.scen",
    "ns2/core_tests_mobility.scen",
    "ns2/ns3_bonnmotion.ns_movements",
    "ns2/ns3_default.ns_movements",
    "odd/core_sample1_dialect.tcl",
    "other/ns3_mobility-trace-example.mob",
]
GPX_OPTIONS = {
    DRIVE: {},
    "cerknicko-jezero-without-elevations": {},
    "gpx-with-node-with-comments": {},
    "kreis_freerunner": {},
    "Mojstrovka": {"step": 10},
    "route": {"step": 10},
    "track-with-extremes": {"step": 10},
}


def read(name: str, **options) -> Movement:
    """Read a trace with its own times, as the facts describe it."""
    return mobility.read(corpus.path(f"traces/{name}"), **{"time_zero": "file"} | options)


@pytest.fixture(scope="module")
def expected() -> dict:
    return json.loads(corpus.path("traces/expected.json").read_text())


def assert_positions(movement: Movement, facts: dict) -> None:
    for fact in facts.get("positions", ()):
        host = fact["track"] if "track" in fact else movement.names.index(fact["node"].removeprefix("nem:"))
        position = movement.trajectories[host].position(fact.get("t", fact.get("t_unix")))
        if not fact.get("present", True):
            assert np.isnan(position).all()
        elif "lat" in fact:
            assert movement.origin.to_degrees(position[None])[0] == pytest.approx([fact["lat"], fact["lon"]], abs=1e-6)
        else:
            assert position == pytest.approx([fact[axis] for axis in "xyz" if axis in fact], abs=1e-6)


@pytest.mark.extended_after(9)
@pytest.mark.parametrize("name", TRACES)
def test_hosts_positions_and_links(expected, name):
    facts = expected[name]
    movement = read(name)
    assert len(movement) == facts.get("nodes", facts.get("nodes_with_location"))
    assert_positions(movement, facts)
    for fact in facts.get("links", ()):
        positions = movement.positions(fact["t"])[movement.present(fact["t"]), : 2 if movement.origin else 3]
        in_range = np.linalg.norm(positions[:, None] - positions[None], axis=2) <= fact["radius"]
        assert (in_range.sum() - len(positions)) // 2 == fact["links"]
    if end := facts.get("all_motion_ends"):
        assert max(track.times[-1] for track in movement.trajectories) == pytest.approx(end, abs=1e-5)


@pytest.mark.parametrize("name", GPX_OPTIONS)
def test_gpx_tracks(expected, name):
    facts = expected[f"gpx/{name}.gpx"]
    movement = read(f"gpx/{name}.gpx", teleports="line", **GPX_OPTIONS[name])
    assert len(movement) + name.startswith("cerknicko") == facts["tracks"] + facts["routes"]  # it has an empty track
    assert_positions(movement, facts)
    for span in facts.get("track_spans", ()):
        ends = movement.origin.to_degrees(movement.trajectories[0].points)[[0, -1]]
        assert ends.ravel() == pytest.approx(span["first"] + span["last"], abs=1e-9)


@pytest.mark.parametrize(
    ("source", "export", "options", "tolerance"),
    [
        (DRIVE, f"other/{DRIVE}.kml", {}, 0.06),
        (DRIVE, f"other/{DRIVE}.nmea", {"no_fix": "use"}, 1),
        (DRIVE, f"other/{DRIVE}.unicsv.csv", {}, 0.06),
        (DRIVE, f"other/{DRIVE}.geojson", {"step": 5}, 1e-4),
        ("sumo20_newyork", "gpx/sumo20_newyork.kml", {"step": 1}, 1e-6),
    ],
)
def test_an_export_has_the_points_of_the_gpx_file(source, export, options, tolerance):
    original = read(f"gpx/{source}.gpx")
    converted = read(export, origin=original.origin, **options)
    for a, b in zip(original.trajectories, converted.trajectories, strict=True):
        assert np.abs(a.points - b.points).max() < tolerance
        assert "step" in options or (a.times == b.times).all()


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("suffix", ["omnet.anim", "shawn.xml", "gpsdat.txt"])
def test_a_sumo_export_moves_like_the_floating_car_data(suffix):
    source = read("fcd/sumo20_newyork_xy.fcd.xml.gz")
    export = read(f"other/sumo20_newyork.{suffix}", time_zero="first")
    for t in range(30):
        np.testing.assert_allclose(export.positions(t), source.positions(t), rtol=0, atol=1e-9)


def test_gps_logs_and_tables_with_a_header_need_no_options():
    patterns = ("*/*.gpx", "*/*.kml", "*/*.geojson", "*/*.csv")
    paths = [
        path for pattern in patterns for path in corpus.path("traces").glob(pattern) if "noheader" not in path.name
    ]
    assert len(paths) > 10
    assert all(len(mobility.read(path)) for path in paths)


def test_both_core_scenario_formats_agree_with_the_mobility_script():
    xml = read("core/sample1.xml.xz")
    imn = read("core/sample1.imn.xz")
    assert xml.names == imn.names
    assert not {"4", "10"} & set(xml.names)  # a switch and a WLAN
    assert (xml.positions(0) == imn.positions(0)).all()
    assert (xml.positions(0)[4:8] == read("ns2/core_sample1.scen").positions(0)).all()


def test_mininet_wifi_replay():
    rows = np.loadtxt(corpus.path("traces/mininet-wifi/node1.dat"))
    movement = read("mininet-wifi", step=1)
    assert movement.names[:2] == ["node1", "node2"]
    np.testing.assert_allclose([movement.positions(t)[0] for t in range(len(rows))], rows)


def test_inet_ansim_trace():
    movement = read("ansim/inet_ansimtrace.xml")
    for move in ElementTree.parse(corpus.path("traces/ansim/inet_ansimtrace.xml")).iter("position_change"):
        track = movement.trajectories[movement.names.index(move.findtext("node_id"))]
        destination = [float(move.findtext(f"destination/{axis}pos")) for axis in "xy"]
        assert track.position(float(move.findtext("end_time"))) == pytest.approx(destination)


def test_cabspotting():
    rows = np.loadtxt(corpus.path("traces/derived/cabspotting_style_1.txt"))[::-1]
    movement = read("derived/cabspotting_style_1.txt")
    [track] = movement.trajectories
    assert (track.times == rows[:, 3]).all()
    assert movement.origin.to_degrees(track.points) == pytest.approx(rows[:, :2], abs=1e-9)


def test_emanes_tutorial_with_only_path_loss_has_three_separate_networks():
    movement = read("eel/emane_tutorial2_pathloss_only.eel")
    assert (len(movement), len(movement.link_table.rows)) == (9, 16)


@pytest.mark.parametrize(
    "name",
    [
        "mininet-wifi/clientTrace.txt",
        "mininet-wifi/node1_rssiData.dat",
        "mininet-wifi/throughputData.dat",
    ],
)
def test_a_file_without_movement_is_refused(name):
    with pytest.raises(TraceError, match="no movement"):
        read(name)


def test_openstreetmap_buildings_have_their_geodesic_areas():
    path = corpus.path("maps/village.osm.gz")
    root = ElementTree.fromstring(gzip.decompress(path.read_bytes()))
    nodes = {node.get("id"): (float(node.get("lon")), float(node.get("lat"))) for node in root.iter("node")}
    rings = [[nodes[nd.get("ref")] for nd in way.iter("nd")] for way in root.findall("way/tag[@k='building']/..")]
    closed = [ring for ring in rings if len(ring) > 3 and ring[0] == ring[-1] and shapely.LineString(ring).is_simple]
    areas = [abs(Geod(ellps="WGS84").polygon_area_perimeter(*np.transpose(ring))[0]) for ring in closed]
    footprints = site.read(path, Origin(48.136, 10.0695), (9.0, 0.4)).footprints
    assert len(areas) == 31
    assert [footprint.shape.area for footprint in footprints] == pytest.approx(areas, rel=1e-4)
