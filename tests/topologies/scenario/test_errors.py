"""The wording of a scenario's errors."""

from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.mobility import TraceError
from roamcast.topologies import Scenario, ScenarioError
from roamcast.topologies.scenario import study
from roamcast.topologies.scenario.errors import suggest
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.schema_errors import describe_key
from tests.support.inputs.scenarios import chain, flow


@pytest.mark.parametrize(
    ("count", "more", "last"),
    [(20, 0, "p19"), (21, 0, "and 1 more problem; fix these first"), (22, 5, "and 7 more problems; fix these first")],
)
def test_the_message_shows_twenty_problems_and_counts_the_rest(count, more, last):
    lines = str(ScenarioError((f"p{k}" for k in range(count)), more)).splitlines()
    assert (lines[:20], lines[-1]) == ([f"p{k}" for k in range(20)], last)


@pytest.mark.parametrize("count", [22, 40, 41, 70])
@pytest.mark.parametrize("kind", ["scenario", "study"])
def test_each_mistake_of_a_file_is_either_shown_or_counted(tmp_path, kind, count):
    mistakes = "".join(f"q{k} = 1\n" for k in range(count))
    (tmp_path / "scenario.toml").write_text(f"mobility.positions = [[0, 0]]\n[run]\nduration = 60\n{mistakes}")
    (tmp_path / "study.toml").write_text(f'base = "scenario.toml"\nseeds = "1"\n{mistakes}')
    load = topologies.load if kind == "scenario" else study.load
    with pytest.raises(ScenarioError) as caught:
        load(tmp_path / f"{kind}.toml")
    assert str(caught.value).splitlines()[20:] == [f"and {count - 20} more problems; fix these first"]


@pytest.mark.parametrize(
    ("overrides", "problem"),
    [
        ({"duration": 5}, 'duration: found an unknown key; did you mean "run.duration"?'),
        ({"node.keys": "x"}, 'set node.secret = "emulated"'),
        (flow(rate=4), 'workload.publish[0].rate: found an unknown key; use "every"'),
        ({"run.window": [5]}, "run.window: found [5]; expected a longer list (s: events published"),
        ({"run.seed": 2**63}, f"expected below {2**63}"),
        ({"run.name": "x" * 65}, "expected at most 64 characters"),
        ({"run.name": "a\tb"}, "expected a name without control characters"),
        ({"hosts.1.position": [1, 2, 3, 4]}, "hosts.1.position: found [1, 2, 3, 4]; expected at most 3 of them"),
        ({"workload.flows": {"every": 0}}, "workload.flows.every: found 0; expected 0.001 or more"),
        ({"workload.flows": [{}, {"every": 0}]}, "workload.flows[1].every: found 0"),
        ({"faults": [{"at": 1, "action": "corrupt", "host": 1}]}, "a corruption takes hosts = [...]"),
        ({"faults": [{"at": 1, "action": "corupt"}]}, 'faults[0].action: found "corupt"; expected "corrupt"'),
        (
            {"devices": {}, "scenario": "walk.toml"},
            "a fleet file; use `roamcast fleet`, or give its scenario, walk.toml",
        ),
    ],
)
def test_a_mistake_gets_the_hint_that_fits_it(overrides, problem):
    with pytest.raises(ScenarioError) as caught:
        chain(overrides)
    [line] = caught.value.problems
    assert problem in line


def test_a_long_list_of_known_words_is_cut():
    assert suggest("?", (f"k{k}" for k in range(35))).endswith("k30, k31 and 3 more, in docs/reference/scenario.md")


def test_the_error_of_a_reader_names_the_file_the_line_and_the_table_of_its_option():
    error = TraceError(Path("deep/x.csv"), 7, 'found "1,5"; use decimal = ","')
    reworded = InputError.of_file(error, "churn")
    assert (reworded.found, reworded.hint) == ('"1,5" in line 7 of x.csv', 'use decimal = "," (in [churn])')


def test_a_key_is_described_with_its_unit_also_in_a_list_and_as_an_alias():
    assert describe_key("workload.publish[2].gap", Scenario) == ("s", "interval between the events of a burst")
    assert describe_key("mobility.maxpause", Scenario) == ("s", "the second number of mobility.pause")
    assert describe_key("radio.links[0].from", Scenario) == ("", "the sender, by id or name")
