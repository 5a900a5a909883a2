"""[run] and [hosts]: how long, from which seed, in which world; how many hosts and their names."""

from __future__ import annotations

import difflib
from typing import Annotated, Literal

from pydantic import AfterValidator, Field
from pydantic_core import PydanticCustomError

from roamcast.diagnostics import CODES
from roamcast.mobility.io.options import Degrees
from roamcast.topologies.schema.base import AsTuple, NotNegative, Section
from roamcast.topologies.schema.mobility import Place
from roamcast.topologies.schema.netns import Fidelity

MOST_HOSTS = 100_000
NAME = r"^[A-Za-z0-9_.-]{1,32}$"
INTERFACE = r"^[^\s/]{1,15}$"  # what the kernel takes for a name
TITLE = r"^[^\x00-\x1f\x7f-\x9f\u2028\u2029]*$"  # what fits in one line


def _check_warning_code(code: str) -> str:
    if code not in CODES:
        near = difflib.get_close_matches(code, CODES, 1)
        hint = f'did you mean "{near[0]}"?' if near else "expected the code in brackets at the end of a warning"
        raise PydanticCustomError("hint", "{hint}", {"hint": hint})
    return code


WarningCode = Annotated[str, AfterValidator(_check_warning_code)]


class Run(Section):
    name: str = Field(min_length=1, max_length=64, pattern=TITLE, description="name of the run; by default the file's")
    duration: float = Field(gt=0, le=1e7, description="s: how long the run lasts")
    warm_up: NotNegative = Field(0.0, description="s: the beginning, which is not measured")
    deadline: float = Field(10.0, gt=0, description="s: an event counts as delivered if it arrives within this time")
    grace: NotNegative = Field(
        5.0,
        description="s: an event is expected only if the subscriber had subscribed this long before publication",
    )
    window: Annotated[tuple[float, float], AsTuple] = Field(
        description="s: events published in this span are measured; by default [warm_up, duration - deadline]"
    )
    seed: int = Field(1, ge=0, lt=2**63, description="seed of all random streams")
    world: Literal["sim", "netns", "hwsim", "mininet"] = Field("sim", description="where the nodes run")
    journal: bool = Field(False, description="keep every broker's inputs, for `roamcast replay`")
    capture: bool = Field(True, description="write a pcap of what every radio saw")
    capture_most: Annotated[int, Field(ge=1024)] | None = Field(
        None, description="bytes: size limit for each radio's pcap; unlimited by default"
    )
    ignore_warnings: Annotated[tuple[WarningCode, ...], AsTuple] | None = Field(
        None, description='codes of warnings to silence, such as `["unused-key"]`'
    )
    fidelity: Fidelity = Field(default_factory=Fidelity, description="the table [run.fidelity]")

    @property
    def last_measured(self) -> float:
        """s: later events are not measured, or the run ends before their deadline."""
        return min(self.window[1], self.duration - self.deadline)

    @property
    def is_short(self) -> bool:
        """Too short for any event to be expected: one note says so, in place of all that follow from it."""
        return self.grace > self.last_measured


Command = Annotated[tuple[Annotated[str, Field(min_length=1)], ...], AsTuple, Field(min_length=1)]


class HostSettings(Section):
    """[hosts.N], [hosts.name]: the position, radio and programs of one host."""

    position: Place | None = Field(None, description="m: the host stays at [x, y] or [x, y, z]; a new name adds a host")
    location: Degrees | None = Field(None, description="the same as [latitude, longitude], beside a trace in degrees")
    range: float | None = Field(
        None, ge=1e-2, le=1e6, description="m: how far this host's frames reach, instead of radio.range"
    )
    tx_power: float | None = Field(
        None, ge=-100, le=100, description="dBm: this host's transmit power, instead of radio.tx_power"
    )
    command: Command | None = Field(None, description="a program and its arguments; by default that of [hosts]")
    node: bool | None = Field(None, description="run our node; by default as in [hosts]")
    interface: Annotated[str, Field(pattern=INTERFACE)] | None = Field(
        None, description="an interface of this machine; the real device behind it is this host"
    )


class Hosts(Section):
    count: int | None = Field(None, ge=1, le=MOST_HOSTS, description="number of hosts; or give names")
    names: Annotated[tuple[Annotated[str, Field(pattern=NAME)], ...], AsTuple] | None = Field(
        None, min_length=1, max_length=MOST_HOSTS, description="names of the hosts, in the order of their ids"
    )
    numbers: Literal["ids", "names"] | None = Field(
        None, description="what a bare number means where a host is named; needed if names are numbers"
    )
    command: Command | None = Field(
        None, description="a program and its arguments that every host runs; in all worlds except sim"
    )
    node: bool = Field(True, description="run our node, next to the command if there is one")
    each: dict[str, HostSettings] = Field(default_factory=dict, description="the tables [hosts.N], by id")

    def command_of(self, host: int) -> tuple[str, ...] | None:
        """The program that a host runs besides or instead of our node, or None."""
        own = self.each.get(str(host))
        if own is not None and own.interface is not None:
            return None
        return self.command if own is None or own.command is None else own.command

    def commands(self, count: int) -> dict[tuple[str, ...], list[int]]:
        """The programs, with their arguments, of hosts 0 .. count - 1, and which hosts run each."""
        found: dict[tuple[str, ...], list[int]] = {}
        for host in range(count):
            if command := self.command_of(host):
                found.setdefault(command, []).append(host)
        return found

    def runs_node(self, host: int) -> bool:
        own = self.each.get(str(host))
        if own is not None and own.interface is not None:
            return False
        return self.node if own is None or own.node is None else own.node

    def interface_of(self, host: int) -> str | None:
        """The interface of this machine behind which a real device is this host; None for a host that runs here."""
        own = self.each.get(str(host))
        return None if own is None else own.interface
