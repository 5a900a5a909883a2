"""A run's tables in memory, for testing a reader of them in a millisecond."""

import pandas as pd
import pyarrow as pa


class MemoryTables:
    """Reads like `RunTables`. Each keyword is a table's rows. A batch has two rows, so that several are common."""

    def __init__(self, **rows: list[dict]) -> None:
        self._tables = {name: pa.Table.from_pylist(table) for name, table in rows.items() if table}

    def sources(self, table):
        return [table] if table in self._tables else []

    def batches(self, table, columns=None):
        rows = self.read(table, columns)
        return (rows.slice(start, 2) for start in range(0, len(rows), 2))

    def read(self, table, columns=None):
        if table not in self._tables:
            return pa.table({})
        return self._tables[table].select(columns or self._tables[table].column_names)


def frame(columns: str, *rows: tuple) -> pd.DataFrame:
    """Return the rows under the column names, which are separated by spaces."""
    return pd.DataFrame(list(rows), columns=columns.split())
