"""The objects that pass between the jobs of a large run."""

import pickle

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark.distributed import StagingStore


def test_a_staged_object_returns_unless_someone_has_changed_its_file(tmp_path):
    first, second = (StagingStore(tmp_path).share({"bucket": bucket}) for bucket in (1, 2))
    second.path.write_bytes(pickle.dumps("another"))
    assert first.get() == {"bucket": 1}
    with pytest.raises(AnalysisError, match="changed during the analysis"):
        second.get()
