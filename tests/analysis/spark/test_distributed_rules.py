"""The objects that pass between the jobs of a large run."""

import pickle

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.spark.distributed import _load, _save


def test_a_staged_object_returns_unless_someone_has_changed_its_file(tmp_path):
    tables = RunTables(tmp_path, "a")
    first, second = (_save(tables, {"bucket": bucket}) for bucket in (1, 2))
    (tables.staging / second).write_bytes(pickle.dumps("another"))
    assert _load(tables, first) == {"bucket": 1}
    with pytest.raises(AnalysisError, match="changed during the analysis"):
        _load(tables, second)
