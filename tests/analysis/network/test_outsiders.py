"""A host without records must not be mistaken for an idle broker."""

import math

import pandas as pd
import pytest

from roamcast.analysis.io.run import read
from roamcast.analysis.network.outsiders import Outsiders, outsiders
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.map import playback_data
from roamcast.analysis.report.text import Summary
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log


def chain(hosts: int, linked: bool = True) -> Log:
    """Hosts in a row. 0 publishes an event for 2, which arrives if 0, 1 and 2 are linked."""
    log = Log(hosts, 30.0, world="netns")
    log.up(*range(hosts))
    for host in range(1, hosts):
        log.contact(host - 1, host, 0.0)
    log.subscribe(2, 0.0, "app", [("x", "=", [1])], "f")
    log.publish(0, 5.0, "0.1.1", {"x": 1})
    if linked:
        first, second = log.link(0, 1, 0.0), log.link(1, 2, 0.0)
        log.add(0, 5.0, "forwarded", event="0.1.1", to=[first], **{"from": None})
        log.add(1, 5.1, "forwarded", event="0.1.1", to=[second], **{"from": first})
        log.deliver(2, 5.2, "0.1.1", 2, 5.0)
    return log


def without(host: int, log: Log, folder, **settings):
    log.scenario["hosts"][str(host)] = settings
    (log.write(folder) / "nodes" / f"{host}.jsonl").unlink()
    return folder


@pytest.mark.extended
def test_a_host_without_a_node_is_in_no_tree(tmp_path):
    summary = Summary.of_run(analyse_run(without(3, chain(4), tmp_path / "run", node=False)))
    assert (summary["tree_share"], summary["ratio"]) == (1, 1)
    assert any("hosts that run no node (h3)" in note for note in summary.notes)


@pytest.mark.extended
def test_a_host_without_a_node_carries_no_event(tmp_path):
    summary = Summary.of_run(analyse_run(without(1, chain(3, linked=False), tmp_path / "run", node=False)))
    assert (summary["expected"], summary["bound"]) == (1, 0)


@pytest.mark.extended
def test_a_relay_without_records_misroutes_nothing_and_hides_the_tree(tmp_path):
    summary = Summary.of_run(analyse_run(without(1, chain(3), tmp_path / "run", interface="eth1")))
    assert summary["misrouted_share"] == 0
    assert math.isnan(summary["tree_share"])
    assert any("brokers without records (h1)" in note for note in summary.notes)


@pytest.mark.extended
def test_the_map_marks_a_device_without_records_as_unknown(tmp_path):
    result = analyse_run(without(1, chain(3), tmp_path / "run", interface="eth1"))
    assert playback_data(result).data["unknownSince"] == {"1": 0}


@pytest.mark.parametrize(
    ("settings", "linked", "attached", "kind"),
    [
        ({"node": False}, [], [], "bystanders"),
        ({"node": False}, [1], [], "brokers"),  # its command starts a node
        ({"node": False}, [], [1], "roaming_clients"),
        ({"node": False, "interface": "eth1"}, [], [], "brokers"),
        ({}, [], [], "brokers"),  # its file is lost
    ],
)
def test_classification(tmp_path, settings, linked, attached, kind):
    classes = outsiders(read(without(1, chain(3), tmp_path / "run", **settings)), [0, 2], linked, attached)
    assert {name: hosts for name, hosts in classes._asdict().items() if hosts} == {kind: {1}}


def test_a_radio_link_carries_events_unless_either_end_is_a_bystander():
    classes = Outsiders(bystanders=frozenset({1, 2}), brokers=frozenset({3}), roaming_clients=frozenset({4}))
    links = pd.DataFrame([(0, 1), (1, 0), (1, 2), (0, 3), (4, 0), (0, 5)], columns=["tail", "head"])
    links["up"] = 1  # equals a bystander's number
    usable = classes.without_bystanders(links)
    assert list(zip(usable["tail"], usable["head"], strict=True)) == [(0, 3), (4, 0), (0, 5)]


@pytest.mark.extended
@pytest.mark.parametrize("empty", [False, True])
def test_the_broker_of_a_client_without_records_may_have_wanted_an_event(tmp_path, empty):
    log = chain(4)
    log.lines[2] = [line for line in log.lines[2] if line[1]["kind"] != "delivered"]
    log.add(2, 1.0, "session_opened", device=3, epoch=1, attach_sequence=1, resumed=False, previous_brokers=[])
    run = without(3, log, tmp_path / "run", node=False)
    if empty:
        (run / "nodes" / "3.jsonl").touch()
    summary = Summary.of_run(analyse_run(run))
    assert summary["misrouted_share"] == 0
    assert summary["tree_share"] == 1
    assert any("towards nodes without records (h3)" in note for note in summary.notes)


@pytest.mark.parametrize(("world", "expected"), [("netns", ({1}, {2}, {3})), ("field", (set(), {1, 2}, {3}))])
def test_a_hosts_own_setting_precedes_that_of_all_and_a_listed_client_is_no_broker(world, expected):
    scenario = {"hosts": {"node": False, "2": {"node": True}}, "workload": {"roam": [3, 4]}}
    run = run_of(Log(5, 30.0, world=world), scenario=scenario, missing_hosts=(1, 2, 3))
    assert outsiders(run, recorded=[0, 4], linked=[0], attached=[4]) == expected
