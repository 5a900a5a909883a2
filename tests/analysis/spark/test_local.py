"""The analysis gives the same results in one process as on Spark."""

from __future__ import annotations

import shutil

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis.findings import findings
from roamcast.analysis.io.run import read
from roamcast.analysis.spark.local import Local
from roamcast.emulation import runner
from tests.analysis.support.injections import INJECTIONS

BY_REASON = {injection.reason: injection for injection in INJECTIONS.values()}


@pytest.mark.extended
@pytest.mark.parametrize("reason", BY_REASON)
def test_spark_and_local_agree(spark, tmp_path, reason):
    path = runner.run(topologies.build(BY_REASON[reason].scenario(1)), tmp_path / "run")
    copy = shutil.copytree(path, tmp_path / "copy")
    local, distributed = findings(Local(), read(path)), findings(spark, read(copy))
    assert local.numbers == pytest.approx(distributed.numbers, nan_ok=True)
    assert local.notes == distributed.notes
    tables = [pd.read_parquet(run / "tables/outcomes.parquet").to_csv(index=False) for run in (path, copy)]
    assert sorted(tables[0].splitlines()) == sorted(tables[1].splitlines())
