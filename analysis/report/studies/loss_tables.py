"""Tables of each setting's losses: by the parts of the budget, and by reason. Either may have no column."""

import math
from collections.abc import Sequence

from roamcast.analysis.comparison.confidence import estimate
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.definitions.reasons import PARTS, REASONS
from roamcast.analysis.report.page import format_cell
from roamcast.analysis.report.studies.comparison_table import Cell, Row, Table
from roamcast.analysis.report.text import format_value

_QUANTITIES = {"lost": ("lost pairs", "count"), "delay": ("summed delay", "seconds")}  # each with its name and form


def budget(groups: Sequence[RunGroup]) -> Table:
    """Return the means of the lost pairs and of the delay, with a column for each part that has some."""

    def mean(group: RunGroup, quantity: str, part: str) -> float:
        return estimate(group.values(f"budget_{quantity}_{part}").values()).mean

    def row(group: RunGroup, quantity: str) -> Row:
        name, form = _QUANTITIES[quantity]
        means = [mean(group, quantity, part) for part in parts]
        cells = [Cell("-" if math.isnan(value) else format_value(value, form)) for value in means]
        return Row(f"{name}, {group.label}", cells, (name, group.label))

    parts = [part for part in PARTS if any(mean(group, one, part) > 0 for group in groups for one in _QUANTITIES)]
    blocks = [[row(group, quantity) for group in groups] for quantity in _QUANTITIES]
    notes = [f"{part}: {PARTS[part]}" for part in parts]
    return Table("Budget of a mean run", parts, blocks, notes, ("", "setting"))


def reasons(groups: Sequence[RunGroup]) -> Table:
    """Return the shares of the expected pairs that were lost, the most frequent reason first."""
    shares = {reason: {group.label: _lost_share(group, reason) for group in groups} for reason in REASONS}
    totals = {reason: sum(share for share in shares[reason].values() if share > 0) for reason in REASONS}  # without NaN
    found = sorted(filter(totals.get, REASONS), key=lambda reason: -totals[reason])
    rows = [
        Row(one.label, [Cell(format_cell(shares[reason][one.label], "share")) for reason in found]) for one in groups
    ]
    names = [reason.replace("_", " ") for reason in found]
    notes = ["Each number is the mean share of the expected deliveries that did not arrive in time for this reason."]
    notes += [f"{name}: {REASONS[reason]}" for name, reason in zip(names, found)]
    return Table("Why events were lost", names, [rows], notes, ["setting"])


def _lost_share(group: RunGroup, reason: str) -> float:
    expected = group.values("expected")
    lost = group.values(f"lost_{reason}")
    return estimate(count / expected[sample] for sample, count in lost.items() if expected.get(sample)).mean
