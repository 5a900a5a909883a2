"""Tables of each setting's losses: by cause, and by reason. Either may have no column."""

import math
from collections.abc import Sequence

from roamcast.analysis.comparison.confidence import estimate
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.definitions.reasons import CAUSES, REASONS, SUBSCRIBER_DOWN, reason_name
from roamcast.analysis.report.page import format_cell
from roamcast.analysis.report.studies.comparison_table import Cell, Row, Table
from roamcast.analysis.report.text import format_value

_QUANTITIES = {"lost": ("lost pairs", "count"), "delay": ("summed delay", "seconds")}  # each with its name and form
_PARTS = CAUSES | {"unavoidable": "no radio path led to the subscriber in time; a part only until 0.5.0"}


def budget(groups: Sequence[RunGroup]) -> Table:
    """Return the means of the lost pairs and of the delay, with a column for each cause that has some."""
    parts = [part for part in _PARTS if any(_has_cost(group, part) for group in groups)]
    blocks = []
    for quantity, (name, form) in _QUANTITIES.items():
        rows = []
        for group in groups:
            cells = [Cell(_mean_text(group, quantity, part, form)) for part in parts]
            rows.append(Row(f"{name}, {group.label}", cells, (name, group.label)))
        blocks.append(rows)
    notes = [f"{reason_name(part)}: {_PARTS[part]}" for part in parts]
    return Table(
        "Budget of a mean run, over all subscribers", list(map(reason_name, parts)), blocks, notes, ("", "setting")
    )


def _has_cost(group: RunGroup, part: str) -> bool:
    return any(_mean(group, quantity, part) > 0 for quantity in _QUANTITIES)


def _mean(group: RunGroup, quantity: str, part: str) -> float:
    if part not in CAUSES and group.values(f"budget_lost_{SUBSCRIBER_DOWN}"):  # The causes include it.
        return math.nan
    return group.estimate(f"budget_{quantity}_{part}").mean


def _mean_text(group: RunGroup, quantity: str, part: str, form: str) -> str:
    mean = _mean(group, quantity, part)
    return "-" if math.isnan(mean) else format_value(mean, form)


def reasons(groups: Sequence[RunGroup]) -> Table:
    """Return the shares of the expected pairs that were lost, the most frequent reason first."""
    totals = dict.fromkeys(REASONS, 0.0)
    for group in groups:
        for reason in REASONS:
            if (share := _lost_share(group, reason)) > 0:  # and not NaN
                totals[reason] += share
    found = sorted(filter(totals.get, REASONS), key=lambda reason: -totals[reason])
    rows = []
    for group in groups:
        cells = [Cell(format_cell(_lost_share(group, reason), "share")) for reason in found]
        rows.append(Row(group.label, cells))
    names = list(map(reason_name, found))
    notes = ["Each number is the mean share of the expected deliveries that did not arrive in time for this reason."]
    notes += [f"{name}: {REASONS[reason]}" for name, reason in zip(names, found)]
    return Table("Why events were lost at hosts that stayed up", names, [rows], notes, ["setting"])


def _lost_share(group: RunGroup, reason: str) -> float:
    expected = group.values("expected")
    lost = group.values(f"lost_{reason}")
    return estimate(count / expected[sample] for sample, count in lost.items() if expected.get(sample)).mean
