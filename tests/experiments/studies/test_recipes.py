"""The scenario with which a study's run is simulated again."""

import json
import tomllib
from types import SimpleNamespace

from roamcast.experiments.studies import recipes
from roamcast.util.checksums import file_digest
from tests.support.inputs.scenarios import chain


def test_a_repeated_run_has_whole_captures_no_journal_and_the_input_with_the_original_content(tmp_path):
    for project in ("old", "new"):
        (tmp_path / project).mkdir()
        (tmp_path / project / "log.csv").write_text("time,host,a\n5,0,1\n")
    output = {"run.capture": False, "run.journal": True, "run.capture_limit": 5000, "run.seed": 7}
    original = chain(output | {"workload.log": str(tmp_path / "old/log.csv")})
    params = {"scenario": tomllib.loads(original.to_toml()), "file_names": original.file_names}
    recipe = json.loads(json.dumps(recipes.describe(params, tmp_path / "old/study", file_digest)))
    run = SimpleNamespace(marker={"sweep": {"recipe": recipe}}, study_folder=tmp_path / "new/study")
    (tmp_path / "old/log.csv").write_text("time,host,a\n5,0,2\n")

    scenario = recipes.scenario_of(run)

    assert (scenario.run.capture, scenario.run.journal, scenario.run.capture_limit) == (True, False, None)
    assert (scenario.run.seed, scenario.workload.log) == (7, str(tmp_path / "new/log.csv"))
