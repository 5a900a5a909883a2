"""[[faults]]: hosts that stop, crash and return, links that are cut and restored, and corrupted routing state."""

import math
import operator
from collections.abc import Iterable
from typing import Annotated, Literal

from pydantic import BeforeValidator, Discriminator, Field, Tag

from roamcast.topologies.scenario.schema.base import AsTuple, Host, Hosts, NotNegative, Positive, Section, Share

REBOOT = "the host is switched off, so it loses its clock, and after a crash its unsynced writes"


class HostFault(Section):
    """[[faults]] with `host`: a host changes its state. A "stop" or a "crash" may have a `duration` (s)."""

    at: NotNegative = Field(description="s: time of the fault")
    host: Host = Field(description="the affected host, by id or name")
    action: Literal["stop", "crash", "start", "freeze", "thaw"] = Field(
        description="drain and shut down, crash, restart; suspend and resume (not in sim)"
    )
    state_from: NotNegative | None = Field(
        None, description='s: with "start", the node comes back with the routing table that it had at this time'
    )
    reboot: bool = Field(False, exclude_if=operator.not_, description=f'with "stop" or "crash": {REBOOT}')


class Outage(Section):
    """[[faults]] with `share`, `group` or `root`: hosts go down together, and may return together."""

    at: NotNegative = Field(description="s: time of the fault")
    action: Literal["stop", "crash"] = Field(description="drain and shut down, or crash")
    share: Share | None = Field(
        None, description="this share of all hosts or of the group, rounded to whole hosts and drawn from the seed"
    )
    group: str | None = Field(None, description="the members of this group")
    root: bool = Field(False, description="the host that is then the root of the largest tree")
    duration: Positive | None = Field(None, description="s: the hosts start again after this time; by default never")
    reboot: bool = Field(False, exclude_if=operator.not_, description=f"{REBOOT}; not with `root`")

    @property
    def end(self) -> float:
        """The time (s) at which the hosts start again."""
        return self.at + (self.duration or math.inf)


class LinkFault(Section):
    """[[faults]] with `link`: a link is cut or restored."""

    at: NotNegative = Field(description="s: time of the fault")
    link: Annotated[tuple[Host, Host], AsTuple] = Field(description="the two hosts, by id or name")
    action: Literal["cut", "restore"] = Field(description="block all frames in both directions, or restore the link")


class Corruption(Section):
    """[[faults]] with `action = "corrupt"`: routing state is damaged."""

    at: NotNegative = Field(description="s: time of the fault")
    action: Literal["corrupt"] = Field(description="damage routing state at random")
    what: Annotated[tuple[Literal["tables", "clients", "flags", "clocks", "messages"], ...], AsTuple] = Field(
        ("tables",), min_length=1, description="the kinds of state to damage"
    )
    hosts: Hosts | None = Field(None, description="hosts that may be hit, by id, name or group; by default all brokers")
    chance: float = Field(1.0, gt=0, le=1, description="the probability that each of these hosts is hit")
    share: float = Field(0.5, gt=0, le=1, description="the probability that each entry, flag or message there is hit")
    duration: Positive = Field(1.0, description='s: how long "messages" are corrupted')


AnyFault = HostFault | Outage | LinkFault | Corruption


def scripted_hosts(faults: Iterable[AnyFault]) -> set[int]:
    """Return the hosts that have faults of their own. Churn and the outages of a share or a group spare them."""
    return {fault.host for fault in faults if isinstance(fault, HostFault)}


def root_outages(faults: Iterable[AnyFault]) -> list[Outage]:
    """Return the faults with `root = true`."""
    return [fault for fault in faults if isinstance(fault, Outage) and fault.root]


def damaging(faults: Iterable[AnyFault]) -> dict[int, Corruption | HostFault]:
    """Return the corruptions and the restarts with old state, by their index among the faults."""
    return {
        index: fault
        for index, fault in enumerate(faults)
        if isinstance(fault, Corruption) or (isinstance(fault, HostFault) and fault.state_from is not None)
    }


def hosts_of(fault: HostFault | LinkFault | Corruption) -> tuple[int, ...]:
    """Return the hosts that a fault names."""
    if isinstance(fault, Corruption):
        return fault.hosts or ()
    return (fault.host,) if isinstance(fault, HostFault) else fault.link


def _tag(table: object) -> str | None:
    if isinstance(table, Corruption):
        return "<what>"
    if isinstance(table, Outage):
        return "<root>"
    if isinstance(table, Section):
        return "<link>" if isinstance(table, LinkFault) else "<host>"
    if not isinstance(table, dict):
        return None
    if str(table.get("action")).lower().startswith("cor") or "what" in table:  # even if misspelled
        return "<what>"
    if table.keys() & {"share", "group", "root"}:
        return "<root>"
    return "<link>" if "link" in table and "host" not in table else "<host>"


def _with_returns(tables: object) -> object:
    """Replace the `duration` of a host's stop or crash by a later start. The other faults keep their indexes."""
    if not isinstance(tables, list):
        return tables
    faults = []
    returns = []
    for table in tables:
        match table:
            case {"host": host, "action": "stop" | "crash", "at": int() | float(), "duration": int() | float()}:
                if (duration := table["duration"]) > 0:
                    table = {key: value for key, value in table.items() if key != "duration"}
                    returns.append({"host": host, "action": "start", "at": table["at"] + duration})
        faults.append(table)
    return faults + returns


Fault = Annotated[
    Annotated[HostFault, Tag("<host>")]
    | Annotated[Outage, Tag("<root>")]
    | Annotated[LinkFault, Tag("<link>")]
    | Annotated[Corruption, Tag("<what>")],
    Discriminator(_tag),
]
Faults = Annotated[tuple[Fault, ...], AsTuple, BeforeValidator(_with_returns)]
