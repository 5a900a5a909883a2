"""The files that configure a device: keys, node.toml, the workload and systemd units."""

import hashlib
import json
import os
from pathlib import Path
from typing import Any

import tomli_w

from roamcast import toml_file
from roamcast.emulation import central_broker
from roamcast.extensions.deployment.fleet import FleetError, device_package, units, workload
from roamcast.extensions.deployment.fleet.config import Device, Fleet
from roamcast.extensions.deployment.fleet.device import agent, player
from roamcast.extensions.deployment.fleet.management.collection import poll_interval
from roamcast.extensions.deployment.fleet.management.command import Setup
from roamcast.migrations.fleet import FORMAT
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth import signing
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.host import settings
from roamcast.node.host.keys import keyfile, roster
from roamcast.node.schema.config import preset_defaults

# Raspberry Pi OS keeps the journal in memory, and journald's own default syncs only every five minutes.
_JOURNAL = b"[Journal]\nStorage=persistent\nSystemMaxUse=32M\nSyncIntervalSec=10\n"


def prepare_keys(fleet: Fleet, create: bool) -> bool:
    """Check the key files, and return whether the group key had to be created. Raises FleetError."""
    is_new = not fleet.keys.exists()
    if is_new and not create:
        raise FleetError(f"{fleet.keys}: no such file; run `roamcast fleet deploy {fleet.path}` first")
    try:
        (keyfile.add if is_new else keyfile.read)(fleet.keys)
        if create and fleet.management and not _command_key_file(fleet).exists():
            head = "# Signs the commands of a Roamcast fleet. Copy it to no device."
            keyfile.write(_command_key_file(fleet), f"{head}\nprivate {os.urandom(signing.KEY_BYTES).hex()}\n", 0o600)
        if fleet.scenario.node.signatures:
            for device in fleet.devices:
                roster.enroll(device.id, _signing_key(fleet, device), fleet.keys.with_suffix(".roster"))
    except keyfile.KeyFileError as error:
        raise FleetError(str(error)) from None
    return is_new


def write_emulated_keys(fleet: Fleet) -> None:
    """Write the key files with which a device matches the emulated hosts of its scenario. Raises KeyFileError."""
    node = fleet.scenario.node
    if keys := Keyring.from_passphrase(node.secret):
        keyfile.create(fleet.keys, keys)
    if not node.signatures:
        return
    for device in fleet.devices:
        keyfile.write(_signing_key(fleet, device), f"private {signing.emulated_key(device.id).hex()}\n", 0o600)
    public_keys = [signing.public_key(signing.emulated_key(host)) for host in range(len(fleet.scenario.names))]
    lines = [f"{host} {key.hex()}\n" for host, key in enumerate(public_keys)]
    keyfile.write(fleet.keys.with_suffix(".roster"), "".join(lines), 0o644)


def command_key(fleet: Fleet) -> bytes:
    """Return the private key for commands, which never leaves the laptop. Raises FleetError."""
    if not (path := _command_key_file(fleet)).exists():
        raise FleetError(f"{path} is missing; restore it, or connect all devices and deploy again")
    try:
        return roster.read_private_key(path)
    except keyfile.KeyFileError as error:
        raise FleetError(str(error)) from None


def _command_key_file(fleet: Fleet) -> Path:
    return fleet.keys.with_suffix(".command.keys")


def _signing_key(fleet: Fleet, device: Device) -> Path:
    return fleet.keys.with_suffix(f".{device.id}.keys")


def files(fleet: Fleet, device: Device, root: str = "") -> dict[Path, bytes]:
    """Return the content of each file, by its path below the device's `root` (see `Connection.root`)."""
    keys = _key_files(fleet, device)
    node_file = {
        "id": device.id,
        "control": root + str(agent.CONTROL),
        "records": root + str(agent.CURRENT_RUN / f"{device.id}.jsonl"),
        "state": root + str(agent.CURRENT_RUN / "node.json"),  # so that each run starts with an empty database
        **{key: root + str(agent.CONFIG / name) for key, (name, _) in keys.items()},
        **({"schedule": root + str(agent.SCHEDULE)} if fleet.desk else {}),
        **device.node_file,
        "node": _node_table(fleet, device),  # comes last, because device/start_command.py replaces it
    }
    services = host_commands() if fleet.in_the_loop else commands(device)
    return {
        agent.FORMAT_FILE: b"%d\n" % FORMAT.version,
        agent.NODE_FILE: tomli_w.dumps(node_file).encode(),
        agent.SCENARIO: fleet.scenario.to_toml().encode(),
        player.WORKLOAD: workload.encode(fleet.scenario, device.id, fleet.desk or fleet.in_the_loop),
        **{agent.CONFIG / name: source.read_bytes() for name, source in keys.values()},
        **{
            agent.UNITS / name: _unit(fleet, device, name, words).encode()
            for name, words in services.items()
            if not root
        },
        **(
            {agent.UNITS / agent.RADIO_UNIT: units.radio(_module_command("radio")).encode()}
            if device.radio and not root
            else {}
        ),
        **({} if root or fleet.in_the_loop else {agent.JOURNAL_CONFIG: _JOURNAL}),
    }


