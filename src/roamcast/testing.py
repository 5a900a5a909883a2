"""Runs your own parts on a few scripted hosts, inside your own tests (docs/how-to/simulate/test-parts.md)."""

import inspect
import math
from collections.abc import Collection, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Self

from roamcast.emulation import roaming_clients
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.sim.simulation import Simulation
from roamcast.mobility import Movement, Trajectory
from roamcast.node.config import NodeConfig, with_plugin
from roamcast.node.filters.location.geometry import Position
from roamcast.node.schema import config
from roamcast.node.schema.plugins import Plugin
from roamcast.node.types import BatteryStatus
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio

__all__ = ["Network"]

_CLIENT = "test"
_END = 1e7  # s; no test runs longer
_WORLD = -1  # the `node` of the world's records


class Network:
    """A few simulated hosts with real nodes, which stand still until the test moves them. Use it in a `with` block.

    Time passes only in `run`. An exception in a part arrives there unchanged. Under one-to-one routing, the first
    broker is the central one, and with roaming clients flows pass it too. A wrong id of a host raises ValueError.

    Args:
        parts: A plug-in's `PARTS`. A part is selected if it is the only one under its key; otherwise name it in `node`.
        positions: Each host's x and y (m). The hosts have the ids 0, 1, 2 and so on.
        radio_range: The distance (m) up to which frames arrive, on the unit disk.
        node: Keys of `[node]`, with the plug-in's own in a dict `parameters`.
        roam: The hosts that are roaming clients.
        seed: The seed of all random numbers.

    Raises:
        ValueError: On entering, if a key of `node` is invalid, or conflicts with another.
        PluginError: On entering, if `parts` is malformed.
    """

    def __init__(
        self,
        parts: Mapping[str, Mapping[str, Any]],
        positions: Sequence[Sequence[float]],
        *,
        radio_range: float = 150.0,
        node: Mapping[str, Any] = {},
        roam: Collection[int] = (),
        seed: int = 1,
    ) -> None:
        self._parts = parts
        self._positions = [tuple(position) for position in positions]
        self._radio = UnitDiskRadio(range=float(radio_range))
        self._node = node
        self._roam = frozenset(roam)
        self._seed = seed

    def __enter__(self) -> Self:
        with ExitStack() as stack:
            file = Path(inspect.stack(0)[1].filename)
            stack.enter_context(with_plugin(Plugin("PARTS", self._parts, file, "PARTS", "")))
            self._start_all()
            self._registration = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._registration.close()

    # ---- the script
    def run(self, seconds: float) -> None:
        """Let this much simulated time pass."""
        until = self._clock.time + seconds
        self._clock.run(until)
        self._clock.time = until

    def cut(self, a: int, b: int) -> None:
        """Block all frames between two hosts."""
        self._simulation.medium.neighborhood.cut(self._known(a), self._known(b))

    def restore(self, a: int, b: int) -> None:
        """End a `cut`."""
        self._simulation.medium.neighborhood.restore(self._known(a), self._known(b))

    def move(self, host: int, x: float, y: float) -> None:
        """Put a host at another position (m) at once."""
        self._positions[self._known(host)] = x, y
        self._simulation.follow(self._movement())
        if (node := self._simulation.brokers[host]) is not None:
            self._tell_position(host, node)

    def crash(self, host: int) -> None:
        """Stop a host without a word to its neighbors."""
        self._simulation.crash(self._known(host))

    def start(self, host: int) -> None:
        """Start a host again, with new parts. Its program subscribes again."""
        self._simulation.start(self._known(host))

    def set_battery(self, host: int, joules: float, share: float) -> None:
        """Set what the host's parts read from `battery_status`. This battery does not drain."""
        self._batteries[self._known(host)] = BatteryStatus(joules, share)

    def subscribe(self, host: int, filter: str) -> None:
        """Subscribe the host's program to a filter. Raises FilterError."""
        self._running(host).subscribe(_CLIENT, filter)
        self._filters[host].append(filter)

    def publish(self, host: int, attributes: Mapping[str, Any], payload: bytes = b"") -> None:
        """Publish an event from the host's program."""
        self._running(host).publish(_CLIENT, attributes, payload)

    # ---- the results
    @property
    def now(self) -> float:
        """The simulated time (s)."""
        return self._clock.time

    def part(self, host: int, key: str | None = None) -> Any:
        """Return the host's object of your part, to read its state or to call it.

        If the host runs several of your parts, give the `key` of `PARTS`. Raises ValueError unless one part matches.
        """
        tables = [table for name, table in self._parts.items() if key in (None, name)]
        classes = [declaration["part"] for table in tables for declaration in table.values()]
        node = self._running(host)
        running = list(node.parts.parts)
        if host not in self._roam and node.core.reconciler not in running:  # it need not derive from `Part`
            running.append(node.core.reconciler)
        found = [part for part in running if type(part) in classes]
        if len(found) != 1:
            raise ValueError(
                f"host {host} runs {len(found)} of these parts; give the key of one of {list(self._parts)}"
            )
        return found[0]

    def delivered(self, host: int) -> list[dict[str, Any]]:
        """Return the attributes of the events that the host's program has received, in their order."""
        return list(self._delivered[self._known(host)])

    def counter(self, name: str, host: int | None = None) -> float:
        """Return the sum of a part's counter at one host, or at all. Raises ValueError if no part has that counter."""
        counts = [record for record in self.records("counted") if record["name"] == name]
        if not counts:
            raise ValueError(f"no running part lists {name!r} in its counters")
        return math.fsum(record["amount"] for record in counts if host in (None, record["node"]))

    def records(self, kind: str, host: int | None = None) -> list[dict[str, Any]]:
        """Return the records of a kind, such as "repair_ended", from one host or from all. Each has `t` and `node`."""
        return [record for record in self._records if record["kind"] == kind and host in (None, record["node"])]

    # ---- the simulation
    def _start_all(self) -> None:
        hosts = range(len(self._positions))
        self._clock = Clock()
        self._records: list[dict[str, Any]] = []
        self._filters: list[list[str]] = [[] for _ in hosts]
        self._delivered: list[list[dict[str, Any]]] = [[] for _ in hosts]
        self._batteries: dict[int, BatteryStatus] = {}
        self._simulation = Simulation(
            self._movement(),
            self._radio,
            self._settings(),
            self._seed,
            _END,
            [partial(self._record, host) for host in hosts],
            partial(self._record, _WORLD),
            clock=self._clock,
            make_broker=roaming_clients.node_factory(self._seed, self._roam),
        )
        self._simulation.battery_of = self._batteries.get
        self._simulation.started.append(self._on_started)
        for host in hosts:
            self._simulation.start(host)

    def _settings(self) -> NodeConfig:
        values: dict[str, Any] = {key: next(iter(table)) for key, table in self._parts.items() if len(table) == 1}
        values |= {"base_rate": self._radio.base_rate, "data_rate": self._radio.data_rate}
        brokers = [host for host in range(len(self._positions)) if host not in self._roam]
        values |= {"central_broker": min(brokers, default=-1), "direct_flows": not self._roam}
        values |= {"force_beacons": bool(self._roam), **self._node}
        if brokers and values["central_broker"] not in brokers:
            raise ValueError(f"node.central_broker: found {values['central_broker']!r}; expected one of {brokers}")
        for name in values.keys() - {*config.keys(), "parameters"}:
            raise ValueError(f"node: found the unknown key {name!r}; a plug-in's own keys go into a dict `parameters`")
        settings = NodeConfig(**config.implied_defaults(values, config.TREE_STUDY_KEYS) | values)
        for key, found, expected in settings.errors():
            raise ValueError(f"node.{key}: found {found}; expected {expected}")
        return settings

    def _movement(self) -> Movement:
        paths = [Trajectory.fixed(position) for position in self._positions]
        return Movement([str(host) for host in range(len(paths))], paths, _END)

    def _on_started(self, host: int, node: Any) -> None:
        self._tell_position(host, node)
        node.attach(_CLIENT, lambda event: self._delivered[host].append(dict(event.attributes)))
        for text in self._filters[host]:
            node.subscribe(_CLIENT, text)

    def _tell_position(self, host: int, node: Any) -> None:
        if not node.config.features().isdisjoint({"positions", "locations"}):
            node.set_position(Position(*self._positions[host][:2]))

    def _known(self, host: int) -> int:
        if host not in range(len(self._positions)):
            raise ValueError(f"found host {host!r}; expected an id from 0 to {len(self._positions) - 1}")
        return host

    def _running(self, host: int) -> Any:
        if (node := self._simulation.brokers[self._known(host)]) is None:
            raise ValueError(f"host {host} is down; call start({host}) first")
        return node

    def _record(self, host: int, kind: str, /, **fields: object) -> None:
        self._records.append({**fields, "t": self._clock.time, "node": host, "kind": kind})
