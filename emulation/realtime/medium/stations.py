"""The medium's table of MAC addresses and interface states.

A host has its planned address until it assigns itself another. A port learns its device's address from the last frame.
"""

from collections import Counter
from collections.abc import Collection

from roamcast.emulation import addresses

# A device that has been sent this many unicasts must have sent one too, if only for ARP.
MIN_UNICASTS = 10


class Stations:
    """The interfaces of all hosts. `ports` maps each host that is a real device to a local interface.

    The devices in `started` may stay silent, as a client out of range does. Their records tell whether they have sent.
    """

    def __init__(self, hosts: int, ports: dict[int, str], started: Collection[int] = ()) -> None:
        self.ports = ports
        self._started = started
        self.unplugged: set[int] = set()  # hosts that took their interface down or removed it
        self.disturbed: set[int] = set()  # hosts that ever did so
        self._count = hosts
        self._overrides: dict[bytes, int] = {}  # addresses that hosts gave themselves -> host
        self._names: dict[int, str] = {}  # of interfaces that were renamed
        self._device_macs: dict[int, bytes] = {}  # host -> the address of the device behind its port
        self._devices: dict[bytes, int] = {}
        self._down_since: dict[int, float] = {}  # host -> s, when its port went down first
        self._last_heard: dict[int, float] = {}  # host -> s, when the latest frame came from its device
        self._forwarded: Counter[int] = Counter()  # frames to each device
        self._unicasts_to: Counter[int] = Counter()
        self._unicasts_from: Counter[int] = Counter()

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
    def heard(self, host: int, source: bytes, at: float, is_unicast: bool) -> None:
        """Count a frame that came from a host's device at run time `at` (s), and learn its source address."""
        self._last_heard[host] = at
        self._unicasts_from[host] += is_unicast
        if self._device_macs.get(host) != source and not source[0] & 1:
            self._devices.pop(self._device_macs.get(host, b""), None)
            self._device_macs[host] = source
            self._devices[source] = host

    def forwarded(self, host: int, is_unicast: bool) -> None:
        """Count a frame that was sent to a host's device."""
        self._forwarded[host] += 1
        self._unicasts_to[host] += is_unicast

    def went_down(self, host: int, at: float) -> None:
        """Record that a host's port went down at run time `at`, in seconds."""
        self._down_since.setdefault(host, at)

    def manifest_entries(self) -> dict[str, dict[str, object]]:
        """Return each port's interface, device address, failure time and traffic."""
        return {
            str(host): {
                "interface": interface,
                "device": self._device_macs[host].hex(":") if host in self._device_macs else None,
                "down_at": self._down_since.get(host),
                "last_heard": round(self._last_heard[host], 3) if host in self._last_heard else None,
                "frames_to_device": self._forwarded[host],
                "unicasts_to_device": self._unicasts_to[host],
                "unicasts_from_device": self._unicasts_from[host],
            }
            for host, interface in self.ports.items()
        }

    def disturbances(self) -> list[str]:
        """Return a message for each port that went down, stayed silent or carried only broadcasts."""
        messages = []
        for host, interface in self.ports.items():
            if host in self._down_since:
                messages.append(f"host {host}'s interface {interface} went down at {self._down_since[host]:.1f} s")
            elif host not in self._device_macs and host not in self._started:
                messages.append(f"no frame came from host {host}'s device behind {interface}")
            elif self._unicasts_to[host] >= MIN_UNICASTS and not self._unicasts_from[host]:
                messages.append(
                    f"only broadcasts came from host {host}'s device behind {interface}, although it was sent "
                    f"{self._unicasts_to[host]} unicasts; check its firewall and the link"
                )
        return messages
