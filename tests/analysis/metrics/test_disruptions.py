"""The outages among hand-written disruptions."""

import math

import pytest

from roamcast.analysis.definitions.facts import Outages
from roamcast.analysis.metrics.disruptions import outage_facts
from tests.analysis.support.memory_tables import frame

NAN = math.nan
COLUMNS = "kind outcome broke noticed outage_seconds reunited no_path_seconds"


def test_only_rows_with_an_outage_count_and_a_censored_one_is_no_repair():
    rows = frame(
        COLUMNS,
        ("link", "repair", 10.0, 10.5, 8.0, True, 3.0),
        ("link", "repair", 20.0, 21.0, 1.0, True, 0.0),
        ("host", "restart", 30.0, 34.0, 2.0, True, 5.0),
        ("link", "open", 40.0, NAN, 3.0, False, 0.0),
        ("link", "merge", 50.0, NAN, 4.0, True, 0.0),
        ("link", "contact", 60.0, 69.0, NAN, None, 2.0),
        ("link", "open", 70.0, 79.0, NAN, None, 9.0),
        ("client", "contact", 80.0, 89.0, NAN, None, 1.0),
    )
    times = {"median": 4, "p95": 8, "worst": 8, "noticed": 1}
    expected = Outages(counted=5, departures=1, prompt=0.4, censored=1, no_path=2, returned=1, **times)
    assert outage_facts(rows) == pytest.approx(expected)


@pytest.mark.parametrize(("longest", "reunited", "prompt"), [(1.5, True, 1), (1.5, False, NAN), (2.5, False, 0.5)])
def test_the_share_of_prompt_repairs_is_unknown_if_the_longest_outage_was_cut_short_early(longest, reunited, prompt):
    rows = frame(
        COLUMNS, ("link", "open", 0.0, 0.0, longest, reunited, 0.0), ("link", "repair", 0.0, 0.0, 1.0, True, 0.0)
    )
    assert outage_facts(rows).prompt == pytest.approx(prompt, nan_ok=True)
