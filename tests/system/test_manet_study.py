"""The inputs and the numbers of a standard MANET study, from the scenario to the printed result."""

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.analysis.report import html
from roamcast.analysis.report.text import Summary
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from roamcast.experiments.studies.backends import measure_scenario
from tests.analysis.support.captures import decode_bytes
from tests.support import runs
from tests.support.command import ROOT, here
from tests.support.inputs.scenarios import SCENARIOS, codes

PARK = ROOT / "topologies" / "park-12.toml"


def measure(path, overrides=()):
    return measure_scenario(topologies.load(SCENARIOS / path, dict(overrides)))


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("duration", [150, 600])
def test_cars_that_have_left_the_trace_are_no_subscribers(duration):
    assert measure("road.toml", {"run.duration": duration})["numbers"]["ratio_all"] > 0.95


@pytest.mark.expensive
def test_measured_churn_runs_and_its_run_directory_repeats_it(tmp_path):
    directory = runs.run(SCENARIOS / "sessions.toml", tmp_path / "run")
    assert topologies.load(directory / "scenario.toml").churn.trace == str(directory / "sessions.csv")
    uptime = 3 * 170 - 30 - 50
    for numbers in (analyse_run(directory).numbers, measure(directory / "scenario.toml")["numbers"]):
        assert numbers["availability"] == pytest.approx(uptime / (3 * 170))
        assert numbers["host_churn"] == pytest.approx(2 * 60 / uptime)


def test_churn_from_rows_of_time_host_and_state():
    numbers = measure("state-changes.toml", {"workload.publish_interval": 0, "node.strategy": "flood"})["numbers"]
    assert numbers["availability"] == pytest.approx(0.843, abs=0.0005)
    assert numbers["host_churn"] == pytest.approx(0.28, abs=0.005)


@pytest.mark.expensive
def test_the_messages_of_the_one_are_delivered(tmp_path):
    directory = runs.run(SCENARIOS / "mail.toml", tmp_path / "run")
    numbers = analyse_run(directory).numbers
    assert numbers["expected"] == numbers["delivered"] == 3
    assert codes(topologies.load(directory / "scenario.toml")) == ["oversized-event"]


def test_goodput_leaves_out_the_grace_of_the_first_subscriptions():
    assert measure("constant-bit-rate.toml", {"run.warm_up": 0, "run.grace": 15})["numbers"][
        "goodput"
    ] == pytest.approx(4 * 512 * 8, rel=0.02)


def test_a_constant_bit_rate_flow_has_the_usual_metrics():
    numbers = measure("constant-bit-rate.toml")["numbers"]
    assert numbers["goodput"] == 4 * 512 * 8
    assert numbers["latency_mean"] == pytest.approx(0.0006, rel=0.1)
    assert numbers["jitter"] < 0.0001
    assert numbers["path_stretch"] == 1
    assert numbers["energy"] - numbers["energy_above_idle"] == pytest.approx(4 * 20 * 0.82)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("strategy, copies", [("subscription", 2), ("mpl", 2), ("flood", 3)])
def test_the_routing_load_counts_all_packets_but_the_copies_of_events(strategy, copies):
    overrides = {"node.strategy": strategy, "run.duration": 22, "run.warm_up": 9, "run.deadline": 1}
    flow = {"hosts": [0], "at": 10.1, "every": 0.25, "event": {"flow": 1}}
    scenario = topologies.load(SCENARIOS / "constant-bit-rate.toml", overrides | {"workload.publish": [flow]})
    collector = MetricsCollector(scenario)
    frames = []

    def record(t, node, kind, fields):
        collector.record(t, node, kind, fields)
        if kind == "radio_traffic" and 9 < t <= 21:
            frames.append(fields["broadcasts"] + fields["unicasts"])

    observe(scenario, record)
    numbers = collector.metrics()
    assert numbers["deliveries"] == 44
    assert numbers["routing_load"] == pytest.approx(sum(frames) / 44 - copies)
    assert (numbers["routing_load"] == 0) == (strategy == "flood")


@pytest.mark.expensive
def test_with_the_default_payload_the_tree_sends_fewer_bytes_than_flooding():
    tree, flooding = (measure(PARK, {"node.strategy": name})["numbers"] for name in ("subscription", "flood"))
    assert tree["bytes_per_delivery"] < flooding["bytes_per_delivery"]


def test_the_header_shows_the_protocol_and_the_payload(tmp_path):
    shown = here("run", SCENARIOS / "constant-bit-rate.toml", "--measure", "--set", "node.strategy=flood", cwd=tmp_path)
    assert "Setup        strategy flood; 512 B payload\n" in shown.stdout


@pytest.mark.parametrize(
    "table, message",
    [('churn.trace = "up.csv"', "overlaps another"), ("workload.flows.pairs = [[0, 99]]", "found host 99")],
)
def test_invalid_input_gives_one_error_and_no_run_directory(tmp_path, table, message):
    (tmp_path / "up.csv").write_text("host,start,end\n0,0,20\n0,10,30\n")
    (tmp_path / "bad.toml").write_text(f'base = "{PARK}"\n{table}\n')
    shown = here("run", "bad.toml", "--no-analysis", cwd=tmp_path)
    [error] = shown.stderr.splitlines()
    assert message in error
    assert shown.returncode == 2
    assert {path.name for path in tmp_path.iterdir()} == {"up.csv", "bad.toml"}


@pytest.fixture(scope="module")
def churn_run(tmp_path_factory):
    overrides = {
        "run": {"duration": 60, "warm_up": 20, "deadline": 1},
        "churn": {"uptime": 30, "downtime": 5, "crash_share": 0.8},
        "node.strategy": "subscription",
    }
    return analyse_run(runner.run(topologies.load(PARK, overrides), tmp_path_factory.mktemp("churn") / "run"))


@pytest.mark.expensive
def test_bytes_and_airtime_under_crashes_equal_those_of_the_captures(churn_run, tmp_path):
    sent = [
        frame
        for capture in (churn_run.run.path / "captures").glob("*.pcap")
        for frame in decode_bytes(tmp_path, capture.read_bytes()).to_pylist()
        if frame["sender"] == int(capture.stem) and 20 <= frame["time"] / 1e9 - churn_run.run.epoch < 59
    ]
    numbers = churn_run.numbers
    queued_at_crashes = numbers["bytes"] - sum(frame["bytes"] for frame in sent)
    assert 0 <= queued_at_crashes < 0.005 * numbers["bytes"]
    captured_share = sum(frame["estimated_airtime"] for frame in sent) / 39
    assert numbers["first_attempt_airtime_share"] == pytest.approx(captured_share)
    assert numbers["airtime_share"] > 1.02 * captured_share


@pytest.mark.expensive
def test_a_churn_run_leads_with_the_protocol_the_churn_and_both_ratios(churn_run):
    summary = Summary.of_run(churn_run)
    assert summary.setup == ["strategy subscription (the tree alone)", "512 B payload", "churn 30 s up, 5 s down"]
    labels = [label for _, label, _, _ in summary.brief_rows()]
    assert labels[:4] == ["host churn", "link churn", "wait after a return", "ratio after a return"]
    assert labels[4:7] == ["latency, all pairs, 95th perc.", "packet delivery ratio", "ratio, all subscribers"]
    assert {"mean end-to-end delay", "95th percentile", "bytes per delivery"} < set(labels)
    top = html.render(churn_run).partition("<h1>")[2].partition("</section>")[0]
    for text in (*summary.setup, "Host churn", f"{100 * summary['ratio']:.1f}", f"{100 * summary['ratio_all']:.1f}"):
        assert text in top
