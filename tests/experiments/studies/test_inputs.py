"""The files that a scenario names, and their paths on a worker."""

import os

from roamcast.experiments.studies import engine
from roamcast.experiments.studies.inputs import Inputs, relocate, rename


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


def test_an_input_has_changed_if_only_its_time_differs_or_if_it_is_gone(tmp_path):
    first, second = tmp_path / "a.csv", tmp_path / "b.csv"
    for file in (first, second):
        file.write_text("1")
    inputs = Inputs({"mobility": {"parameters": {"files": [str(file)]}}} for file in (first, second))
    assert inputs.changed() is None
    os.utime(second, (1, 1))
    assert inputs.changed() == second
    first.unlink()
    assert inputs.changed() == first


def test_a_moved_file_takes_its_folder_along_and_the_original_tables_stay():
    scenario = {"mobility": {"trace": "/old/walks/"}, "churn": {"trace": "/old/a.csv"}}
    moved = rename(scenario, {"/old/walks/ann.gpx": "/new/walks/ann.gpx", "/old/a.csv": "/new/a.csv"})
    assert moved == {"mobility": {"trace": "/new/walks"}, "churn": {"trace": "/new/a.csv"}}
    assert scenario["churn"]["trace"] == "/old/a.csv"
