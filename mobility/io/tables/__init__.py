"""Tables with one position per row, as CSV (RFC 4180) or Parquet: docs/reference/formats/gps.md."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from roamcast.mobility.io.base import Capabilities, Format, Match
from roamcast.mobility.io.samples import GAP_OPTIONS, MAX_NAME
from roamcast.mobility.io.tables import delimited, parquet, reader, writer

CSV = Format(
    name="csv",
    title="a CSV table",
    endings=(".csv",),
    recognize=delimited.recognize,
    read=partial(reader.read, delimited.read_rows),
    write=writer.write_csv,
    capabilities=Capabilities(
        names=rf"(?! )[\w -~]{{1,{MAX_NAME}}}(?<! )", heights=True, absences="any", degrees="if known"
    ),
    options=(*GAP_OPTIONS, "columns", "time_unit", "length_unit", "coordinates", "no_fix", "truncated"),
    folder=True,
)
PARQUET = replace(
    CSV,
    name="parquet",
    title="a Parquet table",
    endings=(".parquet",),
    recognize=lambda head: Match.SURE if head.data.startswith(b"PAR1") else Match.NO,
    read=partial(reader.read, parquet.read_rows),
    write=writer.write_parquet,
)
