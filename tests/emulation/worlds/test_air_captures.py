"""802.11 captures of real radios, checked against the kernel, the medium, the records and the radio model."""

import json
import math
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pandas as pd
import pytest
import tomli_w

from roamcast import mobility, topologies
from roamcast.analysis.io import run as analysed
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import addresses
from roamcast.emulation.radio.medium import propagation_of
from tests.analysis.support.captures import decode_file
from tests.support import runs
from tests.support.guest import environment, require_mininet
from tests.support.runs import times

pytestmark = pytest.mark.wifi
DURATION = 20  # s
WAYS = [  # host 1 drives out of range; host 2 arrives late and is absent for a while
    mobility.Trajectory([0], [[0, 0]]),
    mobility.Trajectory([0, 14, DURATION], [[60, 0], [200, 0], [500, 0]]),
    mobility.Trajectory([0], [[0, 20]], [2, 8, 11, math.inf]),
]


def scenario(folder: Path, world: str, **run: object) -> Path:
    mobility.write(mobility.Movement(["0", "1", "2"], WAYS, DURATION), folder / "t.movements")
    tables = {
        "run": {"world": world, "duration": DURATION, "warm_up": 2, "grace": 2, "deadline": 2} | run,
        "mobility": {"trace": "t.movements"},
        "radio": {"model": "log_distance"},
        "node": {"hello_interval": 0.5, "leader_interval": 2},
        "workload": {
            "publish": [{"hosts": [0], "at": 1, "every": 0.2, "event": {"a": 1}}],
            "subscribe": [{"hosts": [1, 2], "filter": "a = 1"}],
        },
    }
    if world == "hwsim":
        monitor = f'exec "$0" -m roamcast.cli capture record wlan0 --monitor --seconds {DURATION - 1}'
        monitor += ' --out "$ROAMCAST_RUN_DIR/kernel.pcap"'
        tables["hosts"] = {"0": {"node": True, "command": ["sh", "-c", monitor, sys.executable]}}
    (folder / "s.toml").write_text(tomli_w.dumps(tables))
    return folder / "s.toml"


def run_in(folder: Path, world: str, **run: object) -> Path:
    if world == "mininet":
        require_mininet()
    words = ["--virtual-time", "--allow-commands", "--no-analysis", "--out", folder / "run"]
    subprocess.run(
        [sys.executable, "-m", "roamcast.cli", "run", scenario(folder, world, **run), *words],
        env=environment(),
        check=True,
    )
    return folder / "run"


@pytest.fixture(scope="module")
def hwsim(tmp_path_factory):
    return run_in(tmp_path_factory.mktemp("hwsim"), "hwsim")


@pytest.fixture(scope="module")
def mininet(tmp_path_factory):
    return run_in(tmp_path_factory.mktemp("mininet"), "mininet")


@pytest.fixture(params=["hwsim", "mininet"])
def run(request):
    return request.getfixturevalue(request.param)


def frames(run: Path, name: str) -> pd.DataFrame:
    found = decode_file(run / name).to_pandas()
    assert found["malformed"].isna().all()
    return found.assign(t=found["time"] / 1e9 - runs.manifest(run)["epoch"])


def assert_same_datagrams(one: pd.DataFrame, other: pd.DataFrame, *more: str) -> None:
    """Each capture has the other's datagrams, except near the start and end of the run."""

    def counted(found: pd.DataFrame) -> Counter:
        ours = found.loc[found["sender"].notna(), ["sender", "epoch", "counter", *more]]
        return Counter(ours.astype(float).astype(str).itertuples(index=False))

    for part, whole in ((one, other), (other, one)):
        inner = counted(part[part["t"].between(1, DURATION - 1.5)])
        assert len(inner) > 50
        assert not inner - counted(whole)


def signals(run: Path) -> pd.DataFrame:
    found = analyse_run(analysed.read(run))
    rows = pd.read_parquet(run / "tables" / "signals")
    assert len(rows) > 200
    assert found.numbers["fade_mean"] == pytest.approx(rows.loc[rows["t"].between(*found.run.window), "fade"].mean())
    return rows


