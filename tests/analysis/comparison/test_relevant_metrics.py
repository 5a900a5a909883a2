"""The metrics that a comparison adds for its keys."""

import pytest

from roamcast.analysis.comparison.relevant_metrics import following_keys
from tests.analysis.support.summaries import samples

MEASURED = {"outage_median": 1.0, "misordered": 1.0, "recovery_share": 0.1, "availability": 0.9}


@pytest.mark.parametrize(
    ("keys", "numbers", "added"),
    [
        (["radio.loss"], {}, []),
        (["node.hello_interval"], {}, ["outage_median"]),
        (["node.backfill", "node.gossip_interval"], {}, ["recovery_share"]),
        (["node.gossip_interval"], {}, ["recovery_share"]),
        (["radio.loss"], {"host_churn": 2.0}, ["availability"]),
    ],
)
def test_a_metric_is_added_once_if_its_key_differs_and_any_run_has_a_value(keys, numbers, added):
    runs = samples([0.5], dict.fromkeys(keys, 1)) + samples([MEASURED | numbers], dict.fromkeys(keys, 2))
    assert following_keys(runs) == added
