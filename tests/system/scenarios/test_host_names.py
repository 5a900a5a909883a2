"""Hosts' names stay text in SQL, and in a world with real processes and interfaces."""

import json

import pytest

import roamcast
from roamcast.analysis.io.run import read
from tests.support import runs
from tests.support.netns import CHAIN, needs_netns

NAMES = ["O'Neil; -- `x` {y}", 'the "base" $HOME ../Jürgen', "0a:1b:2c:3d:4e:5f"]
SCENARIO = f"""{CHAIN}
[hosts]
names = {json.dumps(NAMES)}
[[workload.publish]]
hosts = {json.dumps(NAMES[:1])}
every = 0.25
event = {{ kind = "temp" }}
[[workload.subscribe]]
hosts = {json.dumps(NAMES[2:])}
filter = 'kind = "temp"'
"""


@pytest.mark.extended
@needs_netns
@pytest.mark.real_time
def test_real_nodes_with_odd_names_deliver(tmp_path):
    out = runs.run(runs.scenario_file(tmp_path, SCENARIO), tmp_path / "run", run__duration=8)
    assert list(read(out).hosts.values()) == NAMES
    assert {record["node"] for record in runs.of_kind(out, "delivered")} == {2}


@pytest.mark.expensive
def test_a_query_gives_the_names_as_written(tmp_path, spark):
    out = runs.run(runs.scenario_file(tmp_path, SCENARIO), tmp_path / "run", run__world="sim", run__duration=30)
    results = roamcast.analyse(out, spark=spark)
    name = "from_json(hosts_names, 'array<string>')[int({})]".format
    rows = results.sql(f"SELECT DISTINCT {name('source')}, {name('node')} FROM outcomes JOIN runs USING (run_id)")
    assert [tuple(row) for row in rows.collect()] == [(NAMES[0], NAMES[2])]
