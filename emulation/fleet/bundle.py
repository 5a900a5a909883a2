"""The files that configure a device: keys, node.toml, the workload and systemd units."""

from __future__ import annotations

import json
from importlib import resources
from pathlib import Path
from string import Template

import tomli_w

from roamcast import node
from roamcast.emulation.fleet import FleetError, workload
from roamcast.emulation.fleet.config import Device, Fleet
from roamcast.emulation.fleet.device import agent, player
from roamcast.node.config import NodeConfig
from roamcast.node.host import keyfile, roster

_CLIENT_UNIT = """\
[Unit]
Description={description}
# The node stops first, so that its records show no deliberate unsubscription.
Before=roamcast.service

[Service]
ExecStart={command}
SyslogIdentifier=roamcast
Restart=always
RestartSec=5
User=roamcast
Group=netdev
StateDirectory=roamcast
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes
NoNewPrivileges=yes

[Install]
WantedBy=multi-user.target
"""


def prepare_keys(fleet: Fleet, create: bool) -> bool:
    """Check the key files, and return whether the group key had to be created. Raises FleetError."""
    is_new = not fleet.keys.exists()
    if is_new and not create:
        raise FleetError(f"{fleet.keys}: no such file; run `roamcast fleet deploy {fleet.path}` first")
    try:
        (keyfile.add if is_new else keyfile.read)(fleet.keys)
        for device in fleet.devices if fleet.scenario.node.signatures else ():
            roster.enroll(device.id, _signing_key(fleet, device), fleet.keys.with_suffix(".roster"))
    except keyfile.KeyFileError as error:
        raise FleetError(str(error)) from None
    return is_new


def _signing_key(fleet: Fleet, device: Device) -> Path:
    return fleet.keys.with_suffix(f".{device.id}.keys")


def files(fleet: Fleet, device: Device) -> dict[Path, bytes]:
    """Return the content of each file, by its path on the device."""
    keys = {"keys": ("group.keys", fleet.keys)}
    if fleet.scenario.node.signatures:
        keys["signing_key"] = "signing.key", _signing_key(fleet, device)
        keys["roster"] = "roster", fleet.keys.with_suffix(".roster")
    settings, defaults = fleet.scenario.node.model_dump(exclude={"secret"}), NodeConfig()
    node_file = {
        "id": device.id,
        "control": str(agent.CONTROL),
        "records": str(agent.CURRENT_RUN / f"{device.id}.jsonl"),
        **{key: str(agent.CONFIG / name) for key, (name, _) in keys.items()},
        **({"schedule": str(agent.SCHEDULE)} if fleet.desk else {}),
        **device.node_file,
        "node": {key: value for key, value in settings.items() if value != getattr(defaults, key)},
    }
    return {
        agent.NODE_FILE: tomli_w.dumps(node_file).encode(),
        agent.SCENARIO: fleet.scenario.to_toml().encode(),
        player.WORKLOAD: workload.encode(fleet.scenario, device.id, fleet.desk),
        **{agent.CONFIG / name: source.read_bytes() for name, source in keys.values()},
        **{agent.UNITS / name: text.encode() for name, text in units(device).items()},
    }


def units(device: Device) -> dict[str, str]:
    """Return a device's systemd units by name."""
    template = Template(resources.files(node).joinpath("host/roamcast.service").read_text(encoding="utf-8"))
    result = {
        "roamcast.service": template.substitute(roamcast=agent.COMMAND, config=agent.NODE_FILE, writable=agent.RUNS),
        "roamcast-workload.service": _CLIENT_UNIT.format(
            description="Roamcast workload", command=f"{agent.SOFTWARE}/bin/python -P -m {player.__name__}"
        ),
    }
    if device.mqtt:
        topics = " ".join(json.dumps(topic, ensure_ascii=False) for topic in device.mqtt)
        result["roamcast-mqtt.service"] = _CLIENT_UNIT.format(
            description="Roamcast MQTT bridge",
            command=f"{agent.COMMAND} mqtt --control {agent.CONTROL} {topics.replace('%', '%%').replace('$', '$$')}",
        )
    return result
