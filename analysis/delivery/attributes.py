"""The table `attributes`: the content of the events that have outcomes."""

from collections.abc import Iterable

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.io.schema import arrow_schema

MAX_EXACT_INTEGER = 2**53


def attribute_table(records: Iterable[tuple[str, pa.Table]], outcomes: pa.Table) -> pa.Table:
    """Return the attributes of the events in `outcomes`. The `records` of those events come with their kinds."""
    schema = arrow_schema("attributes")
    publications = [table for kind, table in records if kind == "published"]
    if not publications:
        return schema.empty_table()
    published = pa.concat_tables(publications).sort_by("t")
    first_rows = pc.index_in(pc.unique(outcomes["event"]), published["event"])  # of two with one id, the first counts
    events = published.take(first_rows).combine_chunks()
    attributes = pc.list_flatten(events["attributes"])
    owners = pc.list_parent_indices(events["attributes"])
    number, text, truth, hexadecimal = (pc.struct_field(attributes, ["value", kind]) for kind in "nsbx")
    value = pc.coalesce(text, _as_text(number), truth.cast(pa.string()), hexadecimal)
    return pa.table([events["event"].take(owners), pc.struct_field(attributes, "name"), value, number], schema=schema)


def _as_text(numbers: pa.ChunkedArray) -> pa.ChunkedArray:
    """Write whole numbers in full. Arrow would write an id such as 4917612345000 with an exponent."""
    values = numbers.to_numpy()
    is_whole = (values == np.floor(values)) & (np.abs(values) <= MAX_EXACT_INTEGER)
    integers = pa.array(np.where(is_whole, values, 0).astype(np.int64), mask=~is_whole)
    return pc.coalesce(integers.cast(pa.string()), numbers.cast(pa.string()))
