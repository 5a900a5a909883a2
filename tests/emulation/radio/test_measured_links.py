"""Measured link quality is replayed, and the bound agrees with it."""

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.experiments.studies.backends import measure_scenario
from tests.support import runs
from tests.support.inputs.scenarios import SCENARIOS

WALL = SCENARIOS / "wall.toml"
pytestmark = pytest.mark.extended


def test_path_loss_cuts_the_link_also_when_the_run_is_repeated(tmp_path):
    path = runs.run(WALL, tmp_path / "run")
    assert runs.contents(runs.run(path / "scenario.toml", tmp_path / "again")) == runs.contents(path)
    numbers = analyse_run(path).numbers
    assert [numbers[key] for key in ("expected", "ratio", "bound", "lost_partitioned")] == [40, 0.5, 0.5, 20]


@pytest.mark.expensive
@pytest.mark.parametrize(
    "text",
    [
        "0 nem:1 pathloss nem:2,70\n30 nem:1 pathloss nem:2,200\n",
        "time,src,dst,pdr\n0,1,2,1\n0,2,1,1\n30,1,2,0\n",
    ],
)
def test_files_without_positions_give_the_same_result(tmp_path, text):
    (tmp_path / "links").write_text(text)
    scenario = WALL.read_text().replace("wall.eel", "links").replace('model = "log_distance"', "")
    path = runs.run(runs.scenario_file(tmp_path, scenario), tmp_path / "run")
    (tmp_path / "links").unlink()
    for numbers in (
        analyse_run(path, report=True).numbers,
        measure_scenario(topologies.load(path / "scenario.toml"))["numbers"],
    ):
        assert [numbers[key] for key in ("expected", "ratio", "bound")] == [40, 0.5, 0.5]
