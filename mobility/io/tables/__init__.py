"""Tables with one position per row, as CSV (RFC 4180) or Parquet: docs/reference/formats/index.md."""

from dataclasses import replace

from roamcast.mobility.io.base import Capabilities, Format, Match
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.samples import GAP_OPTIONS, MAX_NAME
from roamcast.mobility.io.tables import positions, writer

CSV = Format(
    name="csv",
    title="a CSV table",
    endings=(".csv",),
    recognize=positions.recognize,
    read=positions.read,
    is_header=positions.KIND.is_header,
    write=writer.write_csv,
    capabilities=Capabilities(
        names=rf"(?! )[\w -~]{{1,{MAX_NAME}}}(?<! )", heights=True, absences="any", degrees="if known"
    ),
    options=(*GAP_OPTIONS, *TABLE_OPTIONS, "length_unit", "coordinates", "no_fix", "truncated"),
    folder=True,
)
PARQUET = replace(
    CSV,
    name="parquet",
    title="a Parquet table",
    endings=(".parquet",),
    recognize=lambda head: Match.SURE if head.data.startswith(b"PAR1") else Match.NO,
    is_header=None,
    write=writer.write_parquet,
)
