"""A publisher's advertisement covers all its events, and not much more."""

from types import SimpleNamespace

from roamcast.emulation.workload import advertisements
from roamcast.emulation.workload.advertisements import DESTINATION
from roamcast.topologies.scenario.schema.workload import Publish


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


def test_the_generator_is_advertised_by_its_kinds_and_choices_but_leaves_continuous_values_open():
    event = Publish.model_validate({"event": {"room": {"choice": [1, 2]}, "value": {"normal": [0, 1]}}}).event
    advertised = advertisements.for_generator(["k00", "k01"], event)
    events = [{"kind": kind, "room": room, "value": 99.0} for kind, room in (("k01", 2), ("k02", 2), ("k01", 3))]
    assert list(map(advertised.matches, events)) == [True, False, False]
    own_kind = advertisements.for_generator(["k00"], {"kind": "mine"})
    assert [own_kind.matches({"kind": kind}) for kind in ("mine", "k00")] == [True, False]
