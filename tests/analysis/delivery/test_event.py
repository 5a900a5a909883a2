"""The records of one event."""

import pytest

from roamcast.analysis.delivery.event import PublishedEvent, publication_time
from roamcast.analysis.delivery.evidence import EventTrace


@pytest.mark.parametrize(
    ("value", "kind"), [({"n": None, "s": "A.0"}, "A.0"), ({"n": 7.0}, "7"), ({"b": False}, "false"), ({}, None)]
)
def test_the_kind_is_text(value, kind):
    attributes = [{"name": "other", "value": {"s": "x"}}, {"name": "kind", "value": value}]
    assert PublishedEvent("0.1.1", {"published": [(1, 0, "app", attributes, 0, None)]}).kind == kind


def test_the_earliest_of_repeated_records_counts():
    records = {
        "published": [(t, 0, "app", [{"name": name}], 0, 10) for t, name in [(3, "a"), (2, "b"), (2, "c")]],
        "forwarded": [(t, 0, None, ["link"], None) for t in (4, 5)],
    }
    event = PublishedEvent("0.1.1", records)
    assert (publication_time(records), event.published, event.expires) == (2, 2, 12)
    assert (EventTrace(event).seen, EventTrace(event).queued) == ({0: 2}, {(0, "link"): 4})
