"""A Parquet file that has lost bytes before its footer is refused, also without checksums."""

from __future__ import annotations

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility.io.parquetpages import footer_size


@pytest.mark.parametrize("index", [False, True])
def test_no_bytes_can_be_lost_unnoticed(tmp_path, index):
    path, times = tmp_path / "walk.parquet", [float(t) for t in range(20)]
    table = pa.table({"time": times, "node": ["a"] * 20, "x": times, "y": [1.1 * t for t in times]})
    pq.write_table(
        table, path, compression="none", use_dictionary=False, write_statistics=False, write_page_index=index
    )
    whole = path.read_bytes()
    assert len(mobility.read(path)) == 1
    for at in range(4, len(whole) - 16 - footer_size(whole), 8):
        path.write_bytes(whole[:at] + whole[at + 8 :])
        with pytest.raises(mobility.TraceError):
            mobility.read(path)
