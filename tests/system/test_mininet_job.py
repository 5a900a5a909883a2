"""A job with movement, a roaming client and a crash gives the same answers in Mininet-WiFi as in the simulator.

It runs in virtual time, so a busy machine cannot change its results. CI runs it if `roamcast setup mininet` has.
"""

import json
from pathlib import Path

import pandas as pd
import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation.guest import cache
from tests.node.support.plugins import OWN_PARTS
from tests.support import guest, runs

# Hosts 0 to 3 stand in a diamond. Broker 4 and client 5 start where they hear only host 0, and pass on either side.
MOVEMENT = """\
0 0 0
0 120 40
0 120 -40
0 240 0
0 -60 -115 6 -60 -115 26 240 -115
0 -60 115 6 -60 115 21 240 115
"""
SCENARIO = """
run = { duration = 34, warm_up = 6, deadline = 3 }
mobility.trace = "job.movements"
radio.range = 150
faults = [{ at = 21, action = "crash", host = 1, duration = 4 }]

[workload]
roam = [5]
publish = [{ hosts = [0, 4, 5], every = 0.25, event = { kind = "scan" } }]
subscribe = [{ hosts = [1, 3, 4, 5], filter = 'kind = "scan"' }]
"""
# Hosts 0 and 2 cannot hear each other, and both send to host 1. Far from them, host 3 sends to 4, and host 5 to 6, each
# for over half of the time. Nobody repeats an event, so the delivery is the medium's.
CONTENTION = """
run = { duration = 9, warm_up = 2, grace = 0.5, deadline = 0.5, capture = false }
mobility = { model = "static", positions = [[0, 0], [100, 0], [200, 0], [0, 900], [100, 900], [0, 1800], [100, 1800]] }
radio = { range = 150, standard = "802.11b", base_rate = 1e6, data_rate = 1e6 }
node = { strategy = "probabilistic_flood", flood_probability = 0 }

[workload]
payload = 1000
publish = [
    { hosts = [0, 2], every = 0.04, process = "poisson", event = { kind = "hidden" } },
    { hosts = [3], every = 0.016, event = { kind = "near" } },
    { hosts = [5], every = 0.016, event = { kind = "far" } },
]
subscribe = [
    { hosts = [1], filter = 'kind = "hidden"' },
    { hosts = [4], filter = 'kind = "near"' },
    { hosts = [6], filter = 'kind = "far"' },
]
"""
TOLERANCE = 0.6  # s; a lost message costs a retry in one world, but not in the other


@pytest.fixture
def both_worlds(tmp_path):
    """Return a function that runs and analyses the job with more options, and returns the two run directories."""
    guest.require_mininet()
    if not cache.is_built():
        pytest.skip("the guest is not built; `roamcast guest build` does that")
    (tmp_path / "job.movements").write_text(MOVEMENT)

    def run(*options: str, scenario: str = SCENARIO, **variables: str) -> list[Path]:
        (tmp_path / "job.toml").write_text(scenario)
        for out, world in {"mininet": ["--world=mininet", "--virtual-time"], "sim": []}.items():
            words = ["run", "job.toml", "--no-analysis", f"--out={out}", *world, *options]
            done = guest.roamcast(tmp_path, *words, env=guest.environment(**variables))
            assert done.returncode == 0, done.stderr
            analyse_run(tmp_path / out)
        return [tmp_path / "mininet", tmp_path / "sim"]

    return run


def table(run: Path, name: str) -> pd.DataFrame:
    return pd.read_parquet(run / "tables" / name)


def assert_same_delivery(real: Path, simulated: Path) -> None:
    summary, reference = (json.loads((run / "summary.json").read_text()) for run in (real, simulated))
    assert summary["correct"]
    assert summary["numbers"]["expected"] == pytest.approx(reference["numbers"]["expected"], rel=0.01)
    assert summary["numbers"]["ratio"] == pytest.approx(reference["numbers"]["ratio"], abs=0.02)
    assert summary["numbers"]["ratio"] > 0.95


def first_disruptions(run: Path) -> pd.DataFrame:
    """Return the rows that the movement and the fault force: the first of each walker, and the crash."""
    rows = table(run, "disruptions").sort_values("broke").drop_duplicates(["kind", "host"]).set_index(["kind", "host"])
    return rows.loc[[("client", 5), ("link", 4), ("host", 1)]]


@pytest.mark.extended
def test_delivery_disruptions_and_interruptions_agree_with_the_simulator(both_worlds):
    real, simulated = both_worlds()
    assert_same_delivery(real, simulated)
    assert (real / "captures/5.air.pcap").stat().st_size > 10_000

    found, expected = first_disruptions(real), first_disruptions(simulated)
    print(pd.concat([found, expected])[["outcome", "broke", "seconds"]])
    assert found["outcome"].tolist() == expected["outcome"].tolist()
    assert found["broke"].tolist() == pytest.approx(expected["broke"].tolist(), abs=0.05)
    assert found["seconds"].tolist() == pytest.approx(expected["seconds"].tolist(), abs=TOLERANCE)

    longest, reference = (table(run, "interruptions").groupby("node")["seconds"].max() for run in (real, simulated))
    print(longest, reference)
    assert longest.sub(reference, fill_value=0).abs().lt(TOLERANCE).all()


@pytest.mark.extended
def test_hidden_senders_collide_and_distant_pairs_send_at_once_as_in_the_simulator(both_worlds):
    def delivery(run: Path) -> list[float]:
        outcomes = table(run, "outcomes")
        return outcomes.groupby("node")["in_time"].mean().loc[[1, 4, 6]].tolist()

    real, simulated = both_worlds(scenario=CONTENTION)
    print(delivery(real), delivery(simulated))
    assert delivery(real) == pytest.approx(delivery(simulated), rel=0.1)
    hidden, near, far = delivery(real)
    assert 0.4 < hidden < 0.8 < 0.95 < min(near, far)
    assert json.loads((real / "summary.json").read_text())["numbers"]["airtime_share"] > 1.2


@pytest.mark.wifi
def test_the_example_parts_repair_and_hand_off(both_worlds):
    chosen = {"parent_selection": "lifetime", "broker_selection": "margin", "handoff_protocol": "ahead"}
    options = [f"--set=node.{key}={name}" for key, name in chosen.items()]
    files = f"{OWN_PARTS}/lifetime.py:{OWN_PARTS}/margin.py"
    # These parts follow the signal. With the longer range, the walkers do not start at its lossy edge.
    options += ["--set=radio.model=log_distance", "--set=radio.range=190"]
    real, simulated = both_worlds(*options, ROAMCAST_ROUTING_PLUGINS=files)
    assert_same_delivery(real, simulated)
    for run in (real, simulated):
        assert "switched" in [record["outcome"] for record in runs.of_kind(run, "part_phase")]
        assert "better_broker" in [record["reason"] for record in runs.of_kind(run, "device_detached")]
