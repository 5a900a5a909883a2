"""Among fast hosts, the default node broadcasts and delivers alike in the simulator and on real sockets."""

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from tests.support.guest import roamcast
from tests.support.netns import LIMITS, NETNS_MARKS
from tests.support.runs import ROOT

SCENARIO = f"""
base = "{ROOT}/topologies/envelope/fast-80211b-16.toml"
[run]
duration = 35
deadline = 5
[radio]
standard = "802.11a"
"""


@pytest.mark.parametrize(
    "world",
    [
        pytest.param("netns", marks=[*NETNS_MARKS, pytest.mark.expensive]),
        pytest.param("hwsim --virtual-time", marks=pytest.mark.wifi),
    ],
)
def test_delivery_agrees_with_the_simulator(tmp_path, world):
    def measure(name, *options):
        done = roamcast(tmp_path, "run", "fast.toml", "--no-analysis", "--out", name, "--world", name, *options)
        assert done.returncode == 0, done.stderr
        numbers = analyse_run(tmp_path / name).numbers
        print(name, {key: numbers[key] for key in ("ratio_to_bound", "latency_p95", "broadcast_share")})
        assert numbers["broadcast_share"] > 0.8
        assert numbers["twice"] + numbers["unsubscribed"] == 0
        return numbers["ratio_to_bound"]

    (tmp_path / "fast.toml").write_text(SCENARIO + LIMITS)
    assert measure(*world.split()) == pytest.approx(measure("sim"), abs=0.03)
