"""The benchmarks run rarely, so a rename elsewhere can break one unnoticed."""

import importlib

import pytest

from benchmarks.measured import ROOT

MODULES = sorted(".".join(path.relative_to(ROOT).with_suffix("").parts) for path in ROOT.glob("benchmarks/**/*.py"))


@pytest.mark.parametrize("module", MODULES)
def test_a_benchmark_can_be_imported(module):
    importlib.import_module(module)
