"""MQTT, Zenoh and the guide's adapter, with real daemons on a chain of three hosts."""

import math
import re

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from tests.support import guest, runs
from tests.support.netns import LIMITS, NETNS_MARKS
from tests.support.real_time import safety

pytestmark = [*NETNS_MARKS, pytest.mark.expensive]
CHAIN = f"""
[run]
duration = 25
warm_up = 11
deadline = 10
grace = 1
world = "netns"
{LIMITS}
[hosts]
names = ["left", "relay", "right"]
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0]]
[[workload.subscribe]]
hosts = ["relay"]
filter = 'value > 30'
[[workload.subscribe]]
hosts = ["right"]
filter = 'kind = "room/temp"'
[[workload.publish]]
hosts = ["left"]
every = 0.5
payload = 4000
event = {{ kind = "room/temp", value = 35 }}
"""
# If a fresh event arrives just as its routers reconnect, Zenoh 1.10 can skip the events of the outage. So this
# publisher pauses before the relay returns.
PAUSING_CHAIN = f"""{CHAIN.replace("duration = 25", "duration = 28")}until = 13.1
[[workload.publish]]
hosts = ["left"]
at = 16.5
every = 0.5
payload = 4000
event = {{ kind = "room/temp", value = 35 }}
"""
SHORT = {"run__duration": 7, "run__warm_up": 2, "run__deadline": 3}


def faults(*rows: tuple[float, str, str]) -> str:
    return "".join(f'[[faults]]\nat = {at}\naction = "{action}"\nhost = "{host}"\n' for at, action, host in rows)


@pytest.fixture
def run_example(tmp_path, monkeypatch):
    """Run the guide's adapter, with one more statement at its start."""

    def run(statement: str, more: str = "", **overrides):
        source = re.search(
            r"```python\n(.*?)```", (runs.ROOT / "docs/how-to/emulate/middleware.md").read_text(), re.DOTALL
        )[1]
        (tmp_path / "mine.py").write_text(source.replace("start(self):", f"start(self):\n        {statement}"))
        monkeypatch.setenv("ROAMCAST_MIDDLEWARE_PLUGINS", str(tmp_path / "mine.py"))
        scenario = runs.scenario_file(tmp_path, CHAIN + more)
        return runs.run(scenario, tmp_path / "run", middleware__system="mine", **SHORT, **overrides)

    return run


@pytest.mark.needs("ip", "babeld", "mosquitto")
@pytest.mark.parametrize(
    ("system", "settings", "chain"),
    [("mqtt", {"broker": "left"}, CHAIN), ("zenoh", {}, PAUSING_CHAIN), ("zenoh", {"mode": "peer"}, CHAIN)],
    ids=["mqtt", "zenoh routers", "zenoh peers"],
)
def test_events_cross_a_relay_that_crashes(tmp_path, system, settings, chain):
    churn = faults((1, "stop", "left"), (2, "start", "left"), (12.2, "crash", "relay"), (13.2, "start", "relay"))
    scenario = runs.scenario_file(tmp_path, chain + churn)
    out = runs.run(scenario, tmp_path / "run", middleware={"system": system, "settings": settings})
    result = analyse_run(out, report=system == "mqtt")
    numbers = result.numbers
    assert not result.run.invalid_because
    # TCP's burst after the outage can fill the radio's queue.
    assert {item.code for item in result.diagnostics if item.level == "warning"} <= {"congestion"}
    with safety():
        assert numbers["twice"] == 0
    assert numbers["expected"] >= 8
    assert numbers["ratio"] == numbers["bound"] == 1
    assert numbers["beyond_bound"] == 0
    assert math.isnan(numbers["hops_mean"])
    assert numbers["latency_p99"] > 0.5  # the events of the outage
    assert numbers["airtime_per_delivery"] > 4000 * 8 / result.run.scenario["radio"]["data_rate"]
    assert runs.manifest(out)["middleware"]["settings"].keys() > settings.keys()


@pytest.mark.wifi
@pytest.mark.needs("ip", "babeld", "mosquitto")
@pytest.mark.parametrize("world", ["hwsim", "mininet"])
@pytest.mark.parametrize("system", ["mqtt", "zenoh"])
def test_events_cross_a_relay_over_802_11(tmp_path, system, world):
    if world == "mininet":
        guest.require_mininet()
    options = f"--world={world}", "--out=run", "--no-analysis", f"--set=middleware.system={system}"
    done = guest.roamcast(tmp_path, "run", runs.scenario_file(tmp_path, CHAIN), *options)
    assert done.returncode == 0, done.stderr
    numbers = analyse_run(tmp_path / "run").numbers
    assert numbers["ratio"] == 1
    assert numbers["airtime_share"] > 0


def test_a_slow_start_is_latency_in_a_valid_run(run_example):
    out = run_example("threading.Event().wait(3.5 if self.host.id == 0 else 0)", run__fidelity__stall=2)
    result = analyse_run(out)
    assert not result.run.invalid_because
    assert result.numbers["latency_p99"] > 1
    assert result.numbers["delivered"] == result.numbers["lost_unknown"] > 0  # one hop only
    assert (out / "parts/mine.py").exists()


def test_faults_reach_the_daemons(run_example):
    changes = (2, "crash", "left"), (2, "stop", "relay"), (2, "freeze", "right"), (5, "thaw", "right")
    out = run_example('self.host.spawn("sh", "-c", "while date +%s.%N; do sleep 0.2; done")', faults(*changes))
    for host in range(3):
        lines = (out / f"programs/{host}/sh.log").read_text().split()
        times = [float(line) - runs.manifest(out)["epoch"] for line in lines]
        assert not any(3 < time < 4.9 for time in times)
        assert (times[-1] > 3) == (host == 2)


def test_a_failure_makes_the_run_invalid(run_example):
    out = run_example('self.host.spawn("false") if self.host.id else 1 / 0')
    assert len(runs.manifest(out)["fidelity"]["invalid_because"]) == 3
    log = (out / "hosts.log").read_text()
    assert "ZeroDivisionError" in log
    assert "host 1: false ended with exit code 1; see programs/1/false.log" in log
