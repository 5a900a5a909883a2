"""A scenario on top of another says what it displaces, and what it inherits from a value that it replaces."""

from __future__ import annotations

import pytest

import topologies
from topologies import study

BASE = """
[run]
duration = 60
[mobility]
trace = "a.csv"
start = 100
length_unit = "ft"
[workload.event]
size = { choice = [1, 2], weights = [9, 1] }
[workload]
kinds = 2
[[workload.publish]]
event = { kind = "k00" }
[[faults]]
at = 5
host = 1
action = "crash"
"""
CRASH = '[[faults]]\naction = "crash"\nhost = {}\nat = 5\n'


@pytest.fixture
def top(tmp_path):
    rows = "".join(f"{t},{host},{t + 30 * host},0\n" for t in range(0, 201, 5) for host in range(3))
    for name in ("a.csv", "b.csv"):
        (tmp_path / name).write_text("time,node,x,y\n" + rows)
    (tmp_path / "base.toml").write_text(BASE)
    return tmp_path / "top.toml"


def said(scenario):
    return [note for note in topologies.notes(scenario) if "inherit" in note]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        (CRASH.format(2), "faults: this list replaces the one that it would inherit, which drops 1 of its 1 tables"),
        (CRASH.format(2) + CRASH.format(1), None),
        ("faults = []", None),
        ("[[workload.publish]]\nevent = { a = 1 }", "workload.publish: this list replaces"),
        ("workload.event.size = { choice = [3, 4] }", "workload.event.size.choice: the new value inherits weights"),
        ("workload.event.size = { choice = [3, 4], weights = [] }", None),
        ('mobility.trace = "b.csv"', "mobility.trace: the new value inherits start, length_unit from"),
        ('mobility = { trace = "b.csv", start = 0, length_unit = "m" }', None),
        ('mobility.trace = "a.csv"', None),
    ],
)
def test_a_file_on_top(top, text, told):
    top.write_text(f'base = "base.toml"\n{text}')
    assert [note[: len(told or "")] for note in said(topologies.load(top))] == [told] * (told is not None)


def test_a_value_from_outside_and_a_setting_of_a_study(top):
    key = "workload.event.size.choice"
    top.write_text(f'base = "base.toml"\nseeds = "1-2"\n[grid]\n{key} = [[1, 2], [3, 4]]')
    same, other = (setting.scenario for setting in study.load(top).settings)
    assert not said(same) and said(other) == said(topologies.load(top.with_name("base.toml"), {key: [3, 4]})) != []
