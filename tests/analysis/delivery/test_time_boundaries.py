"""A scenario's round times lie exactly on the edges of windows, subscriptions and bins, despite rounding."""

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario


def scenario(**subscription: float) -> topologies.Scenario:
    """An event every 0.1 s, 52 of them in the window from 5.3 s to 10.4 s."""
    return topologies.build(
        {
            "run": {"duration": 10.7, "warm_up": 5.3, "grace": 0.3, "deadline": 0.3, "capture": False},
            "mobility": {"model": "static", "positions": [[0, 0], [100, 0]]},
            "workload": {
                "publish": [{"hosts": [0], "at": 5, "every": 0.1, "event": {"kind": "a"}}],
                "subscribe": [{"hosts": [1], "filter": 'kind = "a"', **subscription}],
            },
        }
    )


@pytest.mark.extended
@pytest.mark.parametrize("at, until, expected", [(5.9, 6.6, 2), (7.9, 8.7, 3), (8.3, 9.1, 3)])
def test_a_subscription_from_the_grace_to_the_deadline_is_enough(at, until, expected):
    assert measure_scenario(scenario(at=at, until=until))["numbers"]["expected"] == expected


@pytest.mark.extended
def test_regular_events_fill_the_bins_evenly_up_to_the_end_of_the_window(tmp_path):
    result = analyse_run(runner.run(scenario(), tmp_path / "run"))
    assert result.breakdown.bins["expected"].tolist() == [*[1] * 50, 2]


@pytest.mark.extended
def test_the_analysis_has_the_same_edges(tmp_path):
    path = runner.run(scenario(at=8.3, until=9.1), tmp_path / "run")
    assert analyse_run(path).numbers["expected"] == 3
