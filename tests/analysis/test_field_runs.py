"""The analysis of field runs, whose hosts lose their power and have arbitrary ids."""

import pandas as pd
import pytest

from roamcast.analysis import analyse
from tests.analysis.support.field_runs import WANTED, field, power_cut, publish, write


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("back", "client", "expected", "down"), [(30.0, "local-2", 29, 25), (30.0, "local-1", 29, 25), (None, "", 4, 51)]
)
def test_a_host_is_down_after_a_power_cut(tmp_path, back, client, expected, down):
    path = write(power_cut(back, client), tmp_path / "run")
    summary = analyse(path).summary()
    assert (summary["expected"], summary["delivered"], summary["ratio"]) == (expected, expected, 1.0)
    assert pd.read_parquet(path / "tables" / "outcomes").query("in_window")["node_down"].sum() == down
    undecided = 7  # the events after the last record, whose deliveries the power cut may have erased
    assert summary["node_down"] == down - undecided == summary["expected_all"] - expected
    lives = pd.read_parquet(path / "tables" / "uptime")
    assert lives[lives["node"] == 1]["down"].tolist() == [19.005] + ([75.0] if back else [])
    notes = [note for note in summary.notes if "without a recorded end" in note]
    assert len(notes) == 1
    assert "host 1's records end at 19.0 s of 75.0 s" in notes[0]
    assert ("back at 30.0 s" in notes[0]) == bool(back)


@pytest.mark.expensive
def test_only_hosts_with_records_are_counted(tmp_path):
    ids = [101, 102, 103]
    log = field(104, 40.0, ids)  # the host count in the scenario of older collections
    traffic = [{"type": "HELLO", "messages": 1, "bytes": 120}]
    for node in ids:
        log.add(node, 0.0, "node_started", epoch=100, version="0.1.0")
        log.subscribe(node, 0.1, "local-1", *WANTED)
        for t in range(1, 41):
            log.add(
                node, float(t), "traffic", sent=traffic, received=[], dropped=[], datagrams_sent=1, datagrams_received=2
            )
    publish(log, 101, range(10, 20))
    for k in range(10, 20):
        log.deliver(102, k + 0.005, f"101.100.{k - 9}", 1, float(k), "local-1")
    path = write(log, tmp_path / "run")
    for node in set(range(104)) - set(ids):
        (path / "nodes" / f"{node}.jsonl").unlink()
    summary = analyse(path).summary()
    assert ": 3 hosts, 40 s" in summary.title
    assert summary["bytes_per_host_second"] == 120.0
    assert summary["ratio"] == 0.5
    assert not any("no records" in note for note in summary.notes)
    page = (path / "report.html").read_text()
    assert "3 hosts" in page
    assert "104 hosts" not in page
    assert "<td>103</td>" in page
