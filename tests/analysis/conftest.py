"""Fixtures for the tests of the analysis."""

from __future__ import annotations

import pytest


@pytest.fixture(scope="session")
def study(spark):
    """study(path) -> the Findings of a run directory."""
    from roamcast.analysis import run as runs
    from roamcast.analysis.findings import findings

    return lambda path: findings(spark, runs.read(path))
