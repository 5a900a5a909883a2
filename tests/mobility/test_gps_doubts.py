"""What a GPS log or a table says beside its positions is compared with them. A sound file gets no note."""

from __future__ import annotations

import io
import json
import struct

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility.io.gps.nmea import _checksum

EARLY, LATE = "2020-12-18T06:15:50Z", "2020-12-18T06:15:55Z"
RMC = "GPRMC,081437,A,5205.30,N,00653.10,E,0.0,0.0,230808,1.1,W,A,V"
GGA = "GPGGA,081437,5205.30,N,00653.10,E,1,03,2.8,102.9,M,-47.0,M,,0000"
ECEF = {"ecefx": -2675849.16, "ecefy": -4320502.65, "ecefz": 3841445.28}


def _nmea(body: str, old: str = "", new: str = "") -> str:
    body = body.replace(old, new)
    return f"${body}*{_checksum(body):02X}\n"


def _tpv(**more: object) -> str:
    return json.dumps({"class": "TPV", "mode": 3, "time": EARLY, "lat": 37.27056, "lon": -121.7715} | more) + "\n"


def _gpx(*insides: str, head: str = "", outer: str = "trk", inner: str = "trkpt") -> str:
    rows = (f'<{inner} lat="50" lon="7"><time>{k}</time>{one}</{inner}>' for k, one in enumerate(insides))
    return f"<gpx>{head}<{outer}>{''.join(rows)}</{outer}></gpx>"


def _kml(span: str = "", when: str = LATE) -> str:
    track = f"<gx:Track><when>{when}</when><gx:coord>7 50</gx:coord></gx:Track>"
    return f"<kml><Folder><TimeSpan>{span}</TimeSpan><Placemark>{track}</Placemark></Folder></kml>"


def _line(bbox: list[int] | None = None, **properties: object) -> str:
    line = {"type": "LineString", "coordinates": [[7, 50, 100], [7, 50, 100]]}
    return json.dumps({"geometry": line, "bbox": bbox, "properties": {"times": [EARLY, LATE]} | properties})


def _cab(*times: int) -> str:
    return "".join(f"37.75 -122.41 0 {1211018000 + time}\n" for time in times)


BOUNDS = '<bounds minlat="50" minlon="7" maxlat="50" maxlon="7"/>'
ABOUT = "<metadata><extensions>{}</extensions></metadata>"
ROW = "{}\t2026-11-27 00:00:00\t1000\t500\t70\t3.6\n"
CASES = {  # format, words of the note, the doubtful file, a sound one
    "short minutes": ("nmea", "other digits", _nmea(RMC, "5205", "525"), _nmea(RMC)),
    "unsafe": ("nmea", 'field "U"', _nmea(RMC, ",V", ",U"), _nmea(RMC, ",V", ",S")),
    "shifted mode": ("nmea", 'field "N"', _nmea(RMC, "W,A,V", "N"), _nmea(RMC, "W,A,V", "")),
    "geoid in feet": ("nmea", "not read", _nmea(GGA, "0,M", "0,F"), _nmea(GGA)),
    "other ECEF": ("gpsd", "contradict", _tpv(lat=37.28056, **ECEF), _tpv(**ECEF)),
    "unknown ECEF": ("gpsd", "contradict", _tpv(lon=121.7715, **ECEF), _tpv(**dict.fromkeys(ECEF, 0))),
    "other height": ("gpsd", "contradict", _tpv(altMSL=2093, altHAE=177), _tpv(altMSL=209, altHAE=177)),
    "flat fix": ("gpsd", "2D fixes", _tpv(mode=2, altMSL=9), _tpv(mode=2)),
    "route": ("gpx", "only plans", _gpx("", outer="rte", inner="rtept"), _gpx("", head="<rte/>")),
    "two sources": ("gpx", "<src> differs", _gpx("<src>a</src>", "<src>b</src>"), _gpx("<src>a</src>", "")),
    "lost side": ("gpx", "bounds", _gpx("", head=BOUNDS.replace("minlat", "lat")), _gpx("", head=BOUNDS)),
    "two bounds": ("gpx", "bounds", _gpx("", head=BOUNDS.replace("7", "9") + BOUNDS), _gpx("", head=BOUNDS * 2)),
    "after the span": ("kml", "<TimeSpan>", _kml(f"<end>{EARLY}</end>"), _kml("<end>2020-12-18</end>")),
    "before the span": ("kml", "<TimeSpan>", _kml("<begin>2020-12-19</begin>"), _kml(f"<begin>{LATE}</begin>")),
    "span of a year": ("kml", "not read", _kml("<end>2019</end>"), _kml("<end/>")),
    "on the ground": ("kml", "altitudeMode", _kml().replace("7 50", "7 50 9"), _kml().replace("7 50", "7 50 0")),
    "an extension": ("gpx", "zone", *(_gpx("", head=ABOUT.format(one)) for one in ("<zone>+2</zone>", ""))),
    "pandas' nobody": ("csv", "for nobody", "id,t,x,y\n<NA>,0,1,1\n", "id,t,x,y\n<A>,0,1,1\n"),
    "Hive's nobody": ("csv", "for nobody", "id,t,x,y\n\\N,0,1,1\n", "id,t,x,y\nN,0,1,1\n"),
    "only a date": ("kml", "first midnight", _kml(when="2020-12-18"), _kml()),
    "other start": ("geojson", 'member "time"', _line(time=LATE), _line(time=EARLY)),
    "nested label": ("geojson", 'member "desc"', _line(desc={"heights": "ft"}), _line(desc="a walk")),
    "above the box": ("geojson", "bounds", _line([7, 50, 29, 7, 50, 31]), _line([7, 50, 0, 7, 50, 0])),
    "damaged time": ("cabspotting", "break the order", _cab(90, 60, 60, 85, 0), _cab(0, 0, 60, 90)),
    "a row as comment": ("gpsdat", "as comments", ROW.format("#a"), ROW.format("a#1")),
}


