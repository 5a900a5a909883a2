"""What broke, in words."""

import pytest

from roamcast.analysis.report.disruption_text import describe


@pytest.mark.parametrize(
    ("kind", "cause", "broke", "text"),
    [
        ("startup", "start", 0.0, "the network started up"),
        ("startup", "start", 9.0, "host fay started"),
        ("host", "crash", 9.0, "host fay crashed"),
        ("host", "stop", 9.0, "host fay stopped"),
        ("link", "radio", 9.0, "the tree link between fay and 5 broke"),
        ("link", "exchange", 9.0, "the tree link between fay and 5 was closed"),
        ("client", "radio", 9.0, "client fay lost its broker 5"),
        ("client", "broker_down", 9.0, "client fay lost its broker 5, which went down"),
        ("partition", "radio", 9.0, "hosts fay and 5 lost the last contact between their parts"),
    ],
)
def test_a_break_is_named_by_its_kind_or_its_cause(kind, cause, broke, text):
    assert describe({"kind": kind, "cause": cause, "broke": broke, "host": 3, "peer": 5}, {3: "fay"}) == text
