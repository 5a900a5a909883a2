"""Warnings about a valid scenario. Each reports a consequence on which the user probably has to act.

Warnings that need the node's code are in `emulation.workload.lint`. `emulation.runner.warnings` returns both sets.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from roamcast.diagnostics import Diagnostic
from roamcast.topologies.scenario.errors import one_line
from roamcast.topologies.scenario.lint import faults, mobility, radio, settings, unused, workload
from roamcast.topologies.scenario.scenario import Scenario

MAX_PER_CODE = 5


def check(scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield all warnings, including ignored ones. Raises mobility.TraceError."""
    yield from scenario.input_warnings()
    for module in (mobility, radio, settings, faults, workload, unused):
        yield from module.check(scenario)


def select(warnings: Iterable[Diagnostic], ignored: Iterable[str]) -> list[Diagnostic]:
    """Return the warnings to show: at most MAX_PER_CODE for each code that is not ignored, each on one line."""
    by_code: dict[str, list[Diagnostic]] = {}
    for warning in dict.fromkeys(warnings):
        by_code.setdefault(warning.code, []).append(warning)
    for code in ignored:
        by_code.pop(code, None)
    selected: list[Diagnostic] = []
    for code, group in by_code.items():
        selected += (Diagnostic(code, *map(one_line, (w.key, w.message, w.hint))) for w in group[:MAX_PER_CODE])
        if (omitted := len(group) - MAX_PER_CODE) > 0:
            selected[-1] = replace(selected[-1], message=f"{selected[-1].message} (and {omitted:,} similar warnings)")
    return selected
