"""Valid workloads whose authors more likely meant something else."""

from __future__ import annotations

import random

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.workload import sampling
from roamcast.topologies.schema.distributions import Walk


def notes(wanted="*", **publish):
    workload = {"subscribe": [{"filter": wanted}], "publish": [{"every": 2, "event": {"v": "40"}} | publish]}
    tables = {"run": {"duration": 60}, "mobility": {"positions": [[0, 0], [50, 0]]}, "workload": workload}
    return "\n".join(runner.notes(topologies.build(tables)))


@pytest.mark.parametrize(("values", "doubted"), [([100, 1.2], True), ([1, 100], True), ([1, 2, 3], False)])
def test_two_numbers_for_zipf_are_no_parameters(values, doubted):
    draw = {"zipf": values}
    for publish in ({"event": {"v": draw}}, {"payload": draw}, {"on": draw, "off": 5}):
        assert ("draws only these two" in notes(**publish)) == doubted
    assert not notes(event={"v": {"zipf": ["a", "b"]}})


@pytest.mark.parametrize(
    ("wanted", "doubted"),
    [
        ('v > "30"', True),
        ('v > "30 C"', True),
        ('v > "10:00"', True),
        ('v > "1.9.0"', True),
        ('v > "2026-01"', False),
        ('v = "40"', False),
        ('v < "a"', False),
    ],
)
def test_a_bound_in_quotes_is_no_number(wanted, doubted):
    assert ("letter by letter" in notes(wanted)) == doubted


@pytest.mark.parametrize(
    ("values", "note", "doubted"),
    [
        (range(0, 100, 10), "only these two", True),
        ([20, 40, 60] * 3, "only these two", False),
        ([990, "1.010"], "separates thousands", True),
        ([1, 1.125, 1.25], "separates thousands", False),
    ],
)
def test_logged_numbers_that_are_easy_to_misread(tmp_path, values, note, doubted):
    (log := tmp_path / "log.csv").write_text("time,host,v\n" + "".join(f"{t},0,{v}\n" for t, v in enumerate(values)))
    workload = {"subscribe": [{"filter": "v in [20, 60]"}], "log": str(log)}
    tables = {"run": {"duration": 60}, "mobility": {"positions": [[0, 0], [50, 0]]}, "workload": workload}
    assert (note in "".join(runner.notes(topologies.build(tables)))) == doubted


@pytest.mark.parametrize(
    ("wanted", "values", "absent"),
    [
        ('v in ["tmep", "wind"]', {"choice": ["temp", "wind"]}, '"tmep"'),
        ('v in ["1", 2]', {"zipf": 3}, '"1"'),
        ("v in [1,500]", {"choice": [1, 1500]}, "500"),
        ("v in [true, 2]", {"choice": [1, 2]}, "true"),
        ('v != "Temp"', {"choice": ["temp", "wind"]}, '"Temp"'),
        ('v in ["temp", "wind"]', {"choice": ["temp", "wind", "rain"]}, None),
        ("v in [1, 2]", {"choice": [1.0, 2.0]}, None),
        ("v in [1, 2]", {"uniform": [0, 5]}, None),
        ('v in ["a", "b"]', "c", None),  # which has a note of its own
    ],
)
def test_a_listed_value_that_no_event_has_gets_a_note(wanted, values, absent):
    told = notes(wanted, event={"v": values})
    assert f"no event has v = {absent}," in told if absent else "no event has" not in told


def test_a_walk_begins_exactly_at_its_first_value():
    assert sampling.sampler(Walk(walk=(0.1, 0.5), within=(-10, 40)))(random.Random(1)) == 0.1
