"""Tables on their way through a shuffle."""

import pyarrow as pa
import pytest

from roamcast.analysis.spark import parcels

TABLE = pa.table({"node": [4, None, 2, 1, 4, 7], "event": ["a", "b", "c", "d", "a", "b"]})


def by_group(packed):
    rows = packed.to_pylist()
    return {group: parcels.unpack(row for row in rows if row["group"] == group) for group in {r["group"] for r in rows}}


@pytest.mark.parametrize("key", TABLE.column_names)
def test_equal_keys_meet_and_no_row_is_lost(key):
    groups = [tables["rows"] for tables in by_group(parcels.pack(0, {"rows": TABLE}, 3, {"rows": key})).values()]
    assert sum(len(table) > 0 for table in groups) > 1
    assert sum(len(table[key].unique()) for table in groups) == len(TABLE[key].unique())
    assert sorted(map(str, pa.concat_tables(groups).to_pylist())) == sorted(map(str, TABLE.to_pylist()))


@pytest.mark.parametrize(("to_all", "groups"), [(False, [0]), (True, [0, 1, 2])])
def test_the_first_group_or_all_get_even_an_empty_table(to_all, groups):
    tables = {"empty": TABLE[:0]}
    assert by_group(parcels.pack(0, tables, 3, {"empty": "event"}, to_all)) == dict.fromkeys(groups, tables)
