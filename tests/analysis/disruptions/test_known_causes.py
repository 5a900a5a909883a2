"""Scripted scenarios, each with one known cause. Host 0 reaches host 2 over the relay 1, or over the relay 3."""

import json
import math
import shutil

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.text import Summary
from roamcast.emulation import runner
from tests.analysis.disruptions.oracle import rows

NODES = {"tree": {"strategy": "subscription"}, "aodv": {"strategy": "aodv"}, "olsr": {"strategy": "olsr"}}
BREAK = 27.03  # s
BOUNDS_BY_BREAK = "broke protocol_seconds_min protocol_seconds_max"


def simulated(folder, node, faults, every=0.1, **tables):
    return analyse_run(recorded(folder, node, faults, every, **tables))


def recorded(folder, node, faults, every, **tables):
    scenario = {
        "run": {"duration": 48, "warm_up": 25, "deadline": 3, "capture": False},
        "mobility": {"model": "static", "positions": [[0, 0], [90, 40], [180, 0], [90, -40]]},
        "radio": {"range": 100},
        "node": dict(node),
        "workload": {"flows": [{"pairs": [[0, 2]], "at": 20, "every": every}]},
        "faults": faults,
    }
    for name, values in tables.items():
        scenario[name] = scenario.get(name, {}) | values
    return runner.run(topologies.build(scenario), folder / "run")


def links(at, action, *ends):
    return [{"at": at, "action": action, "link": list(link)} for link in ends]


def host(at, action, number):
    return [{"at": at, "action": action, "host": number}]


def one_burst(at, until, every):
    return {"workload": {"flows": [{"pairs": [[0, 2]], "at": at, "until": until, "every": every, "payload": 1000}]}}


NO_BACKFILL = {"backfill_window": 0, "overhearing": False}
ONLY_THE_RELAY = links(0, "cut", (2, 3))
DETOUR = links(0, "cut", (2, 3)) + links(15, "restore", (2, 3)) + links(BREAK, "cut", (1, 2))
# By cause: the faults, the changes to the scenario, and those to each protocol's settings.
SCRIPTS = {
    "out_of_range": (links(BREAK, "cut", (1, 2), (2, 3)), {}, {}),
    "subscriber_down": (host(BREAK, "crash", 2) + host(44.9, "start", 2), {}, {}),
    "detection": (
        DETOUR,
        {"run": {"deadline": 10}},
        {"tree": NO_BACKFILL | {"stall_detection": False, "channel_give_up": 12, "hello_interval": 4}}
        | {"olsr": {"olsr_link_reports": False}},
    ),
    "search": (  # The detour is new, so the hosts have yet to hear of each other.
        ONLY_THE_RELAY + links(BREAK, "restore", (2, 3)) + links(BREAK, "cut", (1, 2)),
        {"run": {"deadline": 12}},
        {"tree": {"greetings": False, "hello_interval": 3}},
    ),
    "return": (
        ONLY_THE_RELAY + host(15, "crash", 2) + host(BREAK, "start", 2),
        one_burst(BREAK, 40, 0.02),
        {"tree": {"greetings": False}},
    ),
    "routes": (ONLY_THE_RELAY, {"groups": {"relay": {"hosts": [1], "node": {"selfish": True}}}}, {}),
    "radio": (
        ONLY_THE_RELAY,
        {"radio": {"retries": 0, "links": [{"from": 1, "to": 2, "loss": 0.01}]}},
        {"tree": NO_BACKFILL | {"retransmission": False}, "olsr": {"olsr_link_reports": False}},
    ),
    "congestion": (ONLY_THE_RELAY, one_burst(BREAK, BREAK + 2, 0.001), {}),
    "carrying": (
        ONLY_THE_RELAY + links(20, "cut", (1, 2)) + links(BREAK + 0.1, "restore", (1, 2)),
        one_burst(BREAK, BREAK + 0.09, 0.02),
        {"tree": NO_BACKFILL},
    ),
}
# Without a tree, no record tells when a search began.
UNREVEALED = {("search", "aodv"), ("search", "olsr")}
CASES = [(cause, protocol) for cause in SCRIPTS for protocol in NODES]
CASES.remove(("carrying", "aodv"))  # It keeps its events while it looks for a route.


@pytest.mark.extended
@pytest.mark.expensive_after(2)
@pytest.mark.parametrize(("cause", "protocol"), CASES)
def test_the_known_cause_gets_the_wait(tmp_path, cause, protocol):
    faults, tables, settings = SCRIPTS[cause]
    result = simulated(tmp_path, NODES[protocol] | settings.get(protocol, {}), faults, **tables)
    if (cause, protocol) in UNREVEALED:
        assert math.isnan(result.numbers[f"budget_lost_{cause}"])
        assert math.isnan(result.numbers[f"budget_delay_{cause}"])
        return
    seconds = result.waits.groupby("cause")["seconds"].sum()
    assert seconds.get(cause, 0) >= 0.95 * seconds.sum() > 0, seconds.round(2).to_dict()


SLOW = {"tree": NO_BACKFILL | {"stall_detection": False}, "olsr": {"olsr_link_reports": False}}
DENSE = 0.005  # s between events


