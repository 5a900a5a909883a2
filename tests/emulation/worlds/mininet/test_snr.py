"""A scenario's radio as SNRs and error rates: against the simulator's medium, and in the real wmediumd."""

import itertools
import re
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import addresses, runner
from roamcast.emulation.capture import pcap
from roamcast.emulation.radio.medium import Medium
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.mininet import snr, wmediumd
from roamcast.node import wire
from roamcast.node.schema.ieee80211 import DSSS, OFDM
from tests.support import runs
from tests.support.guest import require_mininet, roamcast
from tests.support.inputs.maps import HOUSE_GEOJSON

MININET = {"run.world": "mininet"}
FADING = {"radio": {"model": "log_distance"}}
PAIRS = itertools.permutations(range(12), 2)
MEASURED = [{"from": a, "to": b, "loss": 0.0075 * k} for k, (a, b) in enumerate(PAIRS)]  # all different
RADIOS = {
    "disk": {"radio.loss": 0.2, "hosts.0.range": 40, "hosts.1.range": 900},
    "lossy link": {"radio.range": 900, "radio.links": [{"from": a, "to": 1 - a, "loss": 0.6} for a in (0, 1)]},
    "measured links": {"radio.range": 900, "radio.links": MEASURED},
    "fading": FADING | {"radio.loss": 0.2, "hosts.0.tx_power": 5},
    "sensitive": FADING | {"radio.sensitivity": -101.4, "radio.tx_power": 0, "radio.nakagami_m": 1},
    "no fading": FADING | {"radio.fading": 0, "radio.sensitivity": -88.7, "radio.base_rate": 12e6},
    "path loss table": {"radio.links": str(Path(__file__).parents[3] / "data/traces/eel/pathloss_only.eel")} | FADING,
    "too strong": FADING | {"radio.tx_power": 100},
}


@pytest.mark.parametrize("name", RADIOS)
def test_broadcasts_arrive_as_in_the_weaker_direction_of_the_simulated_link(name):
    scenario = topologies.load(runs.LIBRARY / "park-12.toml", MININET | RADIOS[name])
    radio = scenario.radio
    movement = scenario.movement()
    clock = Clock()
    recorded = {}

    def record(kind, **link):
        recorded[link["from"], link["to"]] = kind != "radio_down"

    plan = SimpleNamespace(scenario=scenario, movement=movement, churn=SimpleNamespace(late=set()))
    links = snr.LinkSnrs(clock, plan, record)
    medium = Medium(clock, movement, radio, 1, print, lambda *_, **__: None, overrides=scenario.radio_overrides)
    column = 1 + (*DSSS, *OFDM).index(radio.base_rate)
    errors = {row[0]: row[column] for row in np.loadtxt(snr.error_table(radio, movement.link_table).splitlines())}
    snrs = {(int(a), int(b)): int(value) for a, b, value in re.findall(r"\((\d+), (\d+), (-?\d+)\)", links.config())}
    for time in (0.0, 4.0, 8.0):
        clock.run(time + 1e-6)
        snrs |= {(a, b): value for a, b, value in links.changes(time)}
        assert not links.changes(time)
        for a, b in itertools.combinations(range(12), 2):
            expected = min(medium.neighborhood.delivery_ratio(*link) for link in ((a, b), (b, a)))
            signal = snrs[a, b] + wmediumd.NOISE
            delivery = 1 - errors[signal] if snrs[a, b] >= wmediumd.MIN_SNR else 0
            assert signal < 0
            tolerance = 0.0251 if radio.model == "unit_disk" else 0.11  # half of a rounding step, or of a dB
            assert delivery == pytest.approx(expected, abs=tolerance)
            assert recorded.get((a, b), False) == recorded.get((b, a), False) == (expected >= 0.1)
    assert any(recorded.values())


@pytest.mark.extended
def test_only_one_shipped_scenario_is_refused():
    refused = {}
    for path in [*runs.LIBRARY.glob("*.toml"), *runs.LIBRARY.glob("envelope/*.toml")]:
        try:
            runner.check(topologies.load(path, MININET))
        except topologies.ScenarioError as error:
            refused[path.stem] = str(error)
    assert refused.keys() == {"fixed-network"}
    assert "no rate above 54e6" in refused["fixed-network"]


# A house stands between hosts 0 and 1. Host 3 is weak: its signal at host 0 equals the sensitivity.
SCENARIO = """
run = { duration = 12, warm_up = 3, deadline = 1, world = "mininet" }
mobility = { model = "static", positions = [[0, 0], [70, 0], [35, 40], [-10, 0]] }
hosts.3.tx_power = -16.3
node = { hello_interval = 0.1, leader_interval = 1 }
workload.subscribe = [{ hosts = [1], filter = "n = 1" }]
workload.publish = [{ hosts = [0], event = { n = 1 }, at = 1, every = 0.25 }]
faults = [{ at = 6, action = "cut", link = [1, 2] }, { at = 9, action = "restore", link = [1, 2] }]
[radio]
model = "log_distance"
shadowing = 0
delay = 0.005
obstacles = { file = "house.geojson", origin = [0, 0] }
"""


@pytest.mark.wifi
def test_wmediumd_applies_fading_obstacles_cuts_delay_and_power(tmp_path):
    require_mininet()
    (tmp_path / "house.geojson").write_text(HOUSE_GEOJSON)
    scenario = runs.scenario_file(tmp_path, SCENARIO)
    done = roamcast(tmp_path, "run", scenario, "--virtual-time", "--no-analysis", "--out=run")
    assert done.returncode == 0, done.stdout + done.stderr
    run = tmp_path / "run"

    def broadcasts(sender: int, receiver: int) -> np.ndarray:
        start = b"\xff" * 6 + addresses.mac(sender)
        port = wire.PORT.to_bytes(2, "big")
        frames = pcap.read(run / f"captures/{receiver}.pcap")
        times = [at for at, frame in frames if frame.startswith(start) and frame[36:38] == port]
        return np.array(times) / 1e9 - runs.manifest(run)["epoch"]

    for receiver, share, tolerance in ((1, 0, 0), (2, 1, 0.03), (3, 0.5, 0.15)):
        assert len(broadcasts(0, receiver)) / len(broadcasts(0, 0)) == pytest.approx(share, abs=tolerance)
    before, during, after = np.histogram(broadcasts(2, 1), [0, 6.01, 9, 12])[0]
    assert during == 0 < min(before, after)
    numbers = analyse_run(run).numbers
    assert 0.010 < numbers["latency_median"] < 0.015  # two hops
    assert numbers["beyond_bound"] == 0
    assert 0.5 < numbers["ratio"] <= numbers["bound"] < 0.8
