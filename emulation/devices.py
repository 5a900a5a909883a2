"""Hosts that are clients only: which of a scenario's they are, and the node that they run in place of a broker."""

from __future__ import annotations

from collections.abc import Callable

from roamcast.emulation.radio import keyed_random
from roamcast.node import wire
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Environment
from roamcast.node.roaming.device import Device
from roamcast.node.station import Decode


def device_key(seed: int, host: int) -> bytes:
    """What the device derives its keys for brokers from, the same in all lives of the host."""
    return keyed_random.stream(seed, "device", host).randbytes(16)


def node_factory(
    seed: int, roaming: frozenset[int], make_broker: Callable[..., Broker] = Broker
) -> Callable[..., object]:
    """`make_broker(host, epoch, config, environment, decode)`, and a device for the hosts that roam."""

    def make(
        host: int,
        epoch: int,
        config: NodeConfig,
        env: Environment,
        decode: Decode = wire.decode,
    ) -> Broker | Device:
        if host in roaming:
            return Device(host, epoch, config, env, decode, device_key(seed, host))
        return make_broker(host, epoch, config, env, decode)

    return make
