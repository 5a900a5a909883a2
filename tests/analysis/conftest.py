"""Fixtures for the tests of the analysis."""

from __future__ import annotations

import pytest

from roamcast.analysis.findings import findings
from roamcast.analysis.io.run import read
from roamcast.analysis.spark.local import Local


@pytest.fixture(scope="session")
def study():
    """Return a function from a run directory to its Findings.

    The jobs run in this process, as in a sweep. test_local.py checks that Spark gives the same results.
    """
    return lambda path: findings(Local(), read(path))
