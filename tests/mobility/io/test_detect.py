"""Recognizing formats, and naming the files that only resemble a trace."""

import re

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.support.inputs.traces import (
    TRACES,
    read,
    refusal,
    sample,
)

# name -> (part of the error message, content)
KNOWN = {
    "haggle, one line": ("Haggle", "1 2 100 130 1 0\n"),
    "intervals": ("contact intervals", "1 2 100 130\n1 3 110 120\n2 3 400 430\n"),
    "sociopatterns, numbers": ("SocioPatterns", "1353301460 1157 1232 5 5\n1353301480 1157 1191 5 6\n"),
    "sightings": ("SocioPatterns", "1353301460 1157 1232\n1353301480 1157 1191\n1353301500 1157 1191\n"),
    "track": ("one node's track", "0 -10 20\n1 -9 20.5\n2 -8 21\n3 -8 22\n"),
    "track, whole meters": ("track", "0 10 20\n1 11 20\n2 12 21\n"),
    "samples": ("a table with one place per line", "0 0.0 591.2 282.1\n0 1.7 590.5 277.9\n1 0.0 3.5 4.5\n"),
    "samples by time": ("a table with one place per line", "0.0 1 591.2 282.1\n0.0 2 590.5 277.9\n1.0 1 3.5 4.5\n"),
    "columns": ("a table", "0 0.5 59.2 88.1 1.5 2.5\n1 1.5 59.5 87.9 1.5 2.5\n2 2.5 3.5 94.5 1.5 2.5\n"),
    "haggle, from one device numbered 0": ("Haggle", "0 1 5 10 1 0\n0 2 7 20 1 0\n"),
    "plt": ("Geolife", "Geolife trajectory\nWGS 84\nAltitude is in Feet\n"),
    "wkt": ("WKT", "LINESTRING (0 0, 1 1, 5 5)\n"),
    "csv": ("CSV", "node,time,east,north\n0,0.0,43.0,781.4\n"),
    "csv, bare": ("CSV", "0;0.0;677.6;297.5\n0;74.0;235.9;56.2\n"),
    "csv, quoted": ("CSV", '"node","time","east","north"\r\n"0","0.0","43.0","781.4"\r\n'),
    "json": ("JSON", '[{"node": 1}]\n'),
    "replaying": ("two numbers per line", "10 1\n11 2\n12 3\n"),
}
BEGINNINGS = {
    "one": ("The ONE", "0 900 0 1000 0 1000\n0.0 0 43.0 781.4\n0.0 1 920.1 740.7\n"),
    "one, 3d": ("The ONE", "0 900 0 1000 0 1000 0 9\n0.0 a 43.0 781.4 1\n0.0 b 920.1 740.7 2\n"),
    "one, heights only in the header": ("The ONE", "0 900 0 1000 0 1000 0 0\n0.0 0 43.0 781.4\n0.0 1 920.1 740.7\n"),
    "imn": ("CORE", "node n1 {\n    type router\n    iconcoords {100.0 200.0}\n}\n"),
    "fcd": ("SUMO's floating car", '<?xml version="1.0"?>\n<!-- long -->\n<fcd-export>\n<timestep time="0.00">\n'),
    "fcd, csv": ("SUMO's floating car", "timestep_time;vehicle_id;vehicle_x;vehicle_y\n0.0;a;3.5;7\n"),
    "eel": ("EMANE", "0.0  nem:1 location gps 50.7,7.1,2.0\n"),
    "ns-3": ("ns-3", "now=+0ns node=0 pos=5.000:8.000:0.000 vel=-0.600:-0.800:0.000\n"),
    "glomosim": ("GloMoSim", "0 502.9S (48.4, 235.5, 0.0)\n0 531.4S (48.4, 235.5, 0.0)\n"),
    "wiseml": ("WiseML", '<timestamp>0.0</timestamp>\n<node id="0">\n'),
    "ansim": ("ANSim", "<simulation>\n<mobility>\n"),
    "interval format": ("interval format", "#X 600.0\n#Y 400.0\n0 0.0 43.0 78.4\n0 10.0 43.1 77.6\n"),
}
SECRETS = [
    "root:$6$Xq9secretsecret:19700:0:99999:7:::",
    "token hunter2secret",
    "UUID=12secret-34 / ext4 defaults 0 1",
    "-----BEGIN OPENSSH PRIVATE secret-----",
    "export KEY=$secret",
    '{"secret": 1}',
    "$secret = 5",
    "secret",
    "set password secret",
    "setdest secret",
    "a,b,secret",
    "<secret/>",
    "at secret setdest $secret",
]


