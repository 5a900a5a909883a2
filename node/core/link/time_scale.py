"""The setting `time_scale`, which adapts a node to a slow radio by slowing the node's clock.

To the protocols, a radio at 10 kbit/s with `time_scale = 100` looks like one at 1 Mbit/s. Every timer and rate limit
scales, including those that have no setting. Records and the timestamps of events stay in real seconds.
"""

from collections.abc import Callable
from dataclasses import replace

from roamcast.node.config import NodeConfig
from roamcast.node.environment import Environment, EnvironmentWrapper, Timer
from roamcast.node.schema.config import builtin_keys

# These fields of records are durations, which are converted to real seconds.
DURATION_FIELDS = ("seconds", "queued_seconds", "detached_seconds", "mean_delay", "max_delay")


def scaled_config(config: NodeConfig) -> NodeConfig:
    """Convert the settings that are given in real time to the node's clock."""
    scale = config.time_scale
    durations = {name: getattr(config, name) / scale for name, key in builtin_keys().items() if key.real_time}
    return replace(config, base_rate=config.base_rate * scale, data_rate=config.data_rate * scale, **durations)


class ScaledEnvironment(EnvironmentWrapper):
    """An `Environment` in which a second lasts `scale` real seconds."""

    def __init__(self, env: Environment, scale: float) -> None:
        super().__init__(env)
        self._scale = scale

    def now(self) -> float:
        return self._env.now() / self._scale

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        return self._env.call_later(delay * self._scale, action)

    def record(self, kind: str, **fields: object) -> None:
        for name in DURATION_FIELDS:
            if isinstance(duration := fields.get(name), float):
                fields[name] = round(duration * self._scale, 6)
        self._env.record(kind, **fields)
