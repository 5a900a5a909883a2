"""MQTT 3.1.1: one mosquitto broker, a paho client on every host, and babeld for routes in an ad hoc network."""

import socket
from typing import Any

from pydantic import Field

from roamcast.emulation.middleware.adapter import Adapter, HostId
from roamcast.emulation.middleware.babel import BABEL_PROGRAMS, BabelSettings, start_babel

RECONNECT_DELAY = 1  # s; by default, paho backs off to two minutes
CONNECT_TIMEOUT = 2.0  # s
# Root may be the only user in the run's user namespace.
BROKER_CONFIG = """\
user root
listener 1883
allow_anonymous true
set_tcp_nodelay true
max_queued_messages 10000
persistence true
autosave_interval 10
"""


class MqttSettings(BabelSettings):
    """[middleware.settings] of MQTT."""

    broker: HostId = Field(0, description="the host that runs mosquitto, by id or name")
    qos: int = Field(1, ge=0, le=2, description="quality of service of publications and subscriptions")
    keepalive: int = Field(5, ge=1, le=65535, description="s: idle time after which a client probes its connection")


class Mqtt(Adapter):
    """A client with a persistent session, so that both ends queue messages while they are disconnected."""

    programs = {"mosquitto": "mosquitto", **BABEL_PROGRAMS}
    libraries = {"paho.mqtt.client": "paho-mqtt"}
    settings_model = MqttSettings
    settings: MqttSettings

    def start(self) -> None:
        from paho.mqtt.client import Client
        from paho.mqtt.enums import CallbackAPIVersion

        host = self.host
        settings = self.settings
        if host.id == settings.broker:
            (host.folder / "mosquitto.conf").write_text(BROKER_CONFIG)
            host.spawn("mosquitto", "-c", "mosquitto.conf")
        start_babel(host, settings)
        self._topics: set[str] = set()
        self._client = client = Client(CallbackAPIVersion.VERSION2, f"host{host.id}", clean_session=False)
        client.on_socket_open = self._disable_nagle
        client.on_connect = self._resubscribe
        client.on_message = lambda _client, _userdata, message: host.deliver(bytes(message.payload))
        client.connect_timeout = CONNECT_TIMEOUT
        client.reconnect_delay_set(RECONNECT_DELAY, RECONNECT_DELAY)
        client.connect_async(host.addresses[settings.broker], keepalive=settings.keepalive)
        client.loop_start()

    def subscribe(self, topic: str | None) -> None:
        self._topics.add(topic or "#")
        self._client.subscribe(topic or "#", self.settings.qos)

    def unsubscribe(self, topic: str | None) -> None:
        self._topics.remove(topic or "#")
        self._client.unsubscribe(topic or "#")

    def publish(self, topic: str, message: bytes) -> None:
        self._client.publish(topic, message, self.settings.qos)

    def stop(self) -> None:
        self._client.disconnect()
        self._client.loop_stop()

    def _disable_nagle(self, _client: object, _userdata: object, connection: Any) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def _resubscribe(self, *_: object) -> None:
        """paho queues publications while it is disconnected, but not subscriptions."""
        if topics := sorted(self._topics):
            self._client.subscribe([(topic, self.settings.qos) for topic in topics])


ADAPTER = Mqtt
