"""Every key has the description from which the reference documentation is generated."""

from typing import get_args

import pytest
from pydantic import BaseModel

from roamcast.topologies import Scenario
from roamcast.topologies.scenario.schema_errors import UNITS
from roamcast.topologies.scenario.study import StudyFile

COMPUTED = {"Run.name", "Run.window", "Hosts.count", "Trace.format", "Workload.kinds", "Workload.subscriptions"}
# Shares and counts, and values whose unit depends on another key.
DIMENSIONLESS = {
    *"burst chance dropped exponent gossip_forward gossip_subscribers groupsize_E groupsize_S jitter loss".split(),
    *"night pGroupChange pauseProb publish_jitter records_lost roam_margin share speedChangeProb turnProb".split(),
    *"choice crash_share event exponential half_width modeDelta normal shape uniform walk weights within zipf".split(),
    *"alpha flood_probability link_fraction nakagami_m time_scale".split(),
}


def types_in(annotation) -> set[type]:
    return {annotation} if isinstance(annotation, type) else set().union(*map(types_in, get_args(annotation)))


def tables_in(model: type[BaseModel]) -> set[type[BaseModel]]:
    members = {member for field in model.model_fields.values() for member in types_in(field.annotation)}
    return {model}.union(*(tables_in(member) for member in members if issubclass(member, BaseModel)))


TABLES = sorted(tables_in(Scenario) | tables_in(StudyFile), key=lambda table: table.__name__)


def test_nested_tables_are_found():
    assert {"Zipf", "ObstacleKind", "HostSettings", "Corruption", "Stop"} <= {table.__name__ for table in TABLES}


@pytest.mark.parametrize("table", TABLES)
def test_every_key_has_a_short_description_with_its_computed_default(table):
    for name, field in table.model_fields.items():
        assert field.description, name
        assert len(field.description) <= 200, name
        assert "by default" in field.description or f"{table.__name__}.{name}" not in COMPUTED, name


def test_every_quantity_starts_with_its_unit():
    without_unit = {
        name
        for table in TABLES
        for name, field in table.model_fields.items()
        if float in types_in(field.annotation) and field.description.partition(": ")[0] not in UNITS
    }
    assert without_unit - DIMENSIONLESS == set()
