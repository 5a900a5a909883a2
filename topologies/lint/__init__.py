"""Notes about a valid scenario that may not do what its author intended.

They report omissions and settings that have no effect. radio.py, run.py, places.py, trace.py, workload.py and node.py
each cover one topic; unlikely.py covers implausible workloads, and topologies/lint/unused.py covers unused keys. Notes that
need the node's filter language are in emulation/workload/driver.py. `emulation.runner.notes` combines both sets for `check`,
the run and its report.
"""

from __future__ import annotations

from roamcast.topologies.errors import one_line
from roamcast.topologies.lint import mobility, places, radio, run, settings, unlikely, workload
from roamcast.topologies.lint import unused as idle
from roamcast.topologies.lint.words import few
from roamcast.topologies.scenario import Scenario

__all__ = ["few", "notes"]


def notes(scenario: Scenario) -> list[str]:
    """Sentences "key: what was found; what to do"; none of them stops the scenario from running."""
    own = scenario.mininet  # a script decides on the radios, and with `attach` on the places too
    unused = (*radio.KINDS, *(places.KINDS if own.attached else places.BY_RANGE)) if own and own.script else ()
    topics = (radio, run, places, workload, unlikely, settings)
    kinds = [kind(scenario) for topic in topics for kind in topic.KINDS if kind not in unused]
    obstacles = scenario.obstacles.notes(scenario.movement()) if scenario.obstacles else ()
    return [
        *map(one_line, mobility.remarks(scenario)),
        *(one_line(f"radio.obstacles: {note}") for note in obstacles),
        *(note for kind in (*kinds, idle.notes(scenario), map(one_line, scenario.inherited)) for note in few(kind)),
    ]