@pytest.fixture(scope="module", params=NODES)
def dense_run(request, tmp_path_factory):
    """Return a run with one break, and the silence of its flow. A protocol reacts to its traffic, so the same break
    can be had at other intervals only by leaving events out of the records.
    """
    node = NODES[request.param] | SLOW.get(request.param, {})
    run = {"duration": 42, "warm_up": 22}
    mobility = {"positions": [[0, 0], [90, 40], [180, 0], [135, -80], [45, -80]]}  # Its detour has two relays.
    path = recorded(tmp_path_factory.mktemp("dense"), node, DETOUR, DENSE, run=run, mobility=mobility)
    delivered = analyse_run(path).tables.read("outcomes").to_pandas()["delivered"]
    return path, delivered[delivered > BREAK + DENSE].min() - BREAK


def thinned(path, folder, every, through):
    """Copy the run with one event in `every` seconds, one of which is published at `through` (s)."""
    shutil.copytree(path, folder, ignore=shutil.ignore_patterns("tables"))
    step = round(every / DENSE)
    kept = (round((through - 20) / DENSE) + 1) % step
    for file in (folder / "nodes").glob("*.jsonl"):
        records = [(line, json.loads(line).get("event")) for line in file.read_text().splitlines(keepends=True)]
        file.write_text(
            "".join(line for line, event in records if not event or int(event.split(".")[2]) % step == kept)
        )
    return analyse_run(folder)


@pytest.mark.expensive_after(17)
@pytest.mark.parametrize("every", [0.05, 0.5, 2.5])
@pytest.mark.parametrize("share", [0.1, 0.8])
@pytest.mark.extended
def test_the_true_length_of_a_break_lies_between_its_bounds(tmp_path, dense_run, every, share):
    path, length = dense_run
    result = thinned(path, tmp_path / "thin", every, through=BREAK + share * length)
    [(least, most)] = [row[1:] for row in rows(result, "disruptions", BOUNDS_BY_BREAK) if row[0] == BREAK]
    assert least - DENSE <= length <= most + DENSE
    [(least, most, lost)] = rows(result, "interruptions", "seconds_min seconds_max lost_pairs")
    assert least - DENSE <= length
    assert length <= most + DENSE if lost else least == most  # A delay is exact, and begins with its event.
    assert most - least <= 2 * every + DENSE


@pytest.mark.extended
def test_a_lone_loss_gives_only_an_upper_bound(tmp_path):
    result = simulated(tmp_path, NODES["aodv"], DETOUR, every=2.5)
    assert result.numbers["interruption_median_min"] == 0
    assert "interruption, median   at most 2." in Summary.of_run(result).table(brief=True)


@pytest.mark.extended
def test_a_host_that_starts_out_of_range_is_in_a_partition(tmp_path):
    result = simulated(tmp_path, NODES["tree"], links(0, "cut", (1, 2), (2, 3)) + links(35, "restore", (1, 2)))
    startup, partition = rows(result, "disruptions", "kind cause cut_off seconds no_path_seconds lost_pairs")
    assert (startup[:3], startup[5]) == (("startup", "start", [0, 1, 3]), 0)
    assert startup[3] < 3
    assert (partition[:3], partition[4]) == (("partition", "start", [2]), 35)
    lost = result.numbers["budget_lost_out_of_range"]
    assert f"Out of range: host 2 for the first 35.0 s ({lost:.0f} lost)." in Summary.of_run(result).answers[1].text


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize(("asked", "pairs"), [(0, 20), (25, 15), (36, 4)])
def test_a_subscriber_that_begins_down_counts_from_when_the_workload_asks(tmp_path, asked, pairs):
    workload = {
        "flows": [],
        "publish": [{"hosts": [0], "at": 0.5, "every": 1, "spread": 0, "event": {"kind": "a"}}],
        "subscribe": [{"hosts": [2], "at": asked, "filter": "kind = 'a'"}],
    }
    result = simulated(tmp_path, NODES["tree"], host(0, "stop", 2) + host(33, "start", 2), workload=workload)
    assert result.numbers["expected_all"] == pairs
    assert result.numbers["budget_lost_subscriber_down"] == max(pairs - 12, 0)


@pytest.mark.extended
def test_uptime_says_why_a_host_went_down(tmp_path):
    faults = host(BREAK, "crash", 1) + host(30, "start", 1) + host(31, "stop", 1)
    result = simulated(tmp_path, NODES["aodv"], faults, hosts={"3": {"battery": 5}})
    causes = [(0, None), (1, "crash"), (1, "stop"), (2, None), (3, "battery")]
    assert rows(result, "uptime", "node cause") == causes


@pytest.mark.extended
def test_an_event_that_expired_out_of_range_is_not_charged_to_the_protocol(tmp_path):
    event = {"hosts": [0], "at": 26, "until": 30, "every": 0.25, "lifetime": 0.5, "event": {"kind": "a"}}
    workload = {"flows": [], "publish": [event], "subscribe": [{"hosts": [2], "filter": "kind = 'a'"}]}
    faults = ONLY_THE_RELAY + links(BREAK, "cut", (1, 2)) + links(28.5, "restore", (1, 2))
    waits = simulated(tmp_path, NODES["tree"], faults, workload=workload).waits
    assert set(waits.loc[waits["reason"] == "partitioned", "cause"]) == {"out_of_range"}
