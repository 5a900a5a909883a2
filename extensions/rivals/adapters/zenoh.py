"""Eclipse Zenoh, in the two deployments of its manual that suit a mesh: routed, and peer to peer."""

import json
import os
from typing import Any, Literal

from pydantic import Field

from roamcast.emulation.middleware.adapter import Adapter
from roamcast.emulation.middleware.babel import BABEL_PROGRAMS, BabelSettings, start_babel

PORT = 7447
RETRY_PERIOD = 1000  # ms between connection attempts
OPEN_TIMEOUT = 2000  # ms
CACHED_SAMPLES = 1000  # per publisher and topic
HISTORY = 60.0  # s of samples to fetch from a publisher that appears or returns
# With Zenoh's small default thread pools, a broken TCP link holds up the working ones for seconds.
RUNTIME = "(" + ", ".join(f"{pool}: (worker_threads: 8)" for pool in ("app", "acc", "tx", "rx", "net")) + ")"


class ZenohSettings(BabelSettings):
    """[middleware.settings] of Zenoh."""

    mode: Literal["router", "peer"] = Field(
        "router", description="routers that forward for each other, or peers that all connect over babeld's routes"
    )
    transport: Literal["tcp", "udp"] = Field("tcp", description="the protocol of links")
    scouting: bool = Field(
        False, description="find other hosts by multicast, instead of trying a list of all addresses"
    )
    lease: float = Field(2.0, ge=0.1, le=3600, description="s: silence after which a link is closed")
    recovery: bool = Field(True, description="use advanced publishers and subscribers, which fetch missed samples")
    heartbeat: float = Field(2.0, ge=0.01, le=3600, description="s: with recovery, interval of publishers' heartbeats")


class Zenoh(Adapter):
    """A Zenoh session in the host's process. It includes the router, so zenohd is not needed."""

    programs = BABEL_PROGRAMS
    libraries = {"zenoh.ext": "eclipse-zenoh"}
    settings_model = ZenohSettings
    settings: ZenohSettings

    def start(self) -> None:
        import zenoh

        if self.settings.mode == "peer":
            start_babel(self.host, self.settings)
        os.environ.setdefault("ZENOH_RUNTIME", RUNTIME)
        config = json.dumps(self._config(), indent=2)
        (self.host.folder / "zenoh.json").write_text(config)
        self._session: Any = zenoh.open(zenoh.Config.from_json5(config))
        self._publishers: dict[str, Any] = {}
        self._subscribers: dict[str | None, Any] = {}

    def subscribe(self, topic: str | None) -> None:
        from zenoh import Sample, ext

        def on_sample(sample: Sample) -> None:
            self.host.deliver(sample.payload.to_bytes())

        if self.settings.recovery:
            self._subscribers[topic] = ext.declare_advanced_subscriber(
                self._session,
                topic or "*",
                on_sample,
                history=ext.HistoryConfig(detect_late_publishers=True, max_age=HISTORY),
                recovery=ext.RecoveryConfig(periodic_queries=None, heartbeat=True),
            )
        else:
            self._subscribers[topic] = self._session.declare_subscriber(topic or "*", on_sample)

    def unsubscribe(self, topic: str | None) -> None:
        self._subscribers.pop(topic).undeclare()

    def publish(self, topic: str, message: bytes) -> None:
        if topic not in self._publishers:
            self._publishers[topic] = self._declare_publisher(topic)
        self._publishers[topic].put(message)

    def stop(self) -> None:
        self._session.close()

    def _declare_publisher(self, topic: str) -> Any:
        from zenoh import ext

        if not self.settings.recovery:
            return self._session.declare_publisher(topic)
        return ext.declare_advanced_publisher(
            self._session,
            topic,
            cache=ext.CacheConfig(CACHED_SAMPLES),
            sample_miss_detection=ext.MissDetectionConfig(heartbeat=self.settings.heartbeat, sporadic_heartbeat=None),
            publisher_detection=True,
        )

    def _config(self) -> dict[str, Any]:
        host = self.host
        mode = self.settings.mode
        scouting = self.settings.scouting
        endpoints = [f"{self.settings.transport}/{address}:{PORT}" for address in host.addresses]
        return {
            "mode": mode,
            "listen": {"endpoints": [endpoints[host.id]]},
            "connect": {
                "endpoints": [] if scouting else endpoints[: host.id],  # one connection per pair
                "retry": {"period_init_ms": RETRY_PERIOD, "period_max_ms": RETRY_PERIOD},
            },
            "scouting": {
                "multicast": {"enabled": scouting, "interface": host.interface, "autoconnect": [mode]},
                # Gossip finds hosts beyond the radio's range, which only peers have routes to.
                "gossip": {"enabled": scouting and mode == "peer", "multihop": True},
            },
            "timestamping": {"enabled": True},
            "transport": {
                "unicast": {"open_timeout": OPEN_TIMEOUT},
                "link": {"tx": {"lease": round(self.settings.lease * 1000)}},
                "shared_memory": {"enabled": False},  # large messages would bypass the radio
            },
        }


ADAPTER = Zenoh
