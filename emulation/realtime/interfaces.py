"""Handling the changes that programs in a host make to its interface.

The medium follows link state and MAC address, so that the recorded radio links stay correct. IPv6 addresses and
permanent neighbors, which the kernel removes when a link goes down, are restored when it comes up.

A station among access points loses its link whenever it roams. That is recorded as a change of its association.
"""

import ipaddress
import os
from collections.abc import Callable
from dataclasses import dataclass, field

from roamcast.emulation import addresses
from roamcast.emulation.linux import netlink
from roamcast.emulation.linux.link_monitor import Link, LinkMonitor
from roamcast.emulation.realtime.fidelity import truncate
from roamcast.emulation.realtime.plan import Plan

SETTLE_TIME = 0.1  # s; the kernel announces the loss of addresses just before the link goes down
MAX_DISTURBANCES = 20
MAX_NOTES = 5  # per host, so that a flapping interface does not hide the others


@dataclass(slots=True)
class _State:
    """The state of one host's interface. Times are run times in seconds."""

    assigned: set[bytes]  # packed IP addresses
    link: Link | None  # None once removed
    down: float | None = None  # start of the current outage
    disturbed: bool = False  # ever down or removed
    bssid: str | None = None  # of its access point
    missing_since: dict[bytes, float] = field(default_factory=dict)  # by address
    notes: dict[str, None] = field(default_factory=dict)  # an ordered set
    omitted: int = 0  # notes beyond MAX_NOTES


