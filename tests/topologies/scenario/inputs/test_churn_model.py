"""[churn]: the drawn schedule against SciPy's distributions, and the table's validation."""

import tomllib

import numpy as np
import pytest
from scipy import integrate, stats

from roamcast import topologies
from roamcast.topologies.scenario.errors import ScenarioError
from roamcast.topologies.scenario.inputs.churn import churn
from roamcast.topologies.scenario.inputs.churn_model import draw_faults
from roamcast.topologies.scenario.schema.churn import Churn
from tests.support.inputs.scenarios import chain

UPTIME = 30.0
DOWNTIME = 10.0
TIMES = {"uptime": UPTIME, "downtime": DOWNTIME}
ALPHA = 0.001  # the seeds are fixed, so these tests cannot flake
distributions = pytest.mark.parametrize(
    "keys, reference",
    [
        ({}, stats.expon()),
        ({"distribution": "weibull"}, stats.weibull_min(0.5)),
        ({"distribution": "weibull", "shape": 3}, stats.weibull_min(3)),
        ({"distribution": "pareto"}, stats.lomax(3)),
        ({"distribution": "pareto", "shape": 1.8}, stats.lomax(1.8)),
    ],
    ids=["exponential", "weibull", "weibull-3", "pareto", "pareto-1.8"],
)


@distributions
def test_periods_have_the_distribution_and_the_means(keys, reference):
    faults = list(draw_faults(Churn(**TIMES, **keys), 0, 100_000, seed=1))[1:]
    periods = np.diff([fault.at for fault in faults])
    is_up = np.array([fault.action == "start" for fault in faults[:-1]])
    assert len(periods) > 3000
    assert (is_up[1:] != is_up[:-1]).all()
    for sample, mean in ((periods[is_up], UPTIME), (periods[~is_up], DOWNTIME)):
        assert stats.kstest(sample / mean * reference.mean(), reference.cdf).pvalue > ALPHA


@pytest.mark.extended_after(2)
@distributions
def test_the_run_starts_in_the_steady_state(keys, reference):
    table = Churn(**TIMES, **keys)
    hosts = [list(draw_faults(table, host, 41, seed=1)) for host in range(2000)]
    availability = UPTIME / (UPTIME + DOWNTIME)
    for time in (0, 3, 10, 40):
        up = sum(sum(fault.at <= time for fault in faults) % 2 == 0 for faults in hosts)
        assert stats.binomtest(up, len(hosts), availability).pvalue > ALPHA
        always_up = sum(not faults or faults[0].at > time for faults in hosts)
        residual_cdf = integrate.fixed_quad(reference.sf, 0, time / UPTIME * reference.mean(), n=50)[0]
        expected = availability * (1 - residual_cdf / reference.mean())
        assert stats.binomtest(always_up, len(hosts), expected).pvalue > ALPHA


def test_the_crash_share_changes_the_actions_but_not_the_times():
    none, some, every = (list(draw_faults(Churn(**TIMES, crash_share=share), 0, 40_000, 1)) for share in (0, 0.3, 1))
    assert [fault.at for fault in none] == [fault.at for fault in some] == [fault.at for fault in every]
    crashes = [sum(fault.action == "crash" for fault in faults) for faults in (none, some, every)]
    assert crashes[0] == 0
    assert stats.binomtest(crashes[1], crashes[2], 0.3).pvalue > ALPHA


def test_a_hosts_schedule_depends_only_on_the_seed():
    base = {"churn": {"uptime": 5, "downtime": 2}}
    faults = chain(base).all_faults()
    assert faults != chain(base | {"run.seed": 2}).all_faults()
    other = {"run.duration": 120, "node.reconcile": "path", "hosts.names": ["a", "b", "c"], "churn.hosts": ["b"]}
    assert [f for f in chain(base | other).all_faults() if f.at < 60] == [f for f in faults if f.host == 1] != []


def test_hosts_with_their_own_faults_are_spared_and_a_saved_scenario_replays():
    scenario = chain({"churn": {"uptime": 5, "downtime": 2}, "faults": [{"at": 9, "host": 1, "action": "stop"}]})
    assert scenario.downtime().keys() == {0, 1, 2}
    assert scenario.downtime()[1] == [(9, np.inf)]
    assert topologies.build(tomllib.loads(scenario.to_toml())).all_faults() == scenario.all_faults()
    assert "churn" not in tomllib.loads(chain({}).to_toml())


