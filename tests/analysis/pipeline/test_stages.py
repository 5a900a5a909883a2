"""The stages of an analysis, on small inputs."""

import pyarrow as pa
import pytest

from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.pipeline import stages
from tests.analysis.support.in_memory import record_table, run_of, summary_of, values
from tests.analysis.support.rundirs import Log


@pytest.mark.parametrize(("limit", "buckets"), [(12, 1), (11, 2), (5, 3)])
def test_only_the_records_that_name_an_event_fill_the_buckets(limit, buckets):
    records = summary_of(Log(1, 60.0), counts={"published": 5, "delivered": 7, "traffic": 100})
    assert stages.count_buckets(records, limit) == buckets


def test_all_records_of_an_event_go_to_one_bucket_whatever_their_kind_and_order(tmp_path):
    tables = RunTables(tmp_path, "a")
    events = [f"0.1.{number}" for number in range(20)]
    found = []
    for kind, ids in (("published", events), ("delivered", 2 * events[::-1])):
        tables.write(kind, record_table(kind, *({"event": event} for event in ids)))
        parts = dict(stages.bucket_records(kind, tables.file(kind, 0), 3))
        assert sorted(pa.concat_tables(parts.values())["event"].to_pylist()) == sorted(ids)
        found.append({bucket: set(rows["event"].to_pylist()) for bucket, rows in parts.items()})
    assert found[0] == found[1]
    assert list(found[0]) == [0, 1, 2]


@pytest.mark.parametrize("are_links_known", [True, False])
def test_the_network_has_each_hosts_role_and_only_radio_links_that_passed_their_check(tmp_path, are_links_known):
    log = Log(5, 60.0, warm_up=5.0)
    log.scenario |= {"mininet": {}, "workload": {"roam": [2]}}
    log.scenario["hosts"]["4"] = {"node": False}
    log.manifest["fidelity"] = {"links": {"known": are_links_known, "reason": "two channels"}}
    log.up(0, 1, 2)
    log.contact(0, 1, 0.0, 4.0)
    log.contact(0, 1, 30.0)
    log.link(0, 1, 51.0)
    log.add(0, 8.0, "session_opened", device=3)
    for t, x in ((2.0, 10.0), (61.0, 20.0), (9.0, 30.0)):
        log.add(1, t, "position", x=x, y=1.0)
    tables = RunTables(tmp_path, "a")
    network = stages.build_network(run_of(log, path=tmp_path), summary_of(log))
    stages.write_intervals(network, tables)
    stages.write_positions(network, tables)
    assert (network.non_brokers, network.host_count, network.end) == ({2, 3, 4}, 5, 61)
    assert network.outsiders == ({4}, set(), {3})

    def stored(table, columns):
        return values(tables.read(table).to_pandas(), columns)

    assert stored("contacts", "up down in_window") == [(0, 4, False), (30, 61, True)] * are_links_known
    assert stored("tree_links", "up in_window") == [(51, False)]
    assert stored("positions", "t x in_window") == [(2, 10, False), (9, 30, True), (61, 20, False)]
