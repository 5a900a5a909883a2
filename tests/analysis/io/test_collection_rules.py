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
