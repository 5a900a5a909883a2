"""Each kind of table in each container, with names as users write them."""

import pytest

from roamcast import mobility, topologies
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.mobility.io.contacts.common import named_contacts
from tests.support.inputs.tables import WRITERS, write_table

ANN, BEN = "0a:1b:2c", "Jürgen Lee"


def load(folder, keys):
    (folder / "x.toml").write_text("")
    return topologies.load(folder / "x.toml", keys)


def content(scenario):
    log = [row[:3] for row in scenario.logged_publications()]
    links = [row[:4] for row in scenario.link_table().rows.tolist()]
    return scenario.names, scenario.movement().positions(30).tolist(), scenario.downtime(), log, links


@pytest.mark.expensive_after(4)
@pytest.mark.extended_after(1)
@pytest.mark.parametrize("name", WRITERS)
def test_all_kinds_are_read_from_each_container_and_again_from_the_run(tmp_path, name):
    tables = {
        "mobility.trace": ("node,time,x,y", (ANN, 0, 0, 0), (BEN, 0, 5, 0), (ANN, 30, 9, 0), (BEN, 30, 5, 2)),
        "churn.trace": ("node,down,up", (BEN, 5, 7), (BEN, 9, 12)),
        "workload.log": ("time,host,value", (6, ANN, 1.5), (8, BEN, 2.5)),
        "radio.links": ("time,src,dst,pdr", (0, ANN, BEN, 0.5), (3, BEN, ANN, 0.25)),
    }
    scenario = load(tmp_path, {key: str(write_table(tmp_path / key, name, *table)) for key, table in tables.items()})
    assert content(scenario) == (
        [ANN, BEN],
        [[9, 0], [5, 2]],
        {1: [(5, 7), (9, 12)]},
        [(6, 0, {"value": 1.5}), (8, 1, {"value": 2.5})],
        [(0, 0, 1, 0.5), (3, 1, 0, 0.25)],
    )
    assert content(topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml")) == content(scenario)
    assert mobility.format_of(tmp_path / "radio.links" / name) == "links"
    contacts = mobility.read(write_table(tmp_path, name, "a,b,start,end", (ANN, BEN, 0, 5), (ANN, BEN, 7, 9)))
    assert named_contacts(contacts) == [(ANN, BEN, 0, 5), (ANN, BEN, 7, 9)]


def test_one_unusual_name_leaves_the_churn_with_its_host(tmp_path):
    chain = [(name, time, 200 * k, time / 6) for time in (0, 60) for k, name in enumerate([*"123", "base station"])]
    keys = {
        "mobility.trace": str(write_table(tmp_path / "walk", "x.csv", "node,time,x,y", *chain)),
        "churn.trace": str(write_table(tmp_path / "churn", "x.csv", "node,down,up", (1, 20, 40))),
        "radio.range": 250,
        "workload.publish": [{"hosts": ["base station"], "every": 2, "event": {"kind": "temp"}}],
        "workload.subscribe": [{"hosts": ["2"], "filter": 'kind = "temp"'}],
    }
    scenario = load(tmp_path, keys)
    assert (scenario.names, scenario.downtime()) == (["1", "2", "3", "base station"], {0: [(20, 40)]})
    numbers = measure_scenario(scenario)["numbers"]
    assert numbers["delivered"] == numbers["expected"] > 0
