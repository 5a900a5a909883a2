"""Node construction for scenarios with roaming clients, which run no broker."""

from collections.abc import Callable

from roamcast.emulation.radio import keyed_random
from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.endpoint import Decode
from roamcast.node.environment import Environment
from roamcast.node.roaming_node import RoamingNode


def session_token(seed: int, host: int) -> bytes:
    """Return the 16-byte session token of a roaming client, which is stable across restarts."""
    return keyed_random.stream(seed, "device", host).randbytes(16)


def node_factory(
    seed: int, roaming: frozenset[int], make_broker: Callable[..., Broker] = Broker
) -> Callable[..., object]:
    """Wrap `make_broker(host, epoch, config, environment, decode)` so that `roaming` hosts get a RoamingNode."""

    def make(
        host: int,
        epoch: int,
        config: NodeConfig,
        env: Environment,
        decode: Decode = wire.decode,
    ) -> Broker | RoamingNode:
        if host in roaming:
            return RoamingNode(host, epoch, config, env, decode, session_token(seed, host))
        return make_broker(host, epoch, config, env, decode)

    return make
