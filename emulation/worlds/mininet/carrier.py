"""The carrier of the network that Roamcast has Mininet-WiFi build: one ad hoc cell, with the scenario's radio."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

import numpy as np

from roamcast.emulation.realtime.medium.carrier import RadioModel
from roamcast.emulation.realtime.plan import CarrierContext
from roamcast.emulation.worlds.hwsim.devices import Radios
from roamcast.emulation.worlds.mininet import medium_socket, station
from roamcast.emulation.worlds.mininet.updates import Updates
from roamcast.mobility import Movement, Trajectory


class AdHocNetwork(RadioModel):
    """The `RadioModel` of the world hwsim on Mininet-WiFi's radios. It follows the moves made at the prompt."""

    def __init__(self, context: CarrierContext) -> None:
        plan = context.plan
        assert plan.network is not None  # made by network.begin
        self._socket = medium_socket.open_in(plan.network.namespace)
        medium_socket.take_over(self._socket)
        endpoints = [self._socket.fileno()] * plan.hosts
        for host in plan.ports:
            endpoints[host] = context.endpoints[host]
        radios = [bytes.fromhex(address) for address in plan.network.survey["addresses"]]
        super().__init__(replace(context, endpoints=endpoints), partial(Radios, radios, station.FREQUENCY))
        self._updates = Updates(plan, context.scheduler)
        self._held: dict[int, list[float]] = {}  # m: where the user has put stations

    def begin(self, epoch: float) -> None:
        super().begin(epoch)
        if self._context.plan.scenario.mininet:  # only the prompt shows Mininet-WiFi's positions
            self._scheduler.call_at(0.0, self._updates.step)

    def read(self, descriptor: int) -> None:
        if descriptor != self._updates.descriptor:
            super().read(descriptor)
        elif (held := self._updates.moved_by_hand(self._updates.receive())) != self._held:
            self._held = held
            self.air.follow(holding(self._context.plan.movement, held))

    def manifest_entries(self) -> Mapping[str, object]:
        if not self._context.plan.scenario.mininet:
            return {}
        return {"links": {"known": True, "reason": None}, "notes": self._updates.notes}


def holding(movement: Movement, held: Mapping[int, list[float]]) -> Movement:
    """Return a movement in which some hosts stand at the given [x, y, z], in m."""
    trajectories = []
    for host, own in enumerate(movement.trajectories):
        if host in held:
            trajectories.append(Trajectory(np.zeros(1), np.array([held[host]]), own.presence))
        else:
            points = np.pad(own.points, ((0, 0), (0, 3 - own.points.shape[1])))
            trajectories.append(Trajectory(own.times, points, own.presence))
    return movement.replace(trajectories=trajectories)
