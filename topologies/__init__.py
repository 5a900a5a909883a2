"""Scenarios and studies: their schema, loading, validation and warnings, and the shipped examples.

The loader is imported on first use, because `roamcast example` needs neither NumPy nor pydantic.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from roamcast.topologies.scenario.errors import ScenarioError

__all__ = ["Scenario", "ScenarioError", "build", "load"]

if TYPE_CHECKING:
    from roamcast.topologies.scenario.loader import build, load
    from roamcast.topologies.scenario.scenario import Scenario
else:
    _MODULES = {"Scenario": "scenario", "build": "loader", "load": "loader"}

    def __getattr__(name):
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"{__name__}.scenario.{_MODULES[name]}"), name)
