"""The medium's table of MAC addresses and interface states.

A host has its planned address until it assigns itself another. A port learns its device's address from the last frame.
"""

from __future__ import annotations

from roamcast.emulation import addresses


class Stations:
    """The interfaces of all hosts. `ports` maps each host that is a real device to a local interface."""

    def __init__(self, hosts: int, ports: dict[int, str]) -> None:
        self.ports = ports
        self.unplugged: set[int] = set()  # hosts that took their interface down or removed it
        self.disturbed: set[int] = set()  # hosts that ever did so
        self._count = hosts
        self._overrides: dict[bytes, int] = {}  # addresses that hosts gave themselves -> host
        self._names: dict[int, str] = {}  # of interfaces that were renamed
        self._device_macs: dict[int, bytes] = {}  # host -> the address of the device behind its port
        self._devices: dict[bytes, int] = {}
        self._down_since: dict[int, float] = {}  # host -> s, when its port went down first

    def owner(self, address: bytes) -> int | None:
        """Return the host with the MAC address in the first six bytes; None for multicast, NOBODY if unknown."""
        to = addresses.host_of(address, self._count)
        if to is not None and self._overrides:
            to = self._overrides.get(bytes(address[:6]), addresses.NOBODY if to in self._overrides.values() else to)
        return self._devices.get(address[:6], to) if to == addresses.NOBODY else to

    def mac(self, host: int) -> bytes:
        """Return a host's MAC address."""
        return next((address for address, other in self._overrides.items() if other == host), addresses.mac(host))

    def name(self, host: int) -> str:
        """Return the name of a host's interface."""
        return self._names.get(host, addresses.INTERFACE)

    def set_mac(self, host: int, address: bytes) -> None:
        """Change a host's MAC address. If two hosts change to the same address, the first keeps it."""
        self._overrides = {known: other for known, other in self._overrides.items() if other != host}
        self._overrides.setdefault(address, host)

    def rename(self, host: int, name: str) -> None:
        self._names[host] = name

    def unplug(self, host: int) -> None:
        self.unplugged.add(host)
        self.disturbed.add(host)

    def plug(self, host: int) -> None:
        self.unplugged.discard(host)

    # ---- real devices -----------------------------------------------------------------------------
    def heard(self, host: int, source: bytes) -> None:
        """Learn the source address of a frame received at a host's port."""
        if self._device_macs.get(host) != source and not source[0] & 1:
            self._devices.pop(self._device_macs.get(host, b""), None)
            self._device_macs[host] = source
            self._devices[source] = host

    def went_down(self, host: int, at: float) -> None:
        """Record that a host's port went down at run time `at`, in seconds."""
        self._down_since.setdefault(host, at)

    def manifest_entries(self) -> dict[str, dict[str, object]]:
        """Return each port's interface, device address and failure time."""
        return {
            str(host): {
                "interface": interface,
                "device": self._device_macs[host].hex(":") if host in self._device_macs else None,
                "down_at": self._down_since.get(host),
            }
            for host, interface in self.ports.items()
        }

    def disturbances(self) -> list[str]:
        """Return a message for each port that went down or stayed silent."""
        return [
            f"host {host}'s interface {self.ports[host]} went down at {at:.1f} s"
            for host, at in self._down_since.items()
        ] + [
            f"no frame came from host {host}'s device behind {interface}"
            for host, interface in self.ports.items()
            if host not in self._device_macs and host not in self._down_since
        ]
