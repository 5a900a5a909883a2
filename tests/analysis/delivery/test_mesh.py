"""Loss causes and traces under strategies without a tree, from simulations with one known cause each."""

from collections import Counter

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.event_traces import trace_events
from roamcast.emulation import runner
from tests.analysis.support.simulated import hidden_terminals, simulate

pytestmark = pytest.mark.extended
CHAIN = [[0, 0], [100, 0], [200, 0]]
DETOUR = [[0, 0], [50, 50], [100, 0]]
DETERMINISTIC = {"strategy": "semi_probabilistic", "link_fraction": 0}
STRUCTURELESS = {"strategy": "structureless", "greetings": False}


def analysed(folder, positions, node, **tables):
    workload = {"subscribe": [{"hosts": [2], "filter": "x = 1"}]}
    workload["publish"] = [{"hosts": [0], "at": 6, "until": 6.5, "every": 0.05, "event": {"x": 1}}]
    tables |= {"run": {"duration": 8, "deadline": 1}, "mobility": {"positions": positions}, "workload": workload}
    runner.run(topologies.build(tables | {"node": dict(node)}), folder / "run")
    return analyse_run(folder / "run")


@pytest.mark.expensive_after(2)
@pytest.mark.parametrize(
    ("positions", "node", "tables", "reason", "hops"),
    [
        (CHAIN, DETERMINISTIC | {"horizon": 1}, {}, "not_forwarded", {(0, 1)}),
        (DETOUR, DETERMINISTIC | {"horizon": 0}, {}, "not_forwarded", {(0, 2)}),
        (DETOUR, DETERMINISTIC, {"faults": [{"at": 5.9, "link": [0, 2], "action": "cut"}]}, "link_broke", {(0, 2)}),
        (CHAIN, STRUCTURELESS, {"radio": {"loss": 0.4}}, "radio", {(0, 1), (1, 2)}),
    ],
)
def test_loss_causes(tmp_path, positions, node, tables, reason, hops):
    outcomes = analysed(tmp_path, positions, node, **tables).tables.read("outcomes").to_pylist()
    lost = [row for row in outcomes if row["reason"]]
    assert {row["reason"] for row in lost} == {reason}
    assert {(row["near"], row["far"]) for row in lost} == hops
    if reason == "radio":
        forms = "the frame of host {near} faded before host {far}", "the frame of host {near} collided at host {far} "
        assert all(row["detail"].startswith(tuple(form.format(**row) for form in forms)) for row in lost)
        assert any("faded" in row["detail"] for row in lost)


@pytest.mark.parametrize(
    ("fault", "reason", "detail"),
    [
        ({"at": 5.9, "action": "crash", "host": 1}, "central_broker", "the central broker was down"),
        ({"at": 5.9, "action": "cut", "link": [2, 1]}, "link_broke", "it never reached the central broker"),
    ],
)
def test_a_loss_on_the_way_to_the_central_broker_names_it(tmp_path, fault, reason, detail):
    """The subscriber, host 2, relays the events from host 0 to the central broker."""
    node = {"strategy": "dsdv", "dsdv_link_reports": False, "central_broker": 1}
    run = analysed(tmp_path, [[0, 0], [200, 0], [100, 0]], node, faults=[fault])
    assert {(row["reason"], row["detail"]) for row in run.tables.read("outcomes").to_pylist()} == {(reason, detail)}


@pytest.mark.parametrize(
    ("central", "subscriber"), [([200, 0], [100, 0]), ([100, 0], [50, 60])], ids=["on the route", "beside it"]
)
def test_no_relay_is_blamed_if_the_central_broker_sends_no_copy(tmp_path, central, subscriber):
    node = {"strategy": "dsdv", "central_broker": 1, "central_keepalive": 1000, "central_retries": 0}
    faults = [{"at": 3, "action": "crash", "host": 1, "duration": 0.1}]  # which loses the subscription
    node["dsdv_update_interval"] = 1.0
    run = analysed(tmp_path, [[0, 0], central, subscriber], node, faults=faults)
    [(detail, near)] = {(row["detail"], row["near"]) for row in run.tables.read("outcomes").to_pylist()}
    assert (detail.startswith("the central broker had it, and sent no copy"), near) == (True, None)


def test_a_route_that_breaks_is_blamed_although_one_of_its_hosts_is_in_range_of_the_subscriber(tmp_path):
    faults = [
        {"at": 0, "link": [0, 2], "action": "cut"},  # so that the route takes the detour
        {"at": 5, "link": [0, 2], "action": "restore"},
        {"at": 5.9, "link": [0, 1], "action": "cut"},
    ]
    workload = {"flows": {"pairs": [[0, 2]], "at": 1, "until": 6.5, "every": 1}}
    path = simulate(tmp_path, {"strategy": "aodv"}, DETOUR, workload=workload, faults=faults)
    outcomes = analyse_run(path).tables.read("outcomes").to_pylist()
    assert [(row["reason"], row["near"], row["far"]) for row in outcomes if row["reason"]] == [("link_broke", 0, 1)]


def test_each_loss_at_a_hidden_terminal_names_the_collision_its_place_and_both_senders(tmp_path):
    outcomes = analyse_run(hidden_terminals(tmp_path)).tables.read("outcomes").to_pylist()
    assert Counter((row["source"], row["reason"], row["detail"], row["near"], row["far"]) for row in outcomes) == {
        (0, "radio", "the frame of host 0 collided at host 1 with a frame of host 2", 0, 1): 13,
        (2, "radio", "the frame of host 2 collided at host 1 with a frame of host 0", 2, 1): 13,
    }


def test_the_map_shows_the_hops(tmp_path):
    result = analysed(tmp_path, CHAIN, DETERMINISTIC)
    assert result.numbers["ratio"] == 1
    assert result.numbers["hops_mean"] == 2
    sent = trace_events(result)[0]["events"]["0.1.1"]["sent"]
    assert [(sender, received) for _, _, sender, _, received in sent] == [(0, [0, 1]), (1, [0, 2])]
