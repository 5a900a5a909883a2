"""ns-2's traffic files as workload.flows."""

import gzip
import tomllib

import pytest

from roamcast import topologies
from roamcast.emulation.workload import plan
from roamcast.topologies.scenario.errors import ScenarioError
from roamcast.topologies.scenario.hosts import Naming
from roamcast.topologies.scenario.inputs import ns2_traffic
from roamcast.topologies.scenario.summary import traffic_file_summary
from tests.support.inputs.scenario_files import cbr
from tests.support.inputs.scenarios import chain, codes

TCP = """set tcp_(0) [$ns_ create-connection  TCP $node_(0) TCPSink $node_(1) 0]
$tcp_(0) set window_ 32
$tcp_(0) set packetSize_ 512
set ftp_(0) [$tcp_(0) attach-source FTP]
$ns_ at 20.5 "$ftp_(0) start"
"""


@pytest.fixture
def load(tmp_path):
    def load(text, key="workload.flows"):
        (tmp_path / "cbr-3").write_text(text)
        return chain({key: str(tmp_path / "cbr-3")})

    return load


def times(scenario):
    return [event.time for _, _, event in plan.all_events(scenario)]


def test_each_connection_becomes_a_table_that_the_saved_scenario_holds_itself(load, tmp_path):
    scenario = load(cbr() + cbr(1, 2, 1, 30, ["packetSize_ 64", "interval_ 0.10000000000000001"]))
    assert [(row.pairs, row.at, row.every, row.payload, row.jitter) for row in scenario.workload.flows] == [
        (((0, 2),), 20.5, 0.25, 512, 0.25),
        (((2, 1),), 30, 0.1, 64, 0),
    ]
    assert codes(scenario) == []
    assert list(traffic_file_summary(scenario)) == ["cbr-3: 2 flows of 21.5 kbit/s in all, starting from 20.5 to 30 s"]
    (tmp_path / "cbr-3").unlink()
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario


@pytest.mark.parametrize(
    "settings, every",
    [
        (["packetSize_ 500", "rate_ 64.0kb"], 0.0625),
        (["packet_size_ 1000", "rate_ 0.1Mb"], 0.08),
        (["packetSize_ 100", "interval_ 50ms"], 0.05),
        (["interval_ 1", "packetSize_ 420"], 2),  # ns-2 keeps the rate of its default size, 210 bytes
        ([], 0.00375),
    ],
)
def test_the_interval_follows_from_rate_and_size_as_in_ns2(load, settings, every):
    assert load(cbr(settings=settings)).workload.flows[0].every == every


def test_the_older_cbr_agent_is_a_source_itself(load):
    text = "set c [$ns_ create-connection CBR $node_(1) CBR $node_(0) 0]\n$c set interval_ 2\n$c set packetSize_ 64\n"
    [table] = load(text + '$ns_ at 20 "$c start"').workload.flows
    assert (table.pairs, table.every, table.payload) == (((1, 0),), 2, 64)


def test_a_source_stops_and_restarts_until_its_packets_are_used_up(load):
    text = (
        cbr(at=20, settings=["interval_ 1", "maxpkts_ 5"]) + '$ns_ at 22.5 "$cbr_(0) stop"; $ns_ at 30 "$cbr_(0) start"'
    )
    assert times(load(text)) == [20, 21, 22, 30, 31]


def test_random_gaps_stay_within_half_an_interval(load):
    sent = times(load(cbr()))
    gaps = [later - earlier for earlier, later in zip(sent, sent[1:])]
    assert 0.125 <= min(gaps) < 0.2 < 0.3 < max(gaps) <= 0.375


def test_tcp_beside_cbr_is_skipped_with_a_warning(load):
    scenario = load(cbr() + TCP)
    assert len(scenario.workload.flows) == 1
    assert codes(scenario) == ["skipped-traffic"]


def test_flows_that_start_after_the_run_give_one_warning(load):
    assert codes(load(cbr() + cbr(1, 1, 2, at=100) + cbr(2, 2, 0, at=170))) == ["unmeasured-events"]


def test_nodes_are_those_of_the_trace_and_the_path_is_relative_to_a_base(tmp_path):
    (tmp_path / "base").mkdir()
    places = "".join(f"$node_({node}) set X_ {node}0\n$node_({node}) set Y_ 0\n" for node in (1, 2, 3))
    (tmp_path / "base/all.tcl.gz").write_bytes(
        gzip.compress((places + cbr(0, 1, 3) + TCP.replace("node_(0)", "node_(2)")).encode())
    )
    (tmp_path / "base/a.toml").write_text(
        'run.duration = 60\nmobility.trace = "all.tcl.gz"\nworkload.flows = "all.tcl.gz"'
    )
    (tmp_path / "b.toml").write_text('base = "base/a.toml"')
    assert topologies.load(tmp_path / "b.toml").workload.flows[0].pairs == ((0, 2),)


@pytest.mark.parametrize(
    "text, message",
    [
        (TCP, "only FTP sources, which have no constant rate, in cbr-3; give a file from `ns cbrgen.tcl -type cbr`"),
        ("", "no source that starts in cbr-3"),
        (cbr(destination=3), 'host "3" in line 7 of cbr-3; expected an id from 0 to 2'),
        (cbr(settings=["interval_ $gap"]), '"$gap" in line 9 of cbr-3'),
        (cbr(settings=["interval_ 0"]), "an interval of 0 s"),
        (cbr().replace("$ns_ connect", "#"), "does not connect two nodes in line 14"),
        (cbr() + '$ns_ at 30 "$cbr_(0) set rate_ 1Mb"', "changes over time in line 15"),
        ("for {set i 0} {$i < 3} {incr i} {\n", "in line 1 of cbr-3; expected the plain lines that cbrgen.tcl writes"),
    ],
)
def test_an_invalid_file_gives_one_error(load, text, message):
    with pytest.raises(ScenarioError) as caught:
        load(text)
    [problem] = caught.value.problems
    assert "workload.flows: found" in problem
    assert message in problem


def test_a_traffic_file_given_as_a_log_names_the_right_key(load):
    with pytest.raises(ScenarioError, match="an ns-2 traffic file; give it as workload.flows"):
        load(cbr(), "workload.log")


def test_switches_apply_in_order_of_time_and_a_connection_works_in_both_directions(tmp_path):
    text = cbr(at=30, settings=["packetSize_ 100", "rate_ 2kB", "random_ true"])
    text = text.replace("connect $udp_(0) $null_(0)", "connect $null_(0) $udp_(0)")
    text += "".join(f'$ns_ at {at} "$cbr_(0) {action}"\n' for at, action in ((9, "stop"), (4, "start"), (6, "start")))
    (tmp_path / "cbr").write_text(text)
    table = {"pairs": [[0, 2]], "every": 0.05, "payload": 100, "jitter": 0}
    assert ns2_traffic.read(tmp_path / "cbr", Naming(None, 3)).flows == [
        table | {"at": 4, "until": 9},
        table | {"at": 30},
    ]


@pytest.mark.parametrize(
    "text, message",
    [
        (cbr(destination=0), "does not connect two nodes"),
        (cbr(settings=["packetSize_ 0"]), "packets of 0 bytes in line 9"),
        (cbr() + "Application/Traffic/CBR set rate_ 1Mb", "a default for all sources in line 15"),
        (cbr() + '$ns_ at 30 "$other start"', "an agent or a source that an earlier line creates"),
    ],
)
def test_a_source_that_cannot_be_replayed_is_refused(load, text, message):
    with pytest.raises(ScenarioError, match=message):
        load(text)
