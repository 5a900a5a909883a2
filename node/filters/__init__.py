"""The filter language, matching, covering and merging of filters, and positions as attributes (location/)."""

from roamcast.node.filters.covering import (
    comparison_cost,
    covers,
    dominates,
    merge,
    overlaps,
    update_cost,
    why_unsatisfiable,
)
from roamcast.node.filters.index import Index
from roamcast.node.filters.language import (
    Attributes,
    Constraint,
    Filter,
    FilterError,
    Value,
    attributes_as_record,
    check_attributes,
)
from roamcast.node.filters.parser import parse

__all__ = [
    "Attributes",
    "Constraint",
    "Filter",
    "FilterError",
    "Index",
    "Value",
    "attributes_as_record",
    "check_attributes",
    "comparison_cost",
    "covers",
    "dominates",
    "merge",
    "why_unsatisfiable",
    "overlaps",
    "parse",
    "update_cost",
]
