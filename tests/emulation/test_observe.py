"""Simulations without a run directory, and the brokers involved in tree changes."""

import json

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from roamcast.emulation.worlds.sim.involvement import Involvement

GIVEN = {
    "run": {"duration": 15, "seed": 2},
    "hosts": {"count": 9},
    "workload": {"publish_interval": 1},
    "mobility": {"area": [300, 300], "speed": [5, 15], "pause": [0, 1]},
}


def scenario(**node):
    return topologies.build({key: dict(value) for key, value in GIVEN.items()} | {"node": node})


@pytest.mark.extended
@pytest.mark.parametrize("watched", [False, True])
def test_observed_records_equal_those_of_a_run_directory(tmp_path, watched):
    """Tracking the involved brokers must not change the records either."""
    path = runner.run(scenario(reconcile="path"), tmp_path / "run")
    heard: dict[int, list] = {}
    observe(
        scenario(reconcile="path"),
        lambda t, node, kind, fields: heard.setdefault(node, []).append({"t": t, "node": node, "kind": kind, **fields}),
        Involvement() if watched else None,
    )
    files = {-1: path / "world.jsonl"} | {host: path / "nodes" / f"{host}.jsonl" for host in range(9)}
    for node, file in files.items():
        written = map(json.loads, file.read_text().splitlines())
        assert json.loads(json.dumps(heard[node])) == [row for row in written if row["kind"] != "radio_transmissions"]


def line(hosts: int, gap: float = 100.0):
    return [[gap * host, 0.0] for host in range(hosts)]


@pytest.mark.extended
def test_brokers_involved_in_a_permanent_link_loss():
    """Cut a line of six hosts with distinct subscriptions in the middle. With strawman, all of them unsubscribe."""
    tables = {
        "run": {"duration": 30, "warm_up": 10},
        "mobility": {"model": "static", "positions": line(6)},
        "workload": {"subscribe": [{"hosts": [host], "filter": f"x = {host}"} for host in range(6)]},
        "faults": [{"at": 15, "link": [2, 3], "action": "cut"}],
    }
    found = {}
    for reconcile in ("strawman", "timed"):
        involvement = Involvement()
        observe(
            topologies.build(json.loads(json.dumps(tables)) | {"node": {"reconcile": reconcile}}),
            lambda *_: None,
            involvement,
        )
        (cause,) = [cause for cause in involvement.changes if cause[0] == "lost" and involvement.began[cause] >= 10]
        assert cause[1][:2] == (2, 3)
        found[reconcile] = involvement.changes[cause]
        assert involvement.lost(10.0) == [len(involvement.changes[cause])]
        assert involvement.lost(20.0) == []
    assert found == {"strawman": set(range(6)), "timed": set(range(6))}  # timed: T_u later, and still for that link


def test_a_repair_is_one_change_with_its_new_link():
    """In a ring, the tree replaces the cut link. The new link does not count as a separate change."""
    ring = [[0, 0], [100, 0], [100, 100], [0, 100]]
    tables = {
        "run": {"duration": 30},
        "mobility": {"model": "static", "positions": ring},
        "radio": {"range": 120},
        "workload": {"subscribe": [{"hosts": [host], "filter": f"x = {host}"} for host in range(4)]},
    }
    quiet = Involvement()
    observe(topologies.build(json.loads(json.dumps(tables))), lambda *_: None, quiet)
    used = next(cause[1] for cause in quiet.changes if cause[0] == "gained")
    involvement = Involvement()
    tables["faults"] = [{"at": 15, "link": list(used[:2]), "action": "cut"}]
    observe(topologies.build(json.loads(json.dumps(tables))), lambda *_: None, involvement)
    later = [cause for cause in involvement.changes if involvement.began[cause] > 15]
    assert later == [("lost", used)]
    assert involvement.changes["lost", used] >= set(used[:2])
