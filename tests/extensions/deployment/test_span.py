"""The results of a fleet cover its scenario, whenever the nodes are started and stopped."""

import json
import tomllib

import pytest

from roamcast.emulation.clocks.alignment import Clock, Observations
from roamcast.extensions.deployment import span
from roamcast.extensions.deployment.collect import collect
from roamcast.extensions.deployment.span import ScenarioStart, ScenarioTimes
from tests.support.inputs import walks
from tests.support.inputs.field_logs import WALK, node_records, record, with_records, with_traffic, write, written

BEGINS = WALK + 500  # The Unix time of the scenario's time 0 by the laptop's clock, which is ahead of the devices'.
NEXT_DAY = WALK + 86400


def incarnation(node: int, seconds: int, epoch: int = 100, wall: float = WALK) -> list[dict]:
    clock = record(0, node, "machine_clock", machine=f"{node}.{epoch}", monotonic_start=1000.0 * node)
    return with_records(with_traffic(node_records(node, 1 - node, epoch, wall, until=seconds - 15)), clock)


def starts(zero: float, epoch: int = 100, is_resumed: bool = False) -> dict:
    """Return the starts of both nodes, for a scenario that begins `zero` s after the nodes."""
    return {(node, epoch): ScenarioStart(1000.0 * node + zero, is_resumed) for node in range(2)}


def collected(folder, log, known_starts, **options):
    folder.mkdir(exist_ok=True)
    cards = write(folder / "in", n0=log(0), n1=log(1))
    return collect([cards], folder / "run", times=ScenarioTimes(BEGINS, 60.0, known_starts), **options)


def date(result) -> float:
    return json.loads((result.path / "manifest.json").read_text())["epoch"]


def test_the_run_is_the_same_however_late_the_fleet_is_stopped(tmp_path):
    soon = collected(tmp_path / "soon", lambda node: incarnation(node, 105), starts(25))
    late = collected(tmp_path / "late", lambda node: incarnation(node, 200), starts(25))
    assert written(soon.path) == written(late.path)
    assert sum(item["kind"] == "traffic" for item in written(late.path)[0]) == 60
    assert next(item["t"] for item in written(late.path)[0] if item.get("event") == "0.100.26") == pytest.approx(1)
    assert tomllib.loads((late.path / "scenario.toml").read_text())["run"]["duration"] == 60
    assert date(late) == BEGINS


def test_an_early_stop_ends_the_run(tmp_path):
    assert collected(tmp_path, lambda node: incarnation(node, 55), starts(25)).duration == pytest.approx(30)


def test_a_stop_before_the_scenario_keeps_the_records(tmp_path):
    result = collected(tmp_path, lambda node: incarnation(node, 20), starts(25))
    assert result.duration == pytest.approx(20)
    assert "found no run of the scenario" in result.notes[0]


def test_a_power_cut_after_the_scenario_is_no_early_end(tmp_path):
    result = collected(tmp_path, lambda node: incarnation(node, 100 + 100 * node)[:-1], starts(25))
    assert not result.early_ends


def test_a_rebooted_device_does_not_shift_the_start(tmp_path):
    known = starts(25) | {(0, 100): ScenarioStart(5.0, is_resumed=True)}
    assert collected(tmp_path, lambda node: incarnation(node, 55), known).duration == pytest.approx(30)


def test_a_given_start_is_that_of_the_first_node(tmp_path):
    result = collected(tmp_path, lambda node: incarnation(node, 55), starts(25), start=NEXT_DAY)
    assert date(result) == pytest.approx(NEXT_DAY + 25, abs=0.1)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("switched_off", "walk", "duration", "start"),
    [(20, None, 40, NEXT_DAY), (20, 1, 20, BEGINS), (55, None, 55, BEGINS), (70, None, 60, BEGINS)],
)
def test_the_walk_with_most_of_the_scenario_counts_and_the_laptop_dates_only_the_first(
    tmp_path, switched_off, walk, duration, start
):
    def log(node):
        return incarnation(node, 25 + switched_off) + incarnation(node, 150, epoch=7, wall=NEXT_DAY)

    result = collected(tmp_path, log, starts(25) | starts(-switched_off, epoch=7, is_resumed=True), walk=walk)
    assert (result.duration, date(result)) == pytest.approx((duration, start), abs=0.1)


@pytest.mark.parametrize(("known_starts", "duration", "window"), [(starts(5), 15, [5, 11]), ({}, 20, [2, 16])])
def test_the_run_has_the_scenarios_settings_but_its_window_only_in_its_time(tmp_path, known_starts, duration, window):
    settings = {"seed": 7, "warm_up": 2, "deadline": 4, "grace": 3}
    keys = {f"run.{key}": value for key, value in settings.items()}
    scenario = walks.scenario(tmp_path, keys | {"run.window": [5, 40], "node.leader_interval": 3})
    result = collected(tmp_path, lambda node: incarnation(node, 20), known_starts, scenario=scenario)
    tables = tomllib.loads((result.path / "scenario.toml").read_text())
    assert {key: tables["run"][key] for key in settings} == settings
    assert (tables["run"]["duration"], tables["run"]["window"]) == (duration, window)
    assert tables["node"]["leader_interval"] == 3


def test_the_median_device_gives_the_start_and_only_the_incarnations_of_that_time_count():
    lives = {(0, 1): (0, 500), (1, 1): (5, 30), (2, 1): (8, 10), (3, 1): (90, 10)}  # start and uptime
    clocks = {name: Clock((0.0,), (start,), "", 0.0) for name, (start, _) in lives.items()}
    network = {name: Observations(0, uptime, machine="a", zero=1000 * name[0]) for name, (_, uptime) in lives.items()}
    known = {(node, 1): ScenarioStart(1000 * node + local, False) for node, local in [(0, 29), (1, 15), (2, 11)]}
    found = span.of_scenario(ScenarioTimes(BEGINS, 60.0, known), clocks, network)
    assert found[1:] == (20, 60, False)
    assert {name: clock.run_time(0) for name, clock in found.clocks.items()} == {(0, 1): -20, (1, 1): -15}
    records = [((0, 1), record(t, 0, kind)) for t, kind in [(0, "traffic"), (0, "a"), (60, "b"), (61, "c"), (62, "d")]]
    trimmed = [one for _, one in found.trim(records)]
    assert trimmed == [record(0, 0, "a"), record(60, 0, "b"), record(60, 0, "node_stopped", epoch=1)]
