"""The scenario: its schema, its checks, and the library of named scenarios (the .toml files here)."""

from roamcast.topologies.errors import ScenarioError
from roamcast.topologies.scenario import Scenario, build, load

__all__ = ["Scenario", "ScenarioError", "build", "load"]
