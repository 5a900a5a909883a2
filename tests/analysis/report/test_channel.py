"""Channel load and queueing in the report."""

import pyarrow as pa
import pytest

from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.report import channel, charts

TIMES = [1.001, 2.002, 3.0, 4.0]
RECORDS = {
    "radio_traffic": {"t": TIMES, "airtime": [0.0, 0.4, 2.0, 1.0], "overflowed": [0, 0, 3, 4]},
    "radio_load": {
        "t": TIMES[1:],
        "load_mean": [0.2, 0.8, 0.4],
        "load_max": [0.3, 1.2, 0.5],
        "wait_max": [0, 0.5, 0.1],
    },
    "queueing": {"t": [2.5, 3.5], "max_delay": [2.0, 1.0], "dropped": [1, 5]},
}


def read_series(tmp_path, *kinds: str):
    tables = Warehouse(tmp_path).partition("run")
    for kind in kinds:
        tables.write(kind, pa.table(RECORDS[kind]))
    return channel.channel_series(tables, 4.0)


def test_wide_bins_average_the_load_and_keep_the_peaks(tmp_path, monkeypatch):
    monkeypatch.setattr(channel, "MAX_BINS", 2)
    series, width = read_series(tmp_path, *RECORDS)
    assert width == 2
    assert series.round(2).to_dict("list") == {
        "airtime": [0.2, 1.5],
        "load_mean": [0.1, 0.6],
        "load_max": [0.3, 1.2],
        "radio_wait_s": [0, 0.5],
        "radio_drops": [0, 7],
        "node_wait_s": [0, 2.0],
        "node_drops": [0, 6],
    }


@pytest.mark.parametrize(
    ("kinds", "draw", "header"),
    [
        (["queueing"], charts.queueing, "from_s,node_wait_s,node_drops"),  # a field run
    ],
)
def test_charts_show_only_recorded_columns(tmp_path, kinds, draw, header):
    assert draw(*read_series(tmp_path, *kinds)).csv.splitlines()[0] == header
