"""Which copy of a run a warehouse keeps."""

from dataclasses import replace

import pyarrow as pa

from roamcast.analysis.io import catalog, collection, membership
from roamcast.analysis.io.warehouse import Warehouse
from tests.analysis.support.summaries import marker


def analysed(folder, study, **numbers):
    """Return the run `r` of the study in `folder`."""
    tables = Warehouse(folder / "warehouse").partition("r")
    tables.write("uptime", pa.table({"node": [0], "up": [0.0], "down": [numbers["ratio"]], "in_window": [True]}))
    tables.commit(**marker(numbers=numbers, inputs=str(numbers)))
    return replace(catalog.read_run(tables), study=study, study_folder=str(folder))


def test_equal_results_are_stored_once_and_other_results_never_replace_another_studys(tmp_path):
    warehouse = Warehouse(tmp_path / "all")

    def collect(folder, **numbers):
        [place] = collection.collect(warehouse, [analysed(tmp_path / folder, "grid", **numbers)])
        return place

    def stored(run_id):
        tables = warehouse.partition(run_id)
        return tables.marker()["summary"]["numbers"], tables.read("uptime")["down"].to_pylist()

    assert collect("a", ratio=0.25) == collect("a", ratio=0.5) == ("grid", "r")
    assert stored("r") == ({"ratio": 0.5}, [0.5])
    assert collect("b", ratio=0.5, jitter=1.0) == ("b", "r")
    assert collect("c", ratio=0.5) == ("c", "r")
    name, other = collect("d", ratio=0.75)
    assert (name, stored(other)) == ("d", ({"ratio": 0.75}, [0.75]))
    assert stored("r") == ({"ratio": 0.5, "jitter": 1.0}, [0.5])
    assert [study.study for study in membership.read_all(warehouse)] == ["b", "c", "d", "grid"]


def test_an_adopted_run_moves_with_its_marker_and_leaves_no_warehouse_behind(tmp_path):
    source = analysed(tmp_path / "run", "", ratio=0.5).tables
    target = Warehouse(tmp_path / "all").partition("r")
    collection.adopt(source, target, study="grid")
    assert (target.marker()["study"], target.marker()["summary"]["numbers"]) == ("grid", {"ratio": 0.5})
    assert target.read("uptime")["down"].to_pylist() == [0.5]
    assert not source.root.exists()


def test_a_moved_study_replaces_its_earlier_state_and_a_namesake_with_other_runs_does_not(tmp_path):
    warehouse = Warehouse(tmp_path / "all")
    run = replace(analysed(tmp_path / "a", "grid", ratio=0.5), setting="near", study_values={"radio.range": 50})
    another = replace(run, run_id="s", study_folder=str(tmp_path / "namesake"))
    for each in (replace(run, study_folder=str(tmp_path / "gone")), another, run):
        collection.collect(warehouse, [each])
    studies = membership.read_all(warehouse)
    assert [(study.study, study.folder, [member[:4] for member in study.members]) for study in studies] == [
        ("grid", str(tmp_path / "a"), [("r", "park", "near", {"radio.range": 50})]),
        ("namesake", str(tmp_path / "namesake"), [("s", "park", "near", {"radio.range": 50})]),
    ]


def test_a_stored_run_gains_the_path_of_its_records_and_never_loses_it(tmp_path):
    warehouse = Warehouse(tmp_path / "all")
    run = analysed(tmp_path / "a", "", ratio=0.5)
    paths = []
    for path in (None, tmp_path / "kept", None):
        assert collection.collect(warehouse, [replace(run, path=path)]) == {("", "r")}
        paths.append(warehouse.partition("r").marker()["path"])
    assert paths == [None, str(tmp_path / "kept"), str(tmp_path / "kept")]


def test_neither_a_single_run_nor_an_earlier_analysis_replaces_the_results_of_a_study(tmp_path):
    warehouse = Warehouse(tmp_path / "all")
    collection.collect(warehouse, [analysed(tmp_path / "a", "grid", ratio=0.5)])
    [(_, run_id)] = collection.collect(warehouse, [analysed(tmp_path / "b", "", ratio=0.25)])
    earlier = analysed(tmp_path / "a", "grid", ratio=0.75)
    collection.collect(warehouse, [replace(earlier, marker=earlier.marker | {"schema_version": 18})])
    assert [(run.run_id, run.metrics["ratio"]) for run in catalog.read_warehouse(warehouse.root)] == [
        ("r", 0.5),
        (run_id, 0.25),
    ]
