"""Runs over contact traces have the same links as the original movement, and no invented positions."""

import io
import tomllib
from pathlib import Path

import pytest
from pyarrow import csv

from roamcast import mobility, topologies
from roamcast.analysis.io import run as analysed
from roamcast.analysis.io.provenance import provenance
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import html
from roamcast.emulation import runner
from roamcast.experiments.studies import backends
from roamcast.mobility import Trajectory
from tests.support import netns, runs

RUN = {"duration": 30, "deadline": 2, "capture": False}


def contact_scenario(folder: Path, text: str, **tables) -> topologies.Scenario:
    (folder / "t.contacts").write_text(text)
    return topologies.build({"run": dict(RUN), "mobility": {"trace": "t.contacts"}} | tables, folder / "s.toml")


def records(path: Path) -> dict[str, bytes]:
    return {name: content for name, content in runs.contents(path).items() if name.endswith(".jsonl")}


@pytest.mark.expensive
def test_a_run_over_contacts_equals_the_run_over_their_movement(tmp_path):
    walk = mobility.random_waypoint(7, (350, 350), (10, 20), (0, 1), 30, 1)
    first, *others = walk.trajectories
    walk = walk.replace(trajectories=[Trajectory(first.times, first.points, [4, 15, 20, 99]), *others])
    mobility.write(walk, tmp_path / "t.movements")

    def scenario(**motion) -> topologies.Scenario:
        tables = {"run": dict(RUN), "mobility": motion, "radio": {"loss": 0.05}, "workload": {"kinds": 3, "roam": [6]}}
        return topologies.build(tables, tmp_path / "s.toml")

    moving = scenario(trace="t.movements", origin=[50.7, 7.1])
    mobility.write(moving.movement(), tmp_path / "t.conn", radius=150)
    meeting = scenario(trace="t.conn")
    moved = runner.run(moving, tmp_path / "moved")
    met = runner.run(meeting, tmp_path / "met")
    assert records(met) == records(moved)
    assert len(runs.of_kind(met, "radio_down")) > 20
    assert runs.contents(runs.run(met / "scenario.toml", tmp_path / "again")) == runs.contents(met)
    assert runs.manifest(moved)["origin"] == {"latitude": 50.7, "longitude": 7.1}
    assert topologies.load(moved / "scenario.toml").movement().origin == (50.7, 7.1)

    found = analyse_run(analysed.read(met))
    assert len(found.moves)
    assert found.moves["speed"].isna().all()
    params = {"scenario": tomllib.loads(meeting.to_toml()), "run_id": "a", "setting": "", "folder": None}
    numbers = backends.run_and_analyse(params)["numbers"]
    assert numbers["delivered"] == found.numbers["delivered"] > 0
    page = html.render(found)
    assert "no positions, so there is no map" in page
    assert '<canvas id="map"' not in page
    assert "range 150 m" not in page
    assert not found.tables.read("outcomes")["speed"].drop_null()


def test_each_window_of_a_trace_is_repeatable_and_has_its_own_hash(tmp_path):
    text = "a b 0 100\na b 125 200\nb c 0 200\na c 0 900\n"
    paths = []
    for start, changes in ((101, [24, 24]), (190, [0, 0, 10, 10]), (300, [])):
        scenario = contact_scenario(
            tmp_path, text, hosts={"count": 2}, mobility={"trace": "t.contacts", "start": start}
        )
        paths.append(path := runner.run(scenario, tmp_path / str(start)))
        assert [row["t"] for row in runs.of_kind(path, "radio_up", "radio_down")] == changes
        assert runs.contents(runs.run(path / "scenario.toml", tmp_path / f"again-{start}")) == runs.contents(path)
    assert len({provenance(analysed.read(path))["sha256.contacts"] for path in paths}) == 3


@pytest.mark.parametrize(
    "tables",
    [
        {"radio": {"range": 80}},
        {"radio": {"model": "log_distance"}},
        {"run": RUN | {"world": "mininet"}, "mininet": {"cli": True}},
    ],
)
def test_settings_that_need_positions_are_refused(tmp_path, tables):
    with pytest.raises(topologies.ScenarioError, match="with a contact trace, which has no positions"):
        contact_scenario(tmp_path, "0 1 0 30\n", **tables)


def test_notes_are_about_contacts_and_not_about_movement(tmp_path):
    faults = [{"at": 1, "link": [0, other], "action": "cut"} for other in (1, 2)]
    [warning] = runner.warnings(contact_scenario(tmp_path, "0 1 20 30\n1 2 50 60\n", faults=faults))
    assert (warning.code, warning.key) == ("ineffective-fault", "faults[1]")


@pytest.mark.expensive
class TestInNamespaces:
    pytestmark = netns.NETNS_MARKS

    def test_frames_pass_only_during_contacts(self, tmp_path):
        tables = tomllib.loads(netns.CHAIN)
        scenario = contact_scenario(
            tmp_path, "0 1 0 1.5\n1 2 2 5\n", run=tables["run"] | {"duration": 4}, node=tables["node"]
        )
        path = runner.run(scenario, tmp_path / "run")
        assert [row["t"] for row in runs.of_kind(path, "radio_up", "radio_down")] == [0, 0, 1.5, 1.5, 2, 2]
        met = {(row["node"], row["neighbor"], row["t"] > 1.99) for row in runs.of_kind(path, "neighbor_up")}
        assert met == {(0, 1, False), (1, 0, False), (1, 2, True), (2, 1, True)}
        assert runs.manifest(path)["fidelity"]["positions"]["samples"] == 4

    def test_hosts_start_after_a_library_has_registered_a_fork_handler(self, tmp_path):
        csv.read_csv(io.BytesIO(b"a\n1\n"))  # as the ns-2 reader does; Arrow then renews a pipe at every fork
        short = {"duration": 1, "deadline": 0.1, "world": "netns"}
        path = runner.run(contact_scenario(tmp_path, "0 1 0 5\n", run=short), tmp_path / "run")
        assert len(runs.of_kind(path, "node_started")) == 2


@pytest.mark.expensive
@pytest.mark.parametrize("carry", ["epidemic", "none"])
def test_waiting_events_use_the_whole_contact(tmp_path, carry):
    """A bus stops for 30 s at a kiosk with 16 files, which take about 20 s at 2 Mbit/s."""
    files = {"hosts": ["kiosk"], "at": 30, "every": 2, "until": 60.5, "payload": 250_000, "event": {"kind": "file"}}
    scenario = contact_scenario(
        tmp_path,
        "# roamcast duration 200\nkiosk bus 100 130\n",
        run={"duration": 200, "deadline": 135},
        radio={"base_rate": 2e6, "data_rate": 2e6},
        node={"carry": carry, "cache_bytes": 5_000_000},
        workload={"subscribe": [{"hosts": ["bus"], "filter": 'kind = "file"'}], "publish": [files]},
    )
    assert backends.measure_scenario(scenario)["records"]["delivered"] == 16


@pytest.mark.expensive
def test_the_rare_reports_of_isolated_carriers_cause_no_warning(tmp_path):
    def warnings(backoff: bool) -> set[str]:
        node = {"carry": "epidemic", "beacon_backoff": backoff}
        scenario = contact_scenario(tmp_path, "0 1 0 10\n1 2 190 200\n", node=node, run=RUN | {"duration": 200})
        result = analyse_run(analysed.read(runner.run(scenario, tmp_path / str(backoff))))
        return {item.code for item in result.diagnostics}

    assert warnings(backoff=True) == warnings(backoff=False)
