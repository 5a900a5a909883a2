"""The rows of exported JSON and CSV files."""

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from roamcast.analysis.definitions.registry import Metric


def describe(metric: Metric) -> dict[str, Any]:
    """Return the columns that identify a metric in an exported file."""
    return {name: getattr(metric, name) or None for name in ("section", "label", "key", "form", "better")}


def without_nan(row: Mapping[str, Any]) -> dict[str, Any]:
    """Replace NaN, which JSON lacks, with None."""
    return {key: None if isinstance(value, float) and math.isnan(value) else value for key, value in row.items()}
