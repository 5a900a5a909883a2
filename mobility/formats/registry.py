"""All trace formats, by name."""

from mobility.formats import (
    bonnmotion,
    contacts,
    ns2,
    tables,
)
from mobility.formats.format import Format
from mobility.formats.gps import crawdad, geojson, gpsd, gpsdat, gpx, kml, nmea

FORMATS: dict[str, Format] = {
    format.name: format
    for format in (
        bonnmotion.FORMAT,
        ns2.FORMAT,
        ns2.SCEN,
        gpx.FORMAT,
        kml.FORMAT,
        geojson.FORMAT,
        nmea.FORMAT,
        gpsd.FORMAT,
        gpsdat.FORMAT,
        crawdad.KAIST,
        crawdad.CABSPOTTING,
        tables.CSV,
        tables.PARQUET,
        *contacts.FORMATS,
    )
}