class Interfaces:
    """Monitors the interfaces of all hosts.

    `notify(host, action, record, **fields)` informs the medium, `now()` returns the run time, and `scheduled_up(host)`
    returns whether the scenario has the host up.
    """

    def __init__(
        self, plan: Plan, notify: Callable[..., None], now: Callable[[], float], scheduled_up: Callable[[int], bool]
    ) -> None:
        self._plan = plan
        self._notify = notify
        self._now = now
        self._scheduled_up = scheduled_up
        self._monitors: dict[int, LinkMonitor] = {}
        self._states: dict[int, _State] = {}
        self._disturbances: list[str] = []
        self._ipv6_note = ""
        self._any_associated = False

    def begin(self, descriptors: dict[int, int]) -> dict[LinkMonitor, int]:
        """Start monitoring, given each host's `open_monitor` descriptor. Return the monitors and their hosts."""
        for host, descriptor in descriptors.items():
            monitor = self._monitors[host] = LinkMonitor(descriptor, self._plan.interface(host).name)
            planned = {addresses.ipv4(host).packed, *(address.packed for address in _ipv6(host))}
            self._states[host] = _State(planned & monitor.ip_addresses, monitor.link)
            has_link = monitor.link is None or monitor.link.up
            if host in self._plan.interfaces and not has_link and not self._roams(host):
                self._note(host, f"{self._name(host)} had joined no network when the run began")
            if not planned <= monitor.ip_addresses and host not in (*self._plan.interfaces, *self._plan.ports):
                self._ipv6_note = "hosts have no IPv6 addresses: this system has no IPv6, or it is switched off"
        return {monitor: host for host, monitor in self._monitors.items()}

    def handle_changes(self, host: int) -> None:
        """Process a host's pending notifications."""
        monitor = self._monitors[host]
        name = self._name(host)
        for change in monitor.read():
            if change.kind in ("link", "gone", "missed"):
                self._on_link(host, monitor.link)
            elif change.kind == "refused":
                self._note(
                    host,
                    f"{name} could not get its addresses at {self._timestamp()} ({os.strerror(change.value)})",
                )
        self._check_addresses(host)
        self._check_association(host)

    def record_associations(self) -> None:
        """Record the access points that the stations have joined before the run."""
        for host in self._states:
            self._check_association(host)

    def none_associated(self) -> bool:
        """Return whether there are stations among access points, and none has ever joined one."""
        return any(map(self._roams, self._states)) and not self._any_associated

    def started(self, host: int) -> None:
        """Handle the restart of a host whose interface may have been taken down in the meantime."""
        state = self._states.get(host)
        if state is not None and state.link is not None and not state.link.up:
            self._on_down(host)

    def disturbed(self, host: int) -> bool:
        """Return whether the host's interface was ever down or removed."""
        return host in self._states and self._states[host].disturbed

    def notes(self) -> list[str]:
        """Return descriptions of the changes. Call this at the end of the run."""
        for host, state in self._states.items():
            if state.down is not None and not self._roams(host):
                self._note(host, f"{self._name(host)} was down from {state.down:.1f} s to the end")
            for address, since in sorted(state.missing_since.items()):
                self._report_missing(host, address, since, None)
            state.missing_since.clear()
        notes = [self._ipv6_note] if self._ipv6_note else []
        for host, state in self._states.items():
            notes += [*state.notes]
            notes += [f"{self._name(host)}: and {state.omitted} more such changes"] if state.omitted else []
        return notes

    def disturbances(self) -> list[str]:
        """Return the changes that invalidate the run. Call `notes` first."""
        return truncate(self._disturbances, "such changes of interfaces", MAX_DISTURBANCES)

    # ---- link changes ------------------------------------------------------------------------------
    def _on_link(self, host: int, link: Link | None) -> None:
        state = self._states[host]
        name = self._name(host)
        before = state.link
        state.link = link
        if before is None:
            return  # another interface in its place, which is not on the air
        if link is None:
            self._on_removed(host, name)
            return
        if state.down is None and before.up and not link.up and self._scheduled_up(host):
            self._on_down(host)
        elif state.down is not None and link.up:
            self._on_up(host)
        elif link.up and not before.up:  # it went down while its host was off
            self._restore(host)
        if link.mac != before.mac:
            self._on_mac_change(host, link)
        if link.name != before.name:
            self._note(host, f"{name} was renamed {link.name} at {self._timestamp()}")
            self._notify(host, "name", name=link.name)

    def _on_down(self, host: int) -> None:
        self._states[host].down = self._now()
        self._states[host].disturbed = True
        self._record(host, "roam" if self._roams(host) else "unplug", "down")

    def _on_up(self, host: int) -> None:
        state = self._states[host]
        if not self._roams(host):
            self._note(
                host,
                f"{self._name(host)} was down from {state.down:.2f} to {self._now():.2f} s; then it got back "
                "its addresses, but no other routes",
            )
        state.down = None
        self._restore(host)
        self._record(host, "plug", "up")

    def _restore(self, host: int) -> None:
        monitor = self._monitors[host]
        assigned = self._states[host].assigned
        for address, message in zip(_ipv6(host), netlink.ipv6_addresses(host, monitor.index), strict=True):
            if address.packed in assigned:
                monitor.send(message)
        if self._plan.neighbors:
            for other, state in self._states.items():
                if state.link is not None:
                    monitor.send(netlink.permanent_neighbor(other, state.link.mac, monitor.index))

    def _on_removed(self, host: int, name: str) -> None:
        state = self._states[host]
        if state.down is not None and self._now() - state.down > SETTLE_TIME:  # a removal takes the link down first
            self._note(host, f"{name} was down from {state.down:.2f} s on")
        state.down = None
        state.disturbed = True
        state.missing_since.clear()
        self._note(host, f"{name} was removed at {self._timestamp()}: the host had no radio from then on")
        self._record(host, "unplug", "gone")

    def _on_mac_change(self, host: int, link: Link) -> None:
        mac = link.mac
        address = mac.hex(":")
        name = self._name(host)
        owners = [
            other
            for other, state in self._states.items()
            if other != host and state.link is not None and state.link.mac == mac
        ]
        if owners:
            self._disturbances.append(
                f"{name} took the Ethernet address of host {owners[0]}, {address}, at {self._timestamp()}: "
                "frames to it reached only one of the two"
            )
        else:
            self._note(
                host,
                f"{name} got the Ethernet address {address} at {self._timestamp()}",
            )
        self._notify(host, "station", "host_interface", address=address, state="up" if link.up else "down")
        if self._plan.neighbors:
            for other, state in self._states.items():
                if other == host and link.up:
                    self._restore(host)
                elif state.link is not None and state.link.up:  # the others are updated when they come up
                    monitor = self._monitors[other]
                    monitor.send(netlink.permanent_neighbor(host, mac, monitor.index))

    # ---- access points -----------------------------------------------------------------------------
    def _roams(self, host: int) -> bool:
        return bool(self._plan.interface(host).access_points)

    def _check_association(self, host: int) -> None:
        state = self._states[host]
        if self._roams(host) and (bssid := self._monitors[host].bssid()) != state.bssid:
            state.bssid = bssid
            self._any_associated = True
            name = bssid and self._plan.interface(host).access_points.get(bssid, bssid)
            self._notify(host, "nothing", "host_association", access_point=name)

    # ---- addresses ---------------------------------------------------------------------------------
    def _check_addresses(self, host: int) -> None:
        state = self._states[host]
        monitor = self._monitors[host]
        if monitor.link is None or not monitor.link.up:
            state.missing_since.clear()  # they are restored when the link comes up
            return
        missing = state.assigned - monitor.ip_addresses
        for address in missing - state.missing_since.keys():
            state.missing_since[address] = self._now()
        for address in state.missing_since.keys() - missing:
            self._report_missing(host, address, state.missing_since.pop(address), self._now())

    def _report_missing(self, host: int, address: bytes, since: float, until: float | None) -> None:
        """Report an address that was missing while the link was up. `until` is None if it still is."""
        if (self._now() if until is None else until) - since < SETTLE_TIME:
            return
        message = (
            f"{self._name(host)} was without its address {ipaddress.ip_address(address)} from {since:.1f} s to "
            + ("the end" if until is None else f"{until:.1f} s")
        )
        if len(address) == 4 and self._plan.scenario.hosts.emulates_node(host):
            self._disturbances.append(f"{message}: its node could not receive")
        else:
            self._note(host, message)

    def _record(self, host: int, action: str, state: str) -> None:
        link = self._states[host].link
        self._notify(host, action, "host_interface", state=state, address=None if link is None else link.mac.hex(":"))

    def _note(self, host: int, message: str) -> None:
        state = self._states[host]
        if len(state.notes) < MAX_NOTES:
            state.notes[message] = None
        else:
            state.omitted += message not in state.notes

    def _name(self, host: int) -> str:
        return f"host {host}'s {self._plan.interface(host).name}"

    def _timestamp(self) -> str:
        return f"{self._now():.1f} s"


def _ipv6(host: int) -> list[ipaddress.IPv6Address]:
    return [addresses.link_local(host), addresses.ipv6(host)]