def test_a_host_that_is_down_throughout_never_starts():
    scenario = chain({"churn": {"uptime": 1, "downtime": 1e9, "hosts": [2]}})
    assert churn(scenario.all_faults(), scenario.movement()) == ({2}, [], [])


@pytest.mark.parametrize(
    "keys, message",
    [
        ({"uptime": 0}, "churn.uptime: found 0"),
        ({"distribution": "normal"}, "churn.distribution: .*weibull"),
        ({"shape": 2}, "churn.shape: found 2 for the exponential"),
        ({"distribution": "pareto", "shape": 1}, "churn.shape: .*at least 1.1"),
        ({"crash_share": 50}, "churn.crash_share: found 50"),
        ({"crash_shares": 1}, "did you mean .*crash_share"),
        ({"hosts": [3]}, "churn.hosts.*3"),
        ({"hosts": [1]}, "churn.hosts: found host 1, which also has"),
        ({"uptime": 1e-4, "downtime": 1e-4}, "churn: found about 600,000 restarts"),
    ],
)
def test_invalid_tables_are_refused(keys, message):
    with pytest.raises(ScenarioError, match=message):
        chain({"churn": TIMES | keys, "faults": [{"at": 9, "host": 1, "action": "stop"}]})


@pytest.mark.parametrize(
    ("phase", "times"),
    [(5, [0, 5, 7, 25, 27]), (45, [0, 5, 7, 25, 27]), (0, [2, 20, 22]), (19, [1, 19, 21]), (18, [0, 18, 20])],
)
def test_a_fixed_rhythm_wakes_at_its_phase(phase, times):
    rhythm = Churn(distribution="fixed", uptime=2, downtime=18, phase=phase)
    faults = list(draw_faults(rhythm, 3, 30, seed=1))
    assert [fault.at for fault in faults] == times
    assert [fault.action == "start" for fault in faults] == [index % 2 == 1 for index in range(len(times))]


def test_without_a_phase_each_host_has_its_own_and_all_are_equally_likely():
    rhythm = Churn(distribution="fixed", uptime=2, downtime=18)
    phases = []
    for host in range(300):
        starts = [fault.at for fault in draw_faults(rhythm, host, 100, seed=1) if fault.action == "start"]
        assert np.diff(starts) == pytest.approx(20, abs=0.002)
        phases.append(starts[0])
    assert stats.kstest(phases, stats.uniform(0, 20).cdf).pvalue > ALPHA


def test_reboot_marks_the_departures_of_churn_of_an_outage_and_of_a_single_fault():
    rhythm = {"distribution": "fixed", "uptime": 4, "downtime": 100, "phase": 0, "hosts": [1], "reboot": True}
    faults = [
        {"at": 1, "host": 0, "action": "crash", "duration": 1, "reboot": True},
        {"at": 3, "host": 0, "action": "crash"},
        {"at": 5, "group": "last", "action": "stop", "duration": 1, "reboot": True},
    ]
    scenario = chain({"churn": rhythm, "faults": faults, "groups.last.hosts": [2]})
    reboots = churn(scenario.all_faults(), scenario.movement()).reboots()
    assert [(fault.at, fault.host) for fault in reboots] == [(1, 0), (4, 1), (5, 2)]


@pytest.mark.parametrize(
    ("overrides", "key"),
    [
        ({"churn": TIMES | {"phase": 3}}, "churn.phase"),
        ({"churn": TIMES | {"distribution": "fixed", "shape": 2}}, "churn.shape"),
        ({"faults": [{"at": 1, "host": 0, "action": "start", "reboot": True}]}, r"faults\[0\].reboot"),
        ({"faults": [{"at": 1, "root": True, "action": "crash", "reboot": True}]}, r"faults\[0\].reboot"),
    ],
)
def test_a_phase_a_shape_or_a_reboot_without_an_effect_is_refused(overrides, key):
    with pytest.raises(ScenarioError, match=key):
        chain(overrides)
