"""The state that all processes of a run inherit, and the interfaces that a real-time world implements."""

import select
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from roamcast.emulation import addresses
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.fidelity import ProcessStats, allocate_stats
from roamcast.emulation.realtime.gauges import Gauges
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.medium.stations import Stations
from roamcast.emulation.records import AppendOnlyFile
from roamcast.mobility import Movement
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import Schedule, churn


class Interface(NamedTuple):
    """The interface that a host's node uses."""

    name: str
    mac: str  # in hex, without colons
    ip: str
    radios: Sequence[str] = ()  # the radios beneath a virtual interface such as bat0
    wired: bool = False
    ad_hoc: bool = True  # a radio whose frames reach only the hosts in range
    access_points: Mapping[str, str] = {}  # by BSSID, their names, if the interface is a radio that joins one


class Network(NamedTuple):
    """A network that Mininet-WiFi has built."""

    channel: Channel  # to Mininet-WiFi's process
    namespace: int  # the network namespace in which its radios were created
    stations: list[int]  # by host: its network namespace
    survey: Mapping[str, Any]  # its radios and their links before the run (worlds/mininet/survey.py)
    has_medium: bool  # the user's script has started one


class Neighbors(Protocol):
    of: list[tuple[int, ...]]  # the hosts in range of each host


class RadioState(Protocol):
    """The state of radios and links; the subset of the simulator's `Medium` that every carrier provides."""

    receptions: int

    @property
    def neighborhood(self) -> Neighbors: ...

    def host_up(self, host: int) -> None: ...
    def host_leaves(self, host: int) -> None: ...
    def host_down(self, host: int) -> None: ...


class Carrier(Protocol):
    """Connects the hosts, in the medium's process. It registers its descriptors with `plan.poll`."""

    @property
    def air(self) -> RadioState: ...

    @property
    def refused(self) -> int:
        """The number of frames that were too long or that a device rejected."""

    def self_check(self, scheduler: RealTimeScheduler) -> None:
        """Switch to the self-check, driven by `scheduler`."""

    def begin(self, epoch: float) -> None:
        """Switch to the run and schedule periodic work. `epoch` is the run's start in Unix seconds."""

    def discard(self) -> None:
        """Discard frames queued before the run."""

    def read(self, descriptor: int) -> None:
        """Process a batch of input from a readable descriptor."""

    def switch_interface(self, host: int, on: bool) -> None:
        """Handle an interface that a program in the host brought up or down."""

    def record_traffic(self) -> None:
        """Record the traffic since the last call."""

    def end(self) -> None:
        """Handle the end of the run."""

    def files(self) -> Iterable[AppendOnlyFile]:
        """Return the files to flush periodically."""

    def dropped(self, host: int, interface: str) -> int:
        """Return a device's drop count in both directions. Call this in the host's namespace. Raises OSError."""

    def manifest_entries(self) -> Mapping[str, object]:
        """Return additional entries for the manifest's fidelity table."""


@dataclass(frozen=True, slots=True)
class CarrierContext:
    """The arguments for creating a carrier."""

    plan: Plan
    endpoints: list[int]  # by host: the descriptor for its device's frames
    namespaces: list[int]  # by host: its network namespace; -1 for a real device's
    stations: Stations
    scheduler: RealTimeScheduler  # of the run
    record: Callable[..., None]  # record(kind, **fields) of the world
    battery_empty: Callable[[int], None]  # asks the supervisor to take this host down


class PathLoss(NamedTuple):
    """The mean signal that a world's radios report: it falls by 10 * exponent dB for ten times the distance."""

    signal: float  # dBm at `distance` or closer
    distance: float  # m
    exponent: float


@dataclass(frozen=True, slots=True)
class Backend:
    """The parts that differ between real-time worlds."""

    missing: Callable[[], list[str]]  # a message, with its fix, for each prerequisite that this machine lacks
    # enters a host's namespace and returns the descriptor for its device's frames
    make: Callable[[Plan, int], int]
    carrier: Callable[[CarrierContext], Carrier]
    begin: Callable[[Plan], None] = lambda plan: None  # runs before the hosts are created
    counts_datagrams: bool = False  # the medium counts the datagrams that pass between nodes and their interfaces
    path_loss: Callable[[Scenario], PathLoss | None] = lambda scenario: None  # None: signals follow no known model


@dataclass(slots=True)
class RealDevices:
    """What a run must know of its real devices. The run's caller fills it in for those that it has started."""

    macs: dict[int, bytes] = field(default_factory=dict)  # by host
    channels: dict[int, Channel] = field(default_factory=dict)  # by host: takes a worker's requests to the device
    start_delay: float = 0.0  # further seconds between the announcement of the start and the start
    announce: Callable[[float], None] = lambda began: None  # gets the start on the monotonic clock
    clock_error: float = 0.0  # s; bounds the error of that time
    radio_ports: frozenset[str] = frozenset()  # in the guest: the interfaces that are radios outside


@dataclass(slots=True)
class Plan:
    """The state of a run, created before any process is forked."""

    backend: Backend
    scenario: Scenario
    movement: Movement
    path: Path  # the run directory, absolute
    cwd: Path  # the caller's working directory
    neighbors: bytes = b""  # netlink messages: the addresses of all hosts, where they are permanent
    network: Network | None = None
    interfaces: dict[int, Interface] = field(default_factory=dict)  # by host, where a user's script has chosen them
    devices: RealDevices = field(default_factory=RealDevices)
    churn: Schedule = field(init=False)
    nodes: list[ProcessStats] = field(init=False)  # by host
    medium: ProcessStats = field(init=False)
    positions: ProcessStats = field(init=False)
    supervisor: ProcessStats = field(init=False)
    gauges: Gauges = field(init=False)
    poll: select.epoll = field(init=False)  # the medium's; created early because select() needs a number below 1024

    def __post_init__(self) -> None:
        self.churn = churn(self.scenario.all_faults(), self.movement)
        self.poll = select.epoll()
        self.gauges = Gauges(self.hosts)
        *self.nodes, self.medium, self.positions, self.supervisor = allocate_stats(self.hosts + 3)

    @property
    def hosts(self) -> int:
        return len(self.movement)

    @property
    def ports(self) -> dict[int, str]:
        """The local interface of each host that is a real device."""
        return self.scenario.hosts.ports

    @property
    def self_check(self) -> bool:
        """Whether the run begins with the self-check. A user's network ignores [radio], so it has none."""
        return self.scenario.netns.self_check and not self.interfaces

    def interface(self, host: int) -> Interface:
        planned = Interface(addresses.INTERFACE, addresses.mac(host).hex(), str(addresses.ipv4(host)))
        return self.interfaces.get(host, planned)
