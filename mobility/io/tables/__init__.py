"""Tables with one position per row, in each container: docs/reference/formats/index.md."""

from dataclasses import replace
from functools import partial

from roamcast.mobility.io.base import Capabilities, Format
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.samples import GAP_OPTIONS, MAX_NAME
from roamcast.mobility.io.tables import positions, writer

CSV = Format(
    name="csv",
    title="a CSV table",
    endings=(".csv",),
    recognize=partial(positions.recognize, ["text"]),
    read=positions.read,
    is_header=positions.KIND.is_header,
    write=writer.write_csv,
    capabilities=Capabilities(
        names=rf"(?! )[\w -~]{{1,{MAX_NAME}}}(?<! )", heights=True, absences="any", degrees="if known"
    ),
    options=(*GAP_OPTIONS, *TABLE_OPTIONS, "length_unit", "coordinates", "no_fix", "truncated"),
    folder=True,
    is_general=True,
)
PARQUET = replace(
    CSV,
    name="parquet",
    title="a Parquet table",
    endings=(".parquet",),
    recognize=partial(positions.recognize, ["parquet"]),
    is_header=None,
    write=writer.write_parquet,
)
WORKBOOK = replace(
    PARQUET,
    name="workbook",
    title="a spreadsheet's workbook",
    endings=(".xlsx", ".xls", ".ods"),
    recognize=partial(positions.recognize, ["workbook"]),
    write=None,
)
JSON = replace(
    WORKBOOK,
    name="json",
    title="a table as a JSON list or JSON Lines",
    endings=(".jsonl", ".ndjson"),
    recognize=partial(positions.recognize, ["json", "jsonl"]),
)