def test_both_captures_hold_what_a_host_sent(run):
    air, ethernet = (frames(run, f"captures/0{ending}") for ending in (".air.pcap", ".pcap"))
    assert set(air["link"]) == {"radiotap"}
    assert set(ethernet["link"]) == {"ethernet"}
    assert_same_datagrams(air[air["sender"] == 0], ethernet[ethernet["sender"] == 0])
    assert air["rate"].notna().all()
    assert (air["signal"].isna() == air["retries"].notna()).all()
    beacons = air[(air["kind"] == "802.11 beacon") & air["signal"].isna()]
    assert len(beacons) == pytest.approx(DURATION / 1.024, abs=1.5)


def test_neighbors_hear_most_of_each_others_beacons(hwsim):
    def beacons(host: int) -> int:
        air = frames(hwsim, f"captures/{host}.air.pcap")
        return ((air["kind"] == "802.11 beacon") & (air["station"] == addresses.mac(2).hex(":"))).sum()

    assert beacons(0) > beacons(2) / 2 > 5


def test_a_host_that_leaves_the_range_costs_retries(run):
    air = pd.concat(frames(run, f"captures/{host}.air.pcap") for host in (0, 2))  # either may be its last parent
    failed = air[air["failed"].eq(True) & (air["target"] == addresses.mac(1).hex(":"))]
    assert len(failed)
    assert (failed["retries"] > 0).all()


def test_a_host_that_is_absent_from_the_trace_goes_down_and_comes_back(run):
    assert times(run, 2, "node_started", "node_stopped") == pytest.approx([2, 8, 11], abs=0.1)
    own = frames(run, "captures/2.air.pcap")
    other = frames(run, "captures/0.air.pcap")
    heard = other[other["station"] == addresses.mac(2).hex(":")]
    for t in (own["t"], heard["t"], pd.Series(times(run, 2, "delivered"))):
        assert 1.99 < t.min() < 8
        assert t.max() > 11
        assert not t.between(8.5, 10.99).any()


def test_hwsim_captures_what_a_monitor_in_the_kernel_sees(hwsim):
    ours = frames(hwsim, "captures/0.air.pcap")
    assert_same_datagrams(ours, frames(hwsim, "kernel.pcap"), "signal", "rate", "retries", "failed")
    tries = map(json.loads, (hwsim / "captures" / "medium.jsonl").read_text().splitlines())
    repeated = sum(one["from"] == 0 and one["try"] > 1 for one in tries)
    assert ours["retries"].sum() == repeated > 0


def test_the_fades_are_the_shadowing_of_the_model(run):
    given = topologies.load(run / "scenario.toml")
    rows = signals(run)
    model = propagation_of(given.radio, given.movement(), given.run.seed)
    shadowing = [model.shadowing(row.sender, row.receiver, row.t) for row in rows.itertuples()]
    assert rows["fade"].std() > 1
    assert (rows["fade"] - shadowing).abs().max() < 0.51  # signals are whole dB


def test_the_captures_have_the_frames_that_the_medium_counts(run):
    air = pd.concat(frames(run, f"captures/{host}.air.pcap") for host in range(3))
    numbers = analyse_run(run).numbers
    recorded = pd.DataFrame(runs.of_kind(run, "radio_traffic")).sum(numeric_only=True)
    assert air["retries"].count() == recorded["broadcasts"] + recorded["unicasts"]
    assert air["retries"].sum() == recorded["retries"]
    assert numbers["airtime_share"] > numbers["first_attempt_airtime_share"]
    assert numbers["energy"] > 0 < numbers["busy_share"]


@pytest.mark.parametrize("world", ["hwsim", "mininet"])
def test_the_cap_applies_to_both_captures(tmp_path, world):
    run = run_in(tmp_path, world, duration=7, capture_limit=1024)
    sizes = [path.stat().st_size for path in run.glob("captures/*.pcap")]
    assert runs.manifest(run)["captures_cut"] == len(sizes) == 6
    assert max(sizes) <= 1024
