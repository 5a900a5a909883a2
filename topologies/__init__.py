"""Scenarios and studies: their schema, loading, validation and warnings, and the shipped examples."""

from roamcast.topologies.errors import ScenarioError
from roamcast.topologies.loader import build, load
from roamcast.topologies.scenario import Scenario

__all__ = ["Scenario", "ScenarioError", "build", "load"]
