"""Events and subscriptions that coincide with a start, a stop, a freeze or each other: runs do what `check` says."""

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from tests.support import runs
from tests.support.netns import LIMITS, needs_netns
from tests.support.real_time import safety

TEXT = """
[run]
duration = 3
deadline = 1
grace = 0
{more}
[mobility]
positions = [[0, 0], [50, 0], [0, 50]]
[[workload.subscribe]]
filter = "due >= 0"
"""
PLAN = ((0, 0), (1, 1), (1, 2), (2, 1))  # host, when its event is due
RESTART = ((1, 1, "crash"), (1, 2, "start"))


def scenario(folder, faults, more=""):
    rows = [f"[[workload.publish]]\nhosts = [{host}]\nat = {at}\nevent.due = {at}\n" for host, at in PLAN]
    rows += [f'[[faults]]\nhost = {host}\nat = {at}\naction = "{action}"\n' for host, at, action in faults]
    return runs.scenario_file(folder, TEXT.format(more=more) + "".join(rows))


def test_coinciding_actions_in_the_simulator(tmp_path):
    loaded = topologies.load(scenario(tmp_path, RESTART))
    records = []
    observe(loaded, lambda t, node, kind, fields: records.append((kind, node, t)), None)
    assert sorted((node, t) for kind, node, t in records if kind == "published") == [(0, 0), (1, 2), (2, 1)]


@pytest.mark.expensive
@pytest.mark.real_time
@needs_netns
def test_coinciding_actions_in_real_time(tmp_path):
    path = scenario(tmp_path, (*RESTART, (2, 0.5, "freeze"), (2, 1.5, "thaw")), f'world = "netns"\n{LIMITS}')
    published = {record["node"]: record["t"] for record in runs.of_kind(runs.run(path, tmp_path / "run"), "published")}
    assert published.keys() == {0, 1, 2}
    assert published[1] >= 2
    assert published[2] >= 1.5


@pytest.mark.expensive
@pytest.mark.real_time
@needs_netns
def test_an_instant_restart_repeats_no_event_and_loses_no_freeze(tmp_path):
    faults = ((2, 0.5, "stop"), (2, 0.5, "start"), (2, 0.5, "freeze"), (2, 2, "thaw"), (1, 1, "stop"), (1, 1, "start"))
    run = runs.run(scenario(tmp_path, faults, f'world = "netns"\n{LIMITS}'), tmp_path / "run")
    kinds = [record["kind"] for record in runs.of_kind(run, "host_frozen", "host_thawed")]
    events = [record["event"] for record in runs.of_kind(run, "published")]
    with safety():
        assert len(events) == len(set(events))
    assert kinds == ["host_frozen", "host_thawed"]
    assert [one["event"] for one in runs.of_kind(run, "published") if one["node"] == 1] == ["1.2.1", "1.2.2"]


@pytest.mark.expensive
@pytest.mark.real_time
@needs_netns
def test_faults_also_affect_the_child_processes_of_a_command(tmp_path):
    hosts = '[hosts]\ncount = 4\ncommand = ["sh", "-c", "(sleep 1.5 && echo ran) &"]'
    faults = ((0, 0.3, "crash"), (1, 0.3, "stop"), (2, 0.3, "freeze"))
    path = scenario(tmp_path, faults, f'world = "netns"\n{LIMITS}\n{hosts}')
    run = runs.run(path, tmp_path / "run", mobility__positions=[[0, y] for y in (0, 30, 60, 90)])
    assert [(run / "programs" / f"{host}.log").read_text() for host in range(4)] == ["", "", "", "ran\n"]


@pytest.mark.parametrize("spans", [("until = 1", "at = 1"), ("at = 1", "until = 1")])
@pytest.mark.parametrize("texts", [("due = 2", "due = 2"), ("due = 2", "due=2.0")])
def test_a_subscription_that_begins_as_another_ends_survives_in_either_order(tmp_path, spans, texts):
    rows = "".join(
        f'[[workload.subscribe]]\nhosts = [1]\nfilter = "{text}"\n{span}\n' for text, span in zip(texts, spans)
    )
    path = scenario(tmp_path, ())
    records = []
    path.write_text(path.read_text().replace('[[workload.subscribe]]\nfilter = "due >= 0"\n', rows))
    observe(topologies.load(path), lambda t, node, kind, fields: records.append((kind, node, t)), None)
    assert ("delivered", 1, 2) in records
