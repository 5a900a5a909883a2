"""The files that a scenario names, and their paths on a worker."""

from roamcast.experiments.studies import engine
from roamcast.experiments.studies.inputs import Inputs, relocate


def test_the_inputs_include_side_files_but_no_value_that_only_looks_like_a_path(tmp_path):
    files = [tmp_path / name for name in ("sessions.csv", "walk.movements", "walk.params")]
    for file in files:
        file.touch()
    scenario = {
        "mobility": {"trace": str(files[1])},
        "churn": {"trace": str(files[0])},
        "workload": {"flows": [{"event": {"topic": str(tmp_path)}}]},
    }
    assert Inputs([scenario]).files() == files


def test_only_absolute_paths_that_have_travelled_are_relocated(tmp_path):
    (tmp_path / "data").touch()
    scenario = {"mobility": {"parameters": {"files": ["/data", "data"], "separator": "/", "topic": "/fire"}}}
    parameters = relocate(scenario, str(tmp_path))["mobility"]["parameters"]
    assert parameters == {"files": [f"{tmp_path}/data", "data"], "separator": "/", "topic": "/fire"}


def test_a_failure_on_a_worker_names_the_users_file():
    def run(params):
        return {"failed": f"at {params[engine.INPUT_ROOT]}/study/mine.py:3"}

    assert engine._run_with_copies(run, {}, "/spark/archive") == {"failed": "at /study/mine.py:3"}
