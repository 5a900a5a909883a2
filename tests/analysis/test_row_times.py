"""Each row's times are in order. A time from another occurrence would break that order."""

import pytest

import roamcast
from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.analysis.support import small_study
from tests.support.runs import LIBRARY

OVERRIDES = {
    "run.duration": 90,
    "run.warm_up": 10,
    "run.deadline": 3,
    "workload.publish_interval": 10,
    "node.strategy": "subscription",
    "faults": [
        {"at": at + delay, "action": action, "host": 5}
        for at in (20, 50)
        for delay, action in ((0, "crash"), (10, "start"))
    ],
}


@pytest.fixture(scope="module")
def tables(tmp_path_factory):
    """A shipped scenario in which the clients move, and one broker crashes twice."""
    scenario = topologies.load(LIBRARY / "roaming-clients.toml", OVERRIDES)
    return analyse_run(runner.run(scenario, tmp_path_factory.mktemp("times") / "run")).tables


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(
    ("table", "columns"),
    [
        ("disruptions", "broke noticed joined reconciled cleaned"),
        ("disruptions", "broke bypassed joined resumed"),
        ("repairs", "lost noticed joined reconciled cleaned"),
        ("handoffs", "lost noticed attached served"),
        ("handoffs", "attached first_event"),
        ("outcomes", "published bound delivered"),
        ("uptime", "up down"),
        ("tree_links", "up down"),
    ],
)
def test_the_times_of_each_row_are_in_order(tables, table, columns):
    times = tables.read(table, columns.split()).to_pandas()
    assert len(times.dropna())
    assert not (times < times.cummax(axis=1)).any(axis=None)


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    """Runs in which all hosts move, so that one host repairs several times."""
    return roamcast.load(small_study.copy(tmp_path_factory) / "studies/small")


@pytest.mark.extended
@pytest.mark.parametrize(("table", "host", "end"), [("repairs", "node", "joined"), ("handoffs", "device", "attached")])
def test_each_of_a_hosts_rows_begins_after_its_previous_one_has_ended(study, table, host, end):
    rows = study.to_pandas(table).sort_values(end)
    previous_end = rows.groupby(["run_id", host])[end].shift()
    assert previous_end.count() >= 2
    assert not (rows["noticed"] < previous_end).any()
    assert not (rows["noticed"] < rows["lost"]).any()
    assert (rows["noticed"] <= rows[end]).all()
