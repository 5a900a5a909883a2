"""What the hosts of an experiment sent and received. Hosts are given by name, and times are in s."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from roamcast.diagnostics import Diagnostic
from roamcast.emulation.clocks.alignment import Clock
from roamcast.errors import RoamcastError
from roamcast.node.filters import Filter, Value

CLIENT = "app"  # where the tables name none
type Transit = tuple[str, str, float, float]  # a sender, a receiver, and the times on their clocks


class ExperimentError(RoamcastError):
    """The files of an experiment cannot be imported. The message is one line and ends with a hint."""


class Publication(NamedTuple):
    time: float
    host: str
    attributes: dict[str, Value]
    payload: int = 0  # bytes
    receivers: tuple[str, ...] | None = None  # the hosts that it is for; None if subscriptions decide


class Reception(NamedTuple):
    time: float
    host: str
    publication: int  # its index
    client: str = CLIENT


class Subscription(NamedTuple):
    host: str
    filter: Filter
    start: float = -math.inf
    end: float = math.inf
    client: str = CLIENT


class Membership(NamedTuple):
    """A period in which a host had joined a multicast group."""

    host: str
    group: str  # an IP address
    start: float
    end: float


@dataclass
class Traffic:
    """The content of an experiment's logs or captures."""

    publications: list[Publication] = field(default_factory=list)
    receptions: list[Reception] = field(default_factory=list)
    subscriptions: list[Subscription] = field(default_factory=list)
    memberships: list[Membership] = field(default_factory=list)
    transits: list[Transit] = field(default_factory=list)  # these bound the offsets of the clocks
    hosts: dict[str, str] = field(default_factory=dict)  # with the place that first names each, for error messages
    is_dated: bool = False  # this and the next: as in mobility.io.tables.times.Times
    is_clock: bool = False
    clocks: dict[str, Clock] = field(default_factory=dict)  # empty if all hosts share one
    unmeasured: set[str] = field(default_factory=set)  # keys of analysis.metrics.imported.NEEDS
    notes: list[str] = field(default_factory=list)  # what was read and assumed
    warnings: list[Diagnostic] = field(default_factory=list)

    def times(self) -> Iterator[float]:
        """Yield the times of all publications and receptions."""
        yield from (publication.time for publication in self.publications)
        yield from (reception.time for reception in self.receptions)

    def warn(self, message: str, hint: str = "") -> None:
        """Add a warning about rows that do not count, or that contradict each other."""
        self.warnings.append(Diagnostic("import-problem", "", message, hint))

    def keep(self, is_kept: list[bool]) -> None:
        """Remove the publications for which `is_kept` is false, with their receptions."""
        if all(is_kept):
            return
        kept = [index for index, flag in enumerate(is_kept) if flag]
        new_index = {old: new for new, old in enumerate(kept)}
        self.publications = [self.publications[index] for index in kept]
        self.receptions = [
            row._replace(publication=new_index[row.publication]) for row in self.receptions if is_kept[row.publication]
        ]
