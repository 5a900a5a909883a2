"""The daemons, configurations and subscriptions of the built-in adapters. Running them needs namespaces."""

import json
import sys
from types import SimpleNamespace
from unittest.mock import MagicMock, call

import pytest

from roamcast.emulation.middleware import Host, babel
from roamcast.extensions.rivals.adapters import mqtt, zenoh

ADDRESSES = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]


class Machine:
    """Notes the commands that would configure a host, and the daemons that it would start."""

    def __init__(self, folder, monkeypatch):
        self.folder = folder
        self.commands, self.daemons, self.delivered = [], [], []
        monkeypatch.setattr(Host, "spawn", lambda host, *words: self.daemons.append(" ".join(words)))
        monkeypatch.setattr(babel, "Path", lambda *parts: folder / f"{parts[1]}.{parts[2]}")
        monkeypatch.setattr(babel, "subprocess", SimpleNamespace(run=lambda words, check: self.commands.append(words)))

    def host(self, ad_hoc=True):
        return Host(1, "wlan1", ADDRESSES, self.folder, self.delivered.append, ad_hoc)


@pytest.fixture
def machine(tmp_path, monkeypatch):
    return Machine(tmp_path, monkeypatch)


@pytest.fixture
def library(monkeypatch):
    """Stands for paho and for Zenoh, which are optional and would connect to other hosts."""
    library = MagicMock()
    for name in ("paho.mqtt.client", "paho.mqtt.enums", "zenoh"):
        monkeypatch.setitem(sys.modules, name, library)
    monkeypatch.setenv("ZENOH_RUNTIME", "")
    return library


def test_a_daemon_runs_in_the_hosts_folder_and_its_log_outlasts_restarts(tmp_path):
    host = Host(1, "wlan0", ADDRESSES, tmp_path, print)
    for _ in range(2):
        host.spawn("/bin/sh", "-c", "pwd -P; echo error >&2")
        assert (host.daemons[-1][0], host.daemons[-1][1].wait()) == ("sh", 0)
    assert (tmp_path / "sh.log").read_text().splitlines() == [str(tmp_path), "error"] * 2


def test_babel_announces_only_the_hosts_own_address_and_starts_without_old_routes(machine, tmp_path):
    babel.start_babel(machine.host(ad_hoc=False))
    assert machine.daemons == machine.commands == []
    babel.start_babel(machine.host(), babel.BabelSettings(hello_interval=2, link_quality=True))
    assert [" ".join(words[1:]) for words in machine.commands] == [
        "route flush proto babel",
        "address replace fe80::ff:fe00:1/64 dev wlan1 nodad",
    ]
    assert [(tmp_path / f"{name}.send_redirects").read_text() for name in ("all", "wlan1")] == ["0", "0"]
    assert (tmp_path / "babeld.conf").read_text().splitlines() == [
        "random-id true",
        "smoothing-half-life 0",
        "interface wlan1 type wireless hello-interval 2 link-quality true",
        "redistribute local ip 10.0.0.2/32 allow",
        "redistribute local deny",
    ]
    assert machine.daemons == ["babeld -c babeld.conf -I  -S babeld.state"]


@pytest.mark.parametrize(("broker", "daemons"), [(1, ["mosquitto", "babeld"]), (2, ["babeld"])])
def test_each_mqtt_client_has_a_persistent_session_with_the_one_broker(machine, library, tmp_path, broker, daemons):
    settings = mqtt.MqttSettings.model_construct(broker=broker, keepalive=7, hello_interval=3)
    mqtt.Mqtt(machine.host(), settings).start()
    assert [line.split()[0] for line in machine.daemons] == daemons
    assert "hello-interval 3 " in (tmp_path / "babeld.conf").read_text()
    assert library.Client.call_args == call(library.CallbackAPIVersion.VERSION2, "host1", clean_session=False)
    client = library.Client.return_value
    assert client.method_calls == [
        call.reconnect_delay_set(1, 1),
        call.connect_async(ADDRESSES[broker], keepalive=7),
        call.loop_start(),
    ]
    client.on_message(client, None, SimpleNamespace(payload=b"event"))
    assert machine.delivered == [b"event"]


def test_mqtt_uses_the_quality_of_service_everywhere_and_subscribes_again_after_an_outage(machine, library):
    adapter = mqtt.Mqtt(machine.host(), mqtt.MqttSettings(qos=2))
    adapter.start()
    client = library.Client.return_value
    client.reset_mock()
    client.on_connect()
    adapter.subscribe(None)
    adapter.subscribe("a")
    adapter.unsubscribe(None)
    adapter.publish("b", b"event")
    client.on_connect()
    assert client.method_calls == [
        call.subscribe("#", 2),
        call.subscribe("a", 2),
        call.unsubscribe("#"),
        call.publish("b", b"event", 2),
        call.subscribe([("a", 2)]),
    ]


@pytest.mark.parametrize("mode", ["router", "peer"])
@pytest.mark.parametrize("scouting", [False, True])
def test_zenoh_connects_each_pair_once_and_only_peers_need_routes(machine, library, tmp_path, mode, scouting):
    zenoh.Zenoh(machine.host(), zenoh.ZenohSettings(mode=mode, scouting=scouting, transport="udp", lease=1.5)).start()
    config = json.loads((tmp_path / "zenoh.json").read_text())
    assert (config["mode"], bool(machine.daemons)) == (mode, mode == "peer")
    assert config["listen"]["endpoints"] == ["udp/10.0.0.2:7447"]
    assert config["connect"]["endpoints"] == ([] if scouting else ["udp/10.0.0.1:7447"])
    assert config["scouting"]["multicast"] == {"enabled": scouting, "interface": "wlan1", "autoconnect": [mode]}
    assert config["scouting"]["gossip"]["enabled"] == ((mode, scouting) == ("peer", True))
    assert config["transport"]["link"]["tx"]["lease"] == 1500
    assert not config["transport"]["shared_memory"]["enabled"]


@pytest.mark.parametrize("recovery", [False, True])
def test_zenoh_keeps_one_publisher_for_each_topic_and_recovers_only_if_asked(machine, library, recovery):
    adapter = zenoh.Zenoh(machine.host(), zenoh.ZenohSettings(recovery=recovery, heartbeat=4))
    adapter.start()
    adapter.subscribe(None)
    for topic in "aba":
        adapter.publish(topic, b"event")
    adapter.unsubscribe(None)
    session, ext = library.open.return_value, library.ext
    subscribe = ext.declare_advanced_subscriber if recovery else session.declare_subscriber
    publisher = ext.declare_advanced_publisher if recovery else session.declare_publisher
    assert [declared.args[-1] for declared in publisher.call_args_list] == ["a", "b"]
    assert (publisher.return_value.put.call_count, subscribe.return_value.undeclare.call_count) == (3, 1)
    assert [one.kwargs["heartbeat"] for one in ext.MissDetectionConfig.call_args_list] == [4, 4] * recovery
    topic, on_sample = subscribe.call_args.args[-2:]
    on_sample(SimpleNamespace(payload=SimpleNamespace(to_bytes=lambda: b"event")))
    assert (topic, machine.delivered) == ("*", [b"event"])