@pytest.mark.parametrize("format", [None, "bonnmotion", "ns2"])
@pytest.mark.parametrize("name", KNOWN)
def test_a_known_format_is_named_and_refused(tmp_path, name, format):
    message, text = KNOWN[name]
    (tmp_path / "x.dat").write_bytes(text.encode())
    with pytest.raises(TraceError) as caught:
        mobility.read(tmp_path / "x.dat", format)
    assert "looks like" in str(caught.value)
    assert message in str(caught.value)
    assert 'give "bonnmotion" or "ns2"' not in str(caught.value)
    assert re.search(r"; .*\b(give|convert|write|add|name|rename)\b", str(caught.value))


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("{0} {1} {2}", "contacts"),
        ("{0} {1} {2}.5 {3} 1.5 90", "a table"),
        ("{0} 99 {2} {3} 1 0", "contact intervals"),
    ],
)
def test_a_table_is_identified_from_all_its_lines(tmp_path, row, message):
    """The first timestep may be longer than the head of the file."""
    lines = [row.format(20 * (k // 60), k % 60, 100 + k, 200 + k) for k in range(120)]
    (tmp_path / "x.movements").write_text("\n".join(lines) + "\n")
    with pytest.raises(TraceError, match=f"looks like {message}"):
        mobility.read(tmp_path / "x.movements")


@pytest.mark.parametrize(
    ("format", "text", "hint"),
    [
        ("bonnmotion", "# x\n$node_(0) set X_ 4\n", 'format = "ns2"'),
        ("bonnmotion", '$ns_ at 1 "$node_(0) setdest 1 2 3"\n', 'format = "ns2"'),
        ("ns2", "0 1 2 10 11 2\n0 3 4 10 5 6\n", 'format = "bonnmotion"'),
    ],
)
def test_confusing_ns2_with_bonnmotion_suggests_the_other_format(tmp_path, format, text, hint):
    (tmp_path / "x.dat").write_text(text)
    with pytest.raises(TraceError, match=hint):
        mobility.read(tmp_path / "x.dat", format)


@pytest.mark.parametrize("format", ["bonnmotion", "ns2"])
@pytest.mark.parametrize("name", BEGINNINGS)
def test_the_error_names_the_right_simulator_format(tmp_path, name, format):
    title, text = BEGINNINGS[name]
    with pytest.raises(TraceError, match=f"looks like .*{title}.*; give format"):
        read(tmp_path, text, format=format)


@pytest.mark.parametrize("format", ["bonnmotion", "ns2"])
@pytest.mark.parametrize(
    "path", ["gpx/two_tracks.gpx", "derived/cab.txt", *(f"other/drive.{end}" for end in ("kml", "nmea", "geojson"))]
)
def test_the_error_names_the_right_gps_format(path, format):
    with pytest.raises(TraceError, match=f'looks like .*format = "{mobility.format_of(TRACES / path)}"'):
        mobility.read(TRACES / path, format)


@pytest.mark.parametrize(
    ("path", "message"),
    [
        ("mininet-wifi/throughputData.dat", "replay of throughput"),
        ("mininet-wifi/node1_rssiData.dat", "replay of rssi"),
        ("mininet-wifi/clientTrace.txt", "replay of link conditions"),
        ("ns2/sumo30.ns2activity.tcl", "activity file"),
        ("ns2/sumo30.ns2config.tcl", "configuration"),
    ],
)
def test_files_without_movement_are_identified_in_the_error(path, message):
    with pytest.raises(TraceError, match=f"{message}.* no movement"):
        sample(path)


@pytest.mark.parametrize(
    "text",
    [
        "0 1 0 10 1 0\n0 2 0 20 1 0\n",
        "0 1 0 10 1 0\n0 2 0 20 1 0\n0 1 30 50 2 20\n",
        "0 1 0 10 1 0\n0 1 30 50 2 20\n0 2 60 70 1 0\n",
    ],
)
def test_contacts_of_host_0_are_not_taken_for_waypoints(tmp_path, text):
    with pytest.raises(TraceError, match="looks like contact intervals, `i j start end count gap`"):
        read(tmp_path, text, format="bonnmotion")


@pytest.mark.parametrize(
    ("row", "format"),
    [
        ("pi0\t2024-05-01 10:00:0{}\t52.52\t13.405\t7\t1.20\n", "gpsdat"),
        ("13.405 52.52 0 170000000{}\n", "cabspotting"),
    ],
)
def test_an_ambiguous_table_needs_a_format(tmp_path, row, format):
    with pytest.raises(TraceError, match=f'give format = .*"{format}"'):
        read(tmp_path, "".join(map(row.format, range(5))), "walk.txt")


@pytest.mark.parametrize(
    "text",
    [
        "0 1 2\n0 3 4\n0 5 6\n",  # stationary hosts
        "0 1 2 900 1 2\n0 3 4 900 5 6\n0 3 4 900 8 6\n",
        "10 160 140 20 260 140\n10 110 120 20 210 120\n",
        "1 100 100 3 175 100 6 175 250\n1 300 100 3 225 100 6 225 250\n",
        "0 1.5 2 10 1 0\n",
        "0 1 2 100 1 0\n",
        "0 1 2\n0 3 4 9 7 7\n5 5 6 7 3 3 8 1 1\n",
        "#3D\n0 1 2 3\n0 4 5 6\n",
    ],
)
def test_bonnmotion_files_are_not_taken_for_another_format(tmp_path, text):
    (tmp_path / "x.movements").write_text(text)
    assert len(mobility.read(tmp_path / "x.movements")) == len([line for line in text.split("\n") if line[:1] > "#"])


@pytest.mark.parametrize("name", ["haggle, one line", "sightings", "track", "columns"])
def test_params_confirm_that_a_lookalike_is_bonnmotion(tmp_path, name):
    text = KNOWN[name][1]
    (tmp_path / "x.movements").write_text(text)
    with pytest.raises(TraceError, match=f"put its number of nodes, nn={text.count(chr(10))}, into x.params"):
        mobility.read(tmp_path / "x.movements")
    (tmp_path / "x.params").write_text(f"nn={text.count(chr(10))}\n")
    assert len(mobility.read(tmp_path / "x.movements")) == text.count("\n")


@pytest.mark.extended
def test_random_movements_without_params_are_read(tmp_path):
    """Short paths in whole numbers must not look like contacts by chance."""
    draw = np.random.default_rng(5)
    for _ in range(200):
        hosts = draw.integers(1, 6)
        count = draw.integers(2, 4)
        end = int(draw.integers(50, 900))
        lines = [
            " ".join(f"{t} {draw.integers(0, 500)} {draw.integers(0, 500)}" for t in np.linspace(0, end, count))
            for _ in range(hosts)
        ]
        (tmp_path / "x.movements").write_text("\n".join(lines))
        assert len(mobility.read(tmp_path / "x.movements")) == hosts


@pytest.mark.parametrize("format", [None, "bonnmotion", "ns2"])
@pytest.mark.parametrize("line", SECRETS)
def test_errors_do_not_quote_private_files(tmp_path, line, format):
    (tmp_path / "x").write_text(f"{line}\n{line}\n")
    with pytest.raises(TraceError) as caught:
        mobility.read(tmp_path / "x", format)
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize(
    ("text", "format"), [("1 2 100 130 1 0\n", "haggle"), ("0 -10 20\n1 -9 20.5\n2 -8 21\n", "kaist")]
)
def test_a_similar_format_is_refused_and_the_right_one_suggested(tmp_path, text, format):
    assert f'give format = "{format}"' in refusal(tmp_path, text, format="bonnmotion")
    assert len(read(tmp_path, text, format=format)) <= 2


@pytest.mark.parametrize(
    ("text", "name", "hint"),
    [
        ("Geolife trajectory\nWGS 84\n", "Geolife", "convert it to CSV"),
        ('<routes><vehicle id="a"/></routes>', "SUMO", "--fcd-output"),
    ],
)
def test_an_unsupported_format_is_named_with_a_way_to_convert_it(tmp_path, text, name, hint):
    message = refusal(tmp_path, text)
    assert name in message
    assert hint in message
    assert "format =" not in message


def test_the_columns_say_what_kind_of_table_a_file_is(tmp_path):
    (tmp_path / "x").write_text("1 2 10 20\n1 3 15 30\n")
    kinds = {"node,time,x,y": "csv", "a, b, start, end": "contacts", "src,dst,time,path_loss": "links"}
    assert {columns: mobility.format_of(tmp_path / "x", columns) for columns in kinds} == kinds


def test_the_files_of_a_trace_include_those_beside_the_target_of_a_link(tmp_path):
    (tmp_path / "store").mkdir()
    (tmp_path / "store/a.movements").write_text("0 1 2\n")
    (tmp_path / "store/a.params").write_text("duration=77\n")
    (link := tmp_path / "x.movements").symlink_to("store/a.movements")
    assert mobility.files_of(link) == [link, tmp_path / "store/a.params"]
    assert mobility.read(link).duration == 77
    (tmp_path / "x.params").write_text("duration=33\n")
    assert mobility.read(link).duration == 33
