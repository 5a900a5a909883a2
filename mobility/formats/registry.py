"""All trace formats, by name."""

from mobility.formats import (
    bonnmotion,
    contacts,
    ns2,
    tables,
)
from mobility.formats.format import Format

FORMATS: dict[str, Format] = {
    format.name: format
    for format in (
        bonnmotion.FORMAT,
        ns2.FORMAT,
        ns2.SCEN,
        tables.CSV,
        tables.PARQUET,
        *contacts.FORMATS,
    )
}
