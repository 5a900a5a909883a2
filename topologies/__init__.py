"""Scenarios and studies: their schema, loading, validation and warnings, and the shipped examples."""

from roamcast.topologies.scenario.errors import ScenarioError
from roamcast.topologies.scenario.loader import build, load
from roamcast.topologies.scenario.scenario import Scenario

__all__ = ["Scenario", "ScenarioError", "build", "load"]
