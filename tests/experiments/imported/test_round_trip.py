"""The rule: one of our own runs, exported as tables and imported again, has the same results."""

import random

import pytest

from roamcast import api
from roamcast.analysis.pipeline.driver import analyse_run
from tests.support.imports import export, imported, measured

SAME = """expected delivered delivered_late ratio bound ratio_to_bound expected_all ratio_all ratio_all_to_bound goodput
    latency_mean latency_median latency_p95 latency_p99 latency_all_median jitter avoidable_losses lost_partitioned
    interruptions interruption_median interruption_worst interruption_worst_min interruption_worst_max interruption_time
    availability host_churn link_churn returns return_ratio node_down twice unsubscribed""".split()
PAIR = ["source", "published", "node", "client", "node_down", "delivered", "bound", "in_time", "latency", "distance"]
UPTIME = ["node", "up", "down", "cause"]
INTERRUPTION = ["source", "node", "began", "ended", "seconds_min", "seconds_max", "lost_pairs", "delayed_pairs"]


def draw_scenario(seed):
    rng = random.Random(seed)
    side = rng.uniform(250, 450)
    sections = {
        "run": {"duration": 30, "seed": seed, "deadline": rng.choice([1, 5]), "grace": rng.choice([0, 2])},
        "hosts": {"count": rng.randint(4, 7)},
        "mobility": {"model": "random_waypoint", "area": [side, side], "speed": [5, 25]},
        "radio": {"model": rng.choice(["unit_disk", "log_distance"]), "range": 150},
        "node": {"strategy": rng.choice(["adaptive", "subscription", "shortest_path"])},
        "workload": {"kinds": rng.randint(2, 4), "publish_interval": rng.uniform(0.5, 2)},
    }
    if seed % 4 != 3:
        sections["churn"] = {"uptime": rng.uniform(10, 40), "downtime": 4, "crash_share": rng.choice([0.0, 0.5, 1.0])}
    return api.Scenario(**sections)


def rows(result, table, columns):
    return sorted(result.tables.read(table, columns).to_pylist(), key=str)


@pytest.mark.seeds(extended=1, expensive=24)
def test_an_exported_run_has_the_same_results_when_imported(seed, tmp_path):
    own = analyse_run(api.record(draw_scenario(seed), tmp_path / "own"))
    run = own.run
    settings = {"duration": run.duration, "window": run.window, "grace": run.grace, "deadline": run.deadline}
    again = imported(tmp_path, values={"run": settings}, clocks="shared", **export(own, tmp_path))

    assert own.numbers["expected_all"] > 0
    assert rows(again, "outcomes", PAIR) == rows(own, "outcomes", PAIR)
    assert rows(again, "interruptions", INTERRUPTION) == rows(own, "interruptions", INTERRUPTION)
    assert rows(again, "uptime", UPTIME) == rows(own, "uptime", UPTIME)
    expected = {key: own.numbers[key] for key in SAME}
    assert {key: again.numbers[key] for key in SAME} == pytest.approx(expected, nan_ok=True)
    assert not measured(again) & {"bytes_per_delivery", "hops_mean", "repairs", "recovered_in_time", "lost_radio"}


@pytest.mark.expensive
@pytest.mark.parametrize("network", ["scenario", "movement"])
def test_a_scenario_or_its_movement_gives_the_bound_of_our_own_run(network, tmp_path):
    radio = {"model": "unit_disk" if network == "movement" else "log_distance", "range": 80}
    scenario = draw_scenario(3).replace(radio=radio, run={"deadline": 1})
    own = analyse_run(api.record(scenario, tmp_path / "own"))
    tables = export(own, tmp_path)
    del tables["contacts"], tables["uptime"]
    if network == "scenario":
        again = imported(tmp_path, scenario, report=True, **tables)
    else:
        settings = scenario.run.model_dump(include={"duration", "window", "grace", "deadline"})
        movement = own.run.path / "trace.movements.gz"
        again = imported(tmp_path, values={"run": settings}, movement=movement, range=80, report=True, **tables)
    assert 0 < own.numbers["bound"] < 1
    columns = [*PAIR, "speed", "meters"]
    assert rows(again, "outcomes", columns) == rows(own, "outcomes", columns)
