"""A publisher's advertisement covers all its events, and not much more."""

from types import SimpleNamespace

from roamcast.emulation.workload import advertisements
from roamcast.emulation.workload.advertisements import DESTINATION


def test_a_log_is_advertised_by_the_attributes_that_all_its_rows_have():
    events = [{"kind": "a", "level": 1}, {"kind": "b"}, {"kind": "c", "level": 2}]
    advertised = advertisements.for_log([SimpleNamespace(event=event) for event in events])
    assert [advertised.matches(event) for event in [*events, {"kind": "d"}]] == [True, True, True, False]


def test_a_flow_is_advertised_for_each_of_its_destinations():
    advertised = advertisements.for_flow([1, 3])
    assert [advertised.matches({DESTINATION: host}) for host in range(4)] == [False, True, False, True]


def test_a_table_is_advertised_by_its_constants():
    advertised = advertisements.for_table({"kind": "a", "level": 2})
    assert [advertised.matches({"kind": "a", "level": level}) for level in (2, 3)] == [True, False]
