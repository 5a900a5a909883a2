"""The simulated network: one node per host, connected by the medium and driven by virtual time.

The same scenario and seed give byte-identical output, so nothing here may depend on the wall clock, set order or string
hashes.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.radio.frame import Capture, Frame
from roamcast.emulation.radio.medium import Medium
from roamcast.emulation.scheduler import Clock, Timer
from roamcast.emulation.workload import positions
from roamcast.emulation.worlds.sim.transmission_recorder import TransmissionRecorder
from roamcast.emulation.worlds.sim.underlay import Packet, Underlay
from roamcast.mobility import Movement
from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Environment
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.storage.memory import Disk, MemoryStorage
from roamcast.node.types import BatteryStatus, SendFailure
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, UnitDiskRadio


class SimEnvironment(Environment):
    """The environment of one incarnation of a node."""

    def __init__(self, simulation: Simulation, host: int, epoch: int) -> None:
        storage = MemoryStorage(simulation.disks[host], simulation.clock.now, self.call_later)
        random = keyed_random.stream(simulation.seed, "node", host, epoch)
        super().__init__(random, storage, reports_failures=simulation.underlay is None)
        self.host = host
        self.alive = True
        self._clock = simulation.clock
        self._record = simulation.recorders[host]
        self._medium = simulation.medium
        self._underlay = simulation.underlay
        self._source = simulation.sources[host]
        self._simulation = simulation

    def now(self) -> float:
        return self._clock.time

    def record(self, kind: str, **fields: object) -> None:
        self._record(kind, **fields)

    def locate(self, node: int) -> tuple[float, float] | None:
        return positions.locate(self._simulation.movement, node, self._clock.time)

    def battery(self) -> BatteryStatus | None:
        return self._simulation.battery_of(self.host)

    def queued_frames(self) -> int | None:
        return len(self._medium.queued(self.host))

    def broadcast(self, datagram: bytes) -> None:
        self._medium.transmit(self.host, None, datagram)

    def unicast(self, destination: int | bytes, datagram: bytes) -> None:
        if isinstance(destination, int):
            self._medium.transmit(self.host, destination, datagram)
        elif self._underlay is not None:
            self._underlay.send(self.host, destination, datagram)

    def unicast_with_feedback(
        self, destination: int, datagram: bytes, on_failure: Callable[[SendFailure], None]
    ) -> None:
        frame = Frame(self.host, destination, datagram)
        frame.on_give_up = partial(self.call_later, 0.0, partial(on_failure, SendFailure.NO_ACK))
        if not self._medium.queue(frame):
            self.call_later(0.0, partial(on_failure, SendFailure.QUEUE_FULL))

    def source(self) -> bytes:
        return self._source

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        if action is None:  # from a plug-in, whose line the error then names
            raise TypeError("a timer needs a function, but found None; write `lambda: ...` around the call")
        return self._clock.timer(self, delay, action)


class Simulation:
    """The hosts of a run. `brokers[host]` is the running node, or None while the host is stopping or down."""

    def __init__(
        self,
        movement: Movement,
        radio: UnitDiskRadio | LogDistanceRadio,
        config: NodeConfig,
        seed: int,
        end: float,
        recorders: list[Callable[..., None]],
        world_record: Callable[..., None],
        capture: Capture | None = None,
        clock: Clock | None = None,
        make_broker: Callable[..., Any] = Broker,
        off: Iterable[int] = (),
        radio_overrides: Mapping[int, float] = {},
        own_configs: Mapping[int, NodeConfig] = {},
        record_transmissions: bool = False,
    ) -> None:
        """Set up the hosts without starting them. Those in `own_configs` use these in place of `config`.

        `recorders[host]` and `world_record` take (kind, **fields). `make_broker` takes (host, epoch, config,
        environment, decode). The radios of the hosts in `off` stay off until those start. With
        `record_transmissions`, the world records the fate of each frame that carries an event.
        """
        self.clock = clock or Clock()
        self.seed = seed
        self.config = config
        self.recorders = recorders
        self.movement = movement
        self.battery_of: Callable[[int], BatteryStatus | None] = lambda host: None
        self._record = world_record
        self._make_broker = make_broker
        self._configs = [own_configs.get(host, config) for host in range(len(movement.names))]
        self._signals = ["signals" in own.features() for own in self._configs]  # they cost time
        self._powerless: set[int] = set()  # the hosts with an empty battery
        self._decode = wire.DecodeCache()
        self.brokers: list[Broker | RoamingNode | None] = [None] * len(movement.names)
        self.stopping: dict[int, Broker | RoamingNode] = {}  # the nodes that are draining, by host
        self._environments: list[SimEnvironment | None] = [None] * len(movement.names)
        self.sources = [host.to_bytes(4, "big") for host in range(len(movement.names))]  # in place of addresses
        self.disks = [Disk() for _ in movement.names]
        self._epochs = [0] * len(movement.names)
        self.started: list[Callable[[int, Broker | RoamingNode], None]] = []  # called after each start of a node
        recorder: TransmissionRecorder | None = None
        if record_transmissions:
            recorder = TransmissionRecorder(world_record, self.clock.now, self._decode, config, lambda: self.medium)
        self._recorder = recorder
        self.medium = Medium(
            self.clock,
            movement,
            radio,
            seed,
            self._deliver,
            world_record,
            overrides=radio_overrides,
            end=end,
            capture=capture,
            off=off,
            tried=None if recorder is None else recorder.tried,
            dropped=None if recorder is None else recorder.dropped,
        )
        self.underlay = Underlay(self.medium, self.clock.now) if config.tree == "fixed" else None
        if self.underlay is not None:
            self.sources = self.underlay.addresses

    def start(self, host: int) -> None:
        """Start a host's node with the next boot epoch, if it can start. A planned stop is cut short."""
        if self.brokers[host] is not None or host in self._powerless:
            return
        self._finish_stop(host)
        self._epochs[host] += 1
        env = self._environments[host] = SimEnvironment(self, host, self._epochs[host])
        self._record("host_up", host=host, epoch=self._epochs[host])
        self.medium.host_up(host)
        self.medium.neighborhood.up(host)  # after a brief absence, its radio has not gone off yet
        broker = self.brokers[host] = self._make_broker(
            host, self._epochs[host], self._configs[host], env, self._decode
        )
        broker.start()
        for callback in self.started:
            callback(host, broker)

    def stop(self, host: int) -> None:
        """Shut a node down cleanly, once it has drained. Its radio turns off after sending the queued frames."""
        broker = self.brokers[host]
        if broker is not None:
            self.brokers[host] = None
            self.stopping[host] = broker
            broker.drain(lambda: self._finish_stop(host))

    def _finish_stop(self, host: int) -> None:
        broker = self.stopping.pop(host, None)
        if broker is not None:
            broker.stop()
            self._shut_down(host, "stop", self.medium.host_leaves)

    def leave(self, host: int) -> None:
        """The host leaves the movement: its node stops cleanly, but is already out of everybody's range."""
        self.medium.neighborhood.down(host)
        if (broker := self.brokers[host]) is not None:
            self.stopping[host] = broker
        self._finish_stop(host)

    def crash(self, host: int) -> None:
        """Stop a node at once, without notifying its neighbors."""
        broker = self.brokers[host] or self.stopping.pop(host, None)
        if broker is not None:
            broker.flush_records()  # the counters belong to the measurement, which does not crash
            self._shut_down(host, "crash", self.medium.host_down)

    def follow(self, movement: Movement) -> None:
        """Replace the hosts' movement from now on."""
        self.movement = movement
        self.medium.follow(movement)

    def power_off(self, host: int) -> None:
        """Crash a host, and keep it down for the rest of the run."""
        self._powerless.add(host)
        self.crash(host)

    def flush_records(self) -> None:
        """Record the pending counters of the nodes and the medium at the end of the run."""
        self.flush_node_records()
        self.record_traffic()

    def record_traffic(self) -> None:
        """Record the traffic on the medium since the previous call."""
        if self._recorder is not None:
            self._recorder.flush()
        self.medium.record_traffic()

    def flush_node_records(self) -> None:
        """Record the pending counters of the nodes."""
        for broker in (*self.brokers, *self.stopping.values()):
            if broker is not None:
                broker.flush_records()

    def _shut_down(self, host: int, how: str, switch_off: Callable[[int], None]) -> None:
        self.brokers[host] = None
        env = self._environments[host]
        self._environments[host] = None
        if env is not None:
            env.alive = False
        self._record("host_down", host=host, cause=how)
        switch_off(host)

    def _deliver(self, receiver: int, frame: Frame) -> None:
        broker = self.brokers[receiver] or self.stopping.get(receiver)
        if broker is None:
            return
        if self.underlay is not None and isinstance(frame, Packet):
            if frame.target == receiver:
                broker.datagram_received(frame.payload, None, self.sources[frame.origin])
            else:
                self.underlay.forward(receiver, frame)
            return
        signal = self.medium.signal(frame.sender, receiver) if self._signals[receiver] else None
        broker.datagram_received(frame.payload, signal, self.sources[frame.sender])
