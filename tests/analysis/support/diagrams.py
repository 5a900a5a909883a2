"""The sequence diagrams of an analysed run."""

from roamcast.analysis.metrics.result import RunResult
from roamcast.analysis.sequences.activities import find_activities
from roamcast.analysis.sequences.diagram import Diagram, build_diagram
from roamcast.analysis.sequences.replacements import History, of_disruption


def diagrams_of(result: RunResult) -> list[Diagram]:
    """Return the diagram of each disruption as `roamcast explain` builds it, in order of time from the start-up."""
    history = History(result.run, result.tables, result.run.window)
    rows = result.tables.read("disruptions").to_pylist()
    return [build_diagram(history, row, find_activities(history, of_disruption(history, row["id"]))) for row in rows]
