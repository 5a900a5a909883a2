"""Malformed distributions, log columns and host tables are refused."""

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


def test_an_empty_burst_is_refused():
    with pytest.raises(ScenarioError, match="burst"):
        load(STILL + "workload.publish = [{burst = 0.5, event = {a = 1}}]")


@pytest.mark.parametrize("draw", ["uniform = [-1e308, 1e308]", "choice = [1, 2], weights = [1e308, 1e308]"])
def test_a_distribution_that_overflows_is_refused(draw):
    with pytest.raises(ScenarioError):
        load(f"{STILL}workload.event.a = {{{draw}}}")


@pytest.mark.parametrize("header", ['time, host, "a"', "time,host:number,a"])
def test_quotes_and_types_do_not_become_part_of_a_column_name(header):
    write("x.csv", f"{header}\n20,1,5\n")
    [row] = load(STILL + 'workload.log = "x.csv"').logged_publications()
    assert (row.time, row.host, row.event) == (20, 1, {"a": 5})


def test_a_stray_key_next_to_the_table_of_a_host_is_refused():
    with pytest.raises(ScenarioError, match="found 5"):
        topologies.build({"hosts": {"each": 5, "0": {"node": True}}, "mobility": {"positions": [[0, 0], [1, 1]]}})
