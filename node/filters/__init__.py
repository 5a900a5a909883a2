"""The filter language, matching, covering and merging of filters."""

from node.filters.covering import cost, covers, like_interval, merge, never, overlap_cost, overlaps, weight
from node.filters.index import Index
from node.filters.language import (
    Attributes,
    Constraint,
    Filter,
    FilterError,
    Value,
    attributes_as_record,
    check_attributes,
)
from node.filters.merging import mergers
from node.filters.parser import parse

__all__ = [
    "Attributes",
    "Constraint",
    "Filter",
    "FilterError",
    "Index",
    "Value",
    "attributes_as_record",
    "check_attributes",
    "cost",
    "covers",
    "like_interval",
    "merge",
    "mergers",
    "never",
    "overlap_cost",
    "overlaps",
    "parse",
    "weight",
]
