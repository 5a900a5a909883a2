"""The routing protocols from a scenario to its tables, as copies, and on real sockets."""

import re
from collections import Counter

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.node.schema.config import builtin_keys
from tests.support import runs
from tests.support.command import ENVIRONMENT, here, roamcast
from tests.support.netns import LIMITS, needs_netns
from tests.support.record_values import unknown_values

pytestmark = pytest.mark.extended

RIVALS = [name for name, one in builtin_keys()["strategy"].choices.items() if one.part.startswith("extensions.rivals")]
CHAIN = f"""
mobility.positions = [[0, 0], [100, 0], [200, 0], [300, 0]]
workload.flows = {{ pairs = [[0, 3]], at = 3, until = 5, every = 0.5 }}
[run]
duration = 7
deadline = 2
capture = true
{LIMITS}"""
# OLSR needs about ten seconds for its routes.
CONVERGED_CHAIN = CHAIN.replace("at = 3, until = 5", "at = 15, until = 17").replace("duration = 7", "duration = 19")
# Four events cross three hops. AODV's rings have 1 and 3 hops, and ODMRP's destination also repeats the query.
PACKETS = {
    "aodv": {
        "STRATEGY_CONTROL:RouteRequest": 1 + 3,
        "STRATEGY_CONTROL:RouteReply": 3,
        "STRATEGY_EVENT": 4 * 3,
    },
    "odmrp": {"STRATEGY_CONTROL:JoinReply": 3, "STRATEGY_EVENT": 4 * 3 + 1},
}
CAPTURED = {
    "aodv": ["STRATEGY_CONTROL:RouteRequest(ttl=3, hop_count=0, request_id=2, destination=3,", "STRATEGY_EVENT(0.1.1)"],
    "odmrp": ["STRATEGY_CONTROL:JoinReply(next_hops=[[[0, 1, 1], 0]])", "STRATEGY_EVENT(0.1.1 [True])"],
}


def sent(run):
    counts = Counter()
    for record in runs.of_kind(run, "traffic"):
        assert not list(unknown_values(record))
        counts.update({row["type"]: row["messages"] for row in record["sent"]})
    return counts


@pytest.mark.parametrize("strategy", PACKETS)
def test_tables_and_captures_show_the_packets_of_a_chain_by_name(tmp_path, strategy):
    run = runs.run(runs.scenario_file(tmp_path, CHAIN), tmp_path / "run", node__strategy=strategy)
    table = analyse_run(run).sent
    assert dict(zip(table["type"], table["messages"])) == PACKETS[strategy]
    assert "other" not in set(table["family"])
    lines = here("capture", "dissect", run / "captures/1.pcap", cwd=tmp_path).stdout
    assert [text for text in CAPTURED[strategy] if text not in lines] == []


@pytest.mark.parametrize("strategy", PACKETS)
def test_a_copy_runs_as_a_plug_in(tmp_path, monkeypatch, strategy):
    advice = here("example", strategy, cwd=tmp_path).stdout
    variable, file, command = re.search(r"After editing: (\w+)=(\S+) roamcast (.*)", advice).groups()
    monkeypatch.setitem(ENVIRONMENT, variable, file)
    command = command.replace("SCENARIO", runs.scenario_file(tmp_path, CHAIN).name)
    done = roamcast(*command.split(), "--no-analysis", "--out", "run", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert sent(tmp_path / "run") == PACKETS[strategy]


def test_a_copy_of_olsr_sends_the_same_as_the_original(tmp_path, monkeypatch):
    here("example", "olsr", cwd=tmp_path)
    monkeypatch.setitem(ENVIRONMENT, "ROAMCAST_ROUTING_PLUGINS", "olsr.py")
    scenario = runs.scenario_file(tmp_path, CONVERGED_CHAIN)
    done = roamcast("run", scenario, "--set", "node.strategy=my_olsr", "--no-analysis", "--out", "copy", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    original = sent(runs.run(scenario, tmp_path / "run", node__strategy="olsr"))
    assert sent(tmp_path / "copy") == original
    assert (set(original), original["STRATEGY_EVENT"]) == ({"STRATEGY_CONTROL:Packet", "STRATEGY_EVENT"}, 4 * 3)


@pytest.mark.expensive
@pytest.mark.parametrize("name", ["park-30", "park-churn", "roaming-clients"])
@pytest.mark.parametrize("strategy", RIVALS)
def test_each_rival_serves_the_shipped_workloads_safely(strategy, name):
    numbers = measure_scenario(topologies.load(name, {"node.strategy": strategy}))["numbers"]
    print(f"{name}, {strategy}: {numbers['ratio']:.1%} of {numbers['expected']}")
    assert [numbers[violation] for violation in ("twice", "unpublished", "unsubscribed")] == [0, 0, 0]
    assert numbers["ratio_to_bound"] > 0.5


def test_a_host_that_has_sent_nothing_causes_no_warning(tmp_path):
    positions = [[0, 0], [100, 0], [200, 0], [300, 0], [2000, 0]]
    run = runs.run(
        runs.scenario_file(tmp_path, CHAIN), tmp_path / "run", node__strategy="aodv", mobility__positions=positions
    )
    assert "traffic" not in " ".join(map(str, analyse_run(run).diagnostics))


def test_a_loss_before_a_one_way_link_is_explained_by_that_link(tmp_path):
    links = [{"from": 1, "to": 0, "loss": 1}]
    run = runs.run(
        runs.scenario_file(tmp_path, CHAIN), tmp_path / "run", node__strategy="aodv", radio__links=links, run__grace=0
    )
    analyse_run(run)
    explanation = here("explain", run, "0.1.1", cwd=tmp_path).stdout
    assert "lost between 0 and 1 (not_forwarded): the next host was in range, but the link is one-way" in explanation
    assert "records" not in explanation


@pytest.mark.expensive
@needs_netns
@pytest.mark.real_time
@pytest.mark.parametrize("secret", ["", "emulated"])
@pytest.mark.parametrize("strategy", PACKETS)
def test_real_nodes_deliver_and_send_beacons_only_with_a_key(tmp_path, strategy, secret):
    scenario = runs.scenario_file(tmp_path, CHAIN)
    run = runs.run(scenario, tmp_path / "run", run__world="netns", node__strategy=strategy, node__secret=secret)
    assert [(record["node"], record["hops"]) for record in runs.of_kind(run, "delivered")] == [(3, 3)] * 4
    assert ("HELLO" in sent(run)) == bool(secret)
    assert ("RELAY_ACK" in sent(run)) == (strategy == "aodv")  # a socket reports no failed unicast


@pytest.mark.expensive
@needs_netns
@pytest.mark.real_time
def test_real_nodes_deliver_with_olsr(tmp_path):
    scenario = runs.scenario_file(tmp_path, CONVERGED_CHAIN)
    run = runs.run(scenario, tmp_path / "run", run__world="netns", node__strategy="olsr")
    assert [(record["node"], record["hops"]) for record in runs.of_kind(run, "delivered")] == [(3, 3)] * 4