@pytest.mark.parametrize("case", CASES)
def test_a_doubt_gets_a_note(tmp_path, case):
    format, words, doubtful, sound = CASES[case]
    for text in (doubtful, sound):
        (tmp_path / "x").write_text(text)
        notes = mobility.read(tmp_path / "x", format).notes
        assert sum(words in note for note in notes) == (text is doubtful), notes


def _parquet(metadata: dict[str, str] | None = None) -> bytes:
    table = pa.table(
        {"t": [0, 10, 20], "x": [1.0, 2.5, 3.0], "y": pa.array([0.1, 0.2, 0.3], "float32")}, metadata=metadata
    )
    pq.write_table(table, data := io.BytesIO(), compression="none")
    return data.getvalue()


@pytest.mark.parametrize(
    ("old", "new", "found"),
    [(struct.pack("<d", 2.5), struct.pack("<d", 40), 'column "x"'), (b"\x16\x06\x19\x1c", b"\x16\x08\x19\x1c", "rows")],
)
def test_a_parquet_file_that_contradicts_its_footer_is_refused(tmp_path, old, new, found):
    (tmp_path / "x").write_bytes(_parquet().replace(old, new))
    with pytest.raises(mobility.TraceError, match=f"{found} .* so it is damaged"):
        mobility.read(tmp_path / "x")


@pytest.mark.parametrize(
    ("values", "old", "new"),
    [
        (pa.array(["car1", "car2", "car3"]), b"car2", b"cas2"),
        (pa.array([b"car1", b"car2", b"car\xff"]), b"car2", b"cas2"),
        *(
            (pa.array([1111, 2222, 3333], kind), struct.pack("<i", 2222), struct.pack("<i", 4444))
            for kind in (pa.timestamp("ns", "UTC"), pa.timestamp("ms"), pa.date32(), pa.time32("ms"), pa.uint32())
        ),
        (pa.array([1111, 2222, 3333], pa.decimal128(9)), struct.pack(">i", 2222), struct.pack(">i", 4444)),
    ],
    ids=lambda value: str(getattr(value, "type", "")),
)
def test_parquet_columns_of_every_type_are_held_against_the_footer(tmp_path, values, old, new):
    table, path = pa.table({"t": [0, 10, 20], "x": [1, 2, 3], "y": [1, 2, 3], "more": values}), tmp_path / "x"
    pq.write_table(table, path, compression="none")
    assert mobility.read(path).duration == 20
    path.write_bytes(path.read_bytes().replace(old, new))
    with pytest.raises(mobility.TraceError, match=r'column "more" .* so it is damaged'):
        mobility.read(path)


def test_the_categories_of_polars_get_no_note(tmp_path):
    (tmp_path / "x").write_bytes(_parquet({"_PL_CATEGORICAL2": "0;0;u32;", "_PL_ENUM_VALUES2": "1;a"}))
    assert "metadata" not in str(mobility.read(tmp_path / "x").notes)


@pytest.mark.parametrize("attached", [{}, {"comment": "times in ms"}])
def test_what_users_attach_through_pandas_and_spark_gets_a_note(tmp_path, attached):
    spark = "org.apache.spark.sql.parquet.row.metadata"
    for key, said in {"pandas": {"attributes": attached}, spark: {"fields": [{"metadata": attached}]}}.items():
        (tmp_path / "x").write_bytes(_parquet({key: json.dumps(said)}))
        assert ("metadata" in str(mobility.read(tmp_path / "x").notes)) == bool(attached)
