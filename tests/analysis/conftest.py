"""Fixtures for the tests of the analysis."""

import pytest

from roamcast.analysis.io.run import read
from roamcast.analysis.pipeline.driver import analyse_run


@pytest.fixture(scope="session")
def study():
    """Return a function from a run directory to its Findings.

    The jobs run in this process, as in a sweep. test_local.py checks that Spark gives the same results.
    """
    return lambda path: analyse_run(read(path))
