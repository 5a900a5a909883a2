"""The events of a whole workload, and their expected number."""

import re
import tomllib
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.workload import plan
from roamcast.emulation.workload.plan import table_events
from roamcast.node.filters.location.attributes import destination_attributes
from roamcast.topologies.scenario.schema.workload import Publish
from tests.support.inputs.scenario_files import load_with_files
from tests.support.inputs.scenarios import chain, codes, flow
from tests.support.inputs.workloads import client_calls, table

PAGE = Path(__file__).resolve().parents[3] / "docs/how-to/simulate/workloads.md"
HOSTS = "[hosts]\ncount = 4\n[mobility]\narea = [100, 100]\n"


def times(end: float = 10_000.0, hosts: int = 1, host: int = 0, seed: int = 1, **keys) -> list[float]:
    row = Publish.model_validate({"event": {"a": 1}, **keys})
    return [event[0] for event in table_events(row, 0, host, host, hosts, seed, end)]


def test_the_generator_can_be_limited_in_hosts_and_time_and_add_attributes():
    keys = {"kinds": 5, "subscriptions": 1, "publish_interval": 1.0}
    plain = client_calls(table(**keys), hosts=3)
    some = client_calls(
        table(
            **keys,
            hosts=(1,),
            until=50.0,
            event={"value": Publish.model_validate({"event": {"x": {"uniform": [1, 3]}}}).event["x"]},
        ),
        hosts=3,
    )
    events = [line for line in some if isinstance(line[2], dict)]
    assert {line[1] for line in events} == {1}
    assert max(line[0] for line in events) < 50
    assert {line[2]["value"] for line in events} == {1, 2, 3}
    assert [(line[0], line[2]["kind"]) for line in events] == [
        (line[0], line[2]["kind"]) for line in plain if isinstance(line[2], dict) and line[1] == 1 and line[0] < 50
    ]


PUBLISH = "[[workload.publish]]\nevent = {{ a = {} }}\n{}\n"


@pytest.mark.expensive_after(5)
@pytest.mark.parametrize(
    "keys",
    [
        {"every": 7.0},
        {"every": 7.0, "spread": 0.0},
        {"every": 7.0, "spread": 3.0},
        {"every": 3.0, "process": "poisson"},
        {"at": 5.0},
        {"every": 5.0, "on": 20.0, "off": 10.0},
        {"every": 5.0, "burst": {"uniform": [1, 3]}, "gap": 0.0},
        {"every": 5.0, "day": 200.0},
        {"every": 5.0, "until": 333.0, "at": 50.0},
    ],
)
def test_the_expected_count_is_the_mean_of_the_drawn_counts(keys):
    hosts = 5
    seeds = 40
    end = 1000.0
    row = Publish.model_validate({"event": {"a": 1}, **keys})
    found = sum(len(times(end, hosts, host, seed, **keys)) for host in range(hosts) for seed in range(seeds))
    assert found / seeds == pytest.approx(row.expected_events(hosts, end), rel=0.02)


def test_check_counts_the_events_that_the_run_draws(tmp_path, capsys):
    from roamcast.cli import main

    (tmp_path / "x.toml").write_text(
        f"[run]\nduration = 60\n{HOSTS}[workload]\nkinds = 5\n" + PUBLISH.format("1", "every = 3\nprocess = 'poisson'")
    )
    assert main.main(["check", str(tmp_path / "x.toml")]) == 0
    scenario = topologies.load(tmp_path / "x.toml")
    count = sum(1 for _ in plan.all_events(scenario))
    assert f"4 hosts, 60 s in sim, {count} publications\n" in capsys.readouterr().out
    assert count == len([line for line in client_calls(scenario.workload, 4, end=60.0) if isinstance(line[2], dict)])
    assert count == pytest.approx(scenario.expected_events, rel=0.2)


def test_every_documented_workload_example_runs(tmp_path):
    text = PAGE.read_text()
    (tmp_path / "monday.csv").write_text(re.search(r"```\n(time,.*?)```", text, re.S)[1])
    examples = re.findall(r"```toml\n(.*?)```", text, re.S)
    assert len(examples) >= 8
    for number, example in enumerate(examples):
        names = '[hosts]\nnames = ["ann", "ben", "pump-1", "pump-2", "pump-3"]\n'
        path = tmp_path / f"x{number}.toml"
        numbers = 'numbers = "ids"\n'
        path.write_text(f"[run]\nduration = 600\n{names}{numbers}[mobility]\narea = [99, 99]\n{example}")
        scenario = topologies.load(path)
        runner.check(scenario)
        assert sum(1 for _ in plan.all_events(scenario)) > 0 or "publish" not in example
        assert tomllib.loads(scenario.to_toml())["workload"]
        assert topologies.load(_again(path, scenario)) == scenario


def _again(path: Path, scenario: topologies.Scenario) -> Path:
    again = path.with_name("again.toml")
    again.write_text(scenario.to_toml())
    return again


def test_the_planned_count_says_that_it_ignores_downtime(tmp_path):
    (tmp_path / "s.toml").write_text('[run]\nduration = 30\n[mobility]\ntrace = "a.contacts"\n')
    (tmp_path / "a.contacts").write_text("# roamcast host 1 present 0 10\n0 1 0 10\n0 2 0 30\n")
    assert plan.describe(topologies.load(tmp_path / "s.toml")).endswith("publications if no host were down")


def test_check_counts_no_events_of_hosts_without_a_node():
    tables = {"run": {"duration": 60, "world": "netns"}, "mobility": {"positions": [[0, 0], [9, 0]]}}
    tables |= {"hosts": {"1": {"node": False}}, "workload": {"publish": [{"event": {"a": 1}}]}}
    assert plan.describe(topologies.build(tables)) == "1 publication"


RUN = "[run]\nduration = 60\n"
THREE_HOSTS = RUN + "[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"


def test_the_generators_payload_changes_neither_times_nor_kinds(tmp_path):
    scenarios = (load_with_files(tmp_path, THREE_HOSTS, {"workload.payload": size}) for size in (0, 100))
    plain, padded = ([event[:2] for _, _, event in plan.all_events(one)] for one in scenarios)
    assert plain == padded != []


def test_periodic_publishers_do_not_fire_at_one_instant():
    together = chain(flow(hosts=None))
    times = [event.time for _, _, event in plan.all_events(together)]
    assert len(set(times)) == len(times) == 36
    assert codes(together) == []
    separate_tables = [{"hosts": [host], "every": 5, "event": {"a": 2}} for host in range(3)]
    assert codes(chain(flow() | {"workload.publish": separate_tables})) == ["simultaneous-events"]


def test_the_generator_and_the_tables_address_their_events():
    generator = {"workload.kinds": 2, "workload.subscriptions": 1, "workload.radius": 40, "workload.max_hops": 3}
    scenario = chain(flow(area=[1, 2, 30, 40], max_hops=5) | generator)
    events = {source: event.attributes for source, _, event in plan.all_events(scenario)}
    assert events["workload"].items() > destination_attributes(radius=40, max_hops=3).items()
    assert events["workload.publish[0]"] == {"a": 2, **destination_attributes((1, 2, 30, 40), max_hops=5)}
