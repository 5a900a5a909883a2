"""All trace formats, by name."""

from roamcast.mobility.io import (
    bonnmotion,
    contacts,
    ns2,
    tables,
)
from roamcast.mobility.io.base import Format
from roamcast.mobility.io.gps import crawdad, geojson, gpsd, gpsdat, gpx, kml, meshtastic, nmea
from roamcast.mobility.io.simulators import core, emane, exports, mininet, netanim, ns3, one, sumo
from roamcast.mobility.io.tables import links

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
        meshtastic.FORMAT,
        crawdad.KAIST,
        crawdad.CABSPOTTING,
        core.XML,
        core.IMN,
        sumo.FCD,
        sumo.FCD_CSV,
        sumo.OMNET,
        sumo.SHAWN,
        one.FORMAT,
        one.SNAPSHOTS,
        mininet.FORMAT,
        emane.FORMAT,
        ns3.FORMAT,
        netanim.FORMAT,
        exports.GLOMOSIM,
        exports.WISEML,
        exports.ANSIM,
        exports.INTERVAL,
        tables.CSV,
        tables.PARQUET,
        tables.WORKBOOK,
        tables.JSON,
        *contacts.FORMATS,
        links.FORMAT,
    )
}