def commands(device: Device, root: str = "") -> dict[str, list[str]]:
    """Return the command line of each of a device's services."""
    roamcast = f"{root}{agent.COMMAND}"
    return {
        "roamcast.service": [roamcast, "node", "--config", f"{root}{agent.NODE_FILE}"],
        "roamcast-workload.service": [f"{root}{agent.SOFTWARE}/bin/python", "-P", "-m", player.__name__],
        **({"roamcast-mqtt.service": [roamcast, "mqtt", "--", *device.mqtt]} if device.mqtt else {}),
    }


def host_commands(root: str = "") -> dict[str, list[str]]:
    """Like `commands`, for a device in an emulated run. One service runs both its node and its workload."""
    return {"roamcast.service": _module_command("host_service", root)}


def setup(fleet: Fleet, device: Device) -> Setup:
    """Return the files that a command carries to a device."""
    schedule = fleet.schedules[device.id]._asdict() if fleet.desk else None
    return Setup(
        deployment_digest(fleet, device),
        tomli_w.dumps({"node": _node_table(fleet, device)}).encode(),
        fleet.scenario.to_toml().encode(),
        workload.encode(fleet.scenario, device.id, fleet.desk),
        json.dumps(schedule).encode(),
    )


def manager(fleet: Fleet, device: Device, root: str = "") -> agent.ManagerConfig:
    """Return the configuration of the manager and the executor, with their units. Raises FleetError."""
    listener = _module_command("management_daemon", root)
    executor = _module_command("executor", root)
    keys = settings.parse(fleet.path, device.node_file).keys
    return {
        "id": device.id,
        "network": {key: keys[key] for key in ("interface", "address", "family", "port") if key in keys},
        "public_key": signing.public_key(command_key(fleet)).hex(),
        "deployment": deployment_digest(fleet, device),
        "poll_interval": poll_interval(len(fleet.devices)),
        "services": commands(device, root),
        "commands": {agent.MANAGER_UNIT: listener, agent.EXECUTOR_UNIT: executor},
        "units": {agent.MANAGER_UNIT: units.manager(listener), agent.EXECUTOR_UNIT: units.executor(executor)},
    }


def deployment_digest(fleet: Fleet, device: Device) -> str:
    """Return a digest of everything on a device that a command cannot change."""
    keys = [toml_file.decode(source.read_bytes()) for _, source in _key_files(fleet, device).values()]
    parts = device_package.build_id(), keys, device.node_file, device.mqtt, fleet.desk
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()[:16]


def _key_files(fleet: Fleet, device: Device) -> dict[str, tuple[str, Path]]:
    """Return the name on the device and the source of each key file, by its key in node.toml."""
    keys = {"keys": ("group.keys", fleet.keys)} if fleet.scenario.node.secret else {}
    if fleet.scenario.node.signatures:
        keys["signing_key"] = "signing.key", _signing_key(fleet, device)
        keys["roster"] = "roster", fleet.keys.with_suffix(".roster")
    return keys


def _node_table(fleet: Fleet, device: Device) -> dict[str, Any]:
    values = central_broker.node_settings(fleet.scenario, [device.id])[device.id]
    del values["secret"]
    defaults = NodeConfig(**preset_defaults(values))
    return {key: value for key, value in values.items() if key == "strategy" or value != getattr(defaults, key)}


def _unit(fleet: Fleet, device: Device, name: str, command: list[str]) -> str:
    if fleet.in_the_loop:
        return units.host(command)
    return units.node(bool(device.radio)) if name == "roamcast.service" else units.client(command)


def _module_command(module: str, root: str = "") -> list[str]:
    return [
        f"{root}{agent.SOFTWARE}/bin/python",
        "-P",
        "-u",
        "-m",
        f"roamcast.extensions.deployment.fleet.device.{module}",
    ]
