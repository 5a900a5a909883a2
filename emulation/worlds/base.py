"""The interface of a world: it checks that a scenario can run on this machine, and creates runs of it.

`emulation.runner` runs them; `emulation.worlds` finds each world by name.
"""

from collections.abc import Callable
from typing import NamedTuple, Protocol

from roamcast.emulation.rundir import RunDirectory
from roamcast.errors import RoamcastError
from roamcast.mobility import Movement
from roamcast.topologies import Scenario


class Progress(NamedTuple):
    """A run's progress: the seconds on its own clock, and the events so far."""

    now: float
    duration: float
    published: int
    delivered: int  # to hosts other than the publisher's
    hosts: list[dict[str, object]] | None = None  # per-host status, in real-time worlds


type Report = Callable[[Progress], None]
type Notify = Callable[[str], None]


class WorldError(RoamcastError):
    """The world cannot support this run, or failed during it. The message has one line per problem."""


class Refusal(WorldError):
    """Invalid input, detected while creating the hosts. No run directory is kept."""


class Run(Protocol):
    """One run of a scenario, from start to finish."""

    stopping: bool  # set by a signal handler to request a graceful stop

    @property
    def begun(self) -> bool:
        """Whether the run has started, so that there are records to analyse."""

    def now(self) -> float:
        """Return the elapsed run time in seconds."""

    def run(self, directory: RunDirectory) -> None:
        """Run to the end, or until `stopping`. Raises WorldError and DiskFull."""

    def manifest_entries(self) -> dict[str, object]:
        """Return the run's manifest entries, including its epoch, fidelity and workload."""


class World(Protocol):
    """Where nodes run."""

    def check(self, scenario: Scenario) -> None:
        """Check, before anything starts, that this machine can run the scenario. Raises WorldError."""

    def prepare(self, scenario: Scenario, movement: Movement, progress: Report | None, notify: Notify) -> Run:
        """Create a run without starting it. `progress` is called for each second of the run; `notify` receives notes
        that the user should see beforehand."""
