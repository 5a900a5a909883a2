"""The sentences on a study's best settings."""

import pytest

from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.definitions.registry import require_metric
from roamcast.analysis.report.studies import best_settings
from tests.analysis.support.summaries import samples

LOW = [0.50, 0.52, 0.51]
HIGH = [0.90, 0.91, 0.95]
NOISY = [0.99, 0.80, 0.91]


@pytest.mark.parametrize(
    ("key", "values", "sentence"),
    [
        ("ratio", [LOW, HIGH], "Highest packet delivery ratio: b (92.0 %)."),
        ("latency_mean", [HIGH, LOW], "Lowest mean end-to-end delay: b (510 ms)."),
        ("ratio", [NOISY, LOW, HIGH], "Highest packet delivery ratio: c (92.0 %), but the runs cannot tell it from a."),
        ("ratio", [[0.5], [0.9]], "Highest packet delivery ratio: b (90.0 %), but the runs cannot tell it from a."),
        ("ratio", [LOW, LOW], "Highest packet delivery ratio: all are equal (51.0 %)."),
    ],
)
def test_the_best_setting_is_named_with_those_that_may_be_as_good(key, values, sentence):
    groups = [RunGroup(label, samples([{key: x} for x in own], {})) for label, own in zip("abc", values)]
    assert best_settings.describe(require_metric(key), [groups]) == sentence


def test_each_block_has_its_own_best_and_many_close_settings_are_counted():
    def block(**values):
        return [RunGroup(label, samples(own)) for label, own in values.items()]

    close = block(a=NOISY, b=HIGH, c=NOISY, d=NOISY)
    constant = block(e=[0.5, 0.75], f=[0.25, 0.5], g=[float("nan")])
    assert best_settings.describe(require_metric("ratio"), [close, constant]) == (
        "Highest packet delivery ratio, in each block of the comparison: "
        "b (92.0 %), but the runs cannot tell it from 3 others; e (62.5 %)."
    )
