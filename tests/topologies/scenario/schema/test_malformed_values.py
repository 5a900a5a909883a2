"""Malformed distributions, log columns and host tables are refused."""

from __future__ import annotations

from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.topologies import ScenarioError

STILL = "run.duration = 60\nmobility.positions = [[0, 0], [90, 5], [170, 40]]\n"


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    return Path(name)


def load(text):
    return topologies.load(write("x.toml", text))


@pytest.mark.parametrize(
    "text, said", [('log = "x.csv"', "host:number"), ("publish = [{burst = 0.5, event = {a = 1}}]", "burst")]
)
def test_a_typed_host_column_and_an_empty_burst_are_refused(text, said):
    write("x.csv", "time,host:number,a\n20,1,5\n")
    with pytest.raises(ScenarioError, match=said):
        load(f"{STILL}workload.{text}")


@pytest.mark.parametrize("draw", ["uniform = [-1e308, 1e308]", "choice = [1, 2], weights = [1e308, 1e308]"])
def test_a_distribution_that_overflows_is_refused(draw):
    with pytest.raises(ScenarioError):
        load(f"{STILL}workload.event.a = {{{draw}}}")


def test_quotes_do_not_become_part_of_a_column_name():
    write("x.csv", 'time, host, "a"\n20,1,5\n')
    with pytest.raises(ScenarioError, match="quotes"):
        load(STILL + 'workload.log = "x.csv"')


def test_a_stray_key_next_to_the_table_of_a_host_is_refused():
    with pytest.raises(ScenarioError, match="found 5"):
        topologies.build({"hosts": {"each": 5, "0": {"node": True}}, "mobility": {"positions": [[0, 0], [1, 1]]}})
