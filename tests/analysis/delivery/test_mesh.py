"""Loss causes and traces under strategies without a tree, from simulations with one known cause each."""

import pytest

from roamcast import topologies
from roamcast.analysis.driver import analyse_run
from roamcast.analysis.report.event_traces import trace_events
from roamcast.emulation import runner

pytestmark = pytest.mark.extended
CHAIN = [[0, 0], [100, 0], [200, 0]]
DETOUR = [[0, 0], [50, 50], [100, 0]]
DETERMINISTIC = {"strategy": "semi_probabilistic", "link_fraction": 0}


def analysed(folder, positions, node, **tables):
    workload = {"subscribe": [{"hosts": [2], "filter": "x = 1"}]}
    workload["publish"] = [{"hosts": [0], "at": 6, "until": 6.5, "every": 0.05, "event": {"x": 1}}]
    tables |= {"run": {"duration": 8, "deadline": 1}, "mobility": {"positions": positions}, "workload": workload}
    runner.run(topologies.build(tables | {"node": dict(node)}), folder / "run")
    return analyse_run(folder / "run")


@pytest.mark.parametrize(
    ("positions", "node", "tables", "reason"),
    [
        (CHAIN, DETERMINISTIC | {"horizon": 1}, {}, "not_forwarded"),
        (DETOUR, DETERMINISTIC | {"horizon": 0}, {}, "not_forwarded"),
        (DETOUR, DETERMINISTIC, {"faults": [{"at": 5.9, "link": [0, 2], "action": "cut"}]}, "link_broke"),
        (CHAIN, {"strategy": "structureless"}, {"radio": {"loss": 0.4}}, "radio"),
    ],
)
def test_loss_causes(tmp_path, positions, node, tables, reason):
    outcomes = analysed(tmp_path, positions, node, **tables).tables.read("outcomes")
    assert set(outcomes["reason"].drop_null().to_pylist()) == {reason}


def test_the_map_shows_the_hops(tmp_path):
    result = analysed(tmp_path, CHAIN, DETERMINISTIC)
    assert result.numbers["ratio"] == 1
    assert result.numbers["hops_mean"] == 2
    hops = trace_events(result)[0]["events"]["0.1.1"]["hops"]
    assert (hops[1::4], hops[2::4]) == ([0, 1], [1, 2])
