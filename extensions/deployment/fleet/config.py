"""The fleet file (docs/reference/fleet-file.md)."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any

from pydantic import Field, ValidationError

from roamcast.emulation import runner
from roamcast.emulation.workload.validation import WorkloadError
from roamcast.extensions.deployment import desk
from roamcast.extensions.deployment.fleet.wheelhouse import FOLDER
from roamcast.extensions.deployment.logs import MAX_NODE_ID
from roamcast.extensions.deployment.mqtt.topics import is_pattern
from roamcast.node.host import settings
from roamcast.node.host.schedule import ContactSchedule
from roamcast.topologies import Scenario, ScenarioError
from roamcast.topologies.scenario import inheritance, loader
from roamcast.topologies.scenario.schema.base import AsTuple, Section
from roamcast.topologies.scenario.schema_errors import from_validation

MANAGED_KEYS = ("id", *settings.PATHS)  # of the node file; the fleet sets these itself
Topics = Annotated[tuple[str, ...], AsTuple]


class _Options(Section):
    """Keys that apply to all devices at the top of the file, and to one device in its table."""

    user: str | None = None
    ssh_port: int | None = Field(None, ge=1, le=65535)
    mqtt: Topics = ()
    radio: dict[str, Any] = {}


class _DeviceTable(_Options):
    id: int = Field(ge=0, le=MAX_NODE_ID, description="the node's id, and its host number in the scenario")
    host: str = Field(min_length=1, description="the device's name or address for ssh")


class _FleetFile(_Options):
    scenario: str = Field(description="the path of a scenario, relative to this file")
    devices: Annotated[tuple[_DeviceTable, ...], AsTuple] = Field(
        min_length=1, description='a list such as [{ id = 0, host = "roam-0.local" }]'
    )
    keys: str | None = None
    wheelhouse: str = FOLDER
    ssh_config: str | None = None
    encryption: bool = True
    desk: bool = False
    management: bool = True


@dataclass(frozen=True, eq=False)
class Device:
    """A device. `node_file` has the keys of its node.toml that the user chose, and `roam`."""

    id: int
    host: str
    ssh_options: tuple[str, ...]
    mqtt: tuple[str, ...]  # topic filters to bridge
    node_file: dict[str, Any]

    @property
    def radio(self) -> str | None:
        """The interface to which [radio] applies, if that table is given."""
        names = self.node_file.get("interface") if "radio" in self.node_file else None
        return str(names[0]) if isinstance(names, list) else names

    @property
    def roams(self) -> bool:
        """Whether the device is a roaming client instead of a broker."""
        return bool(self.node_file.get("roam"))

    def __str__(self) -> str:
        return f"{self.host} (id {self.id})"


@dataclass(frozen=True)
class Fleet:
    """A validated fleet file. Devices that share an id or a host are reported in `conflicts`, and left out."""

    path: Path
    devices: list[Device]
    conflicts: list[str]
    scenario: Scenario
    keys: Path
    wheelhouse: Path
    schedules: dict[int, ContactSchedule]  # of a desk replay, by id
    management: bool  # status and commands travel over the mesh
    in_the_loop: bool = False  # the devices are hosts of an emulated run (extensions/deployment/hardware_in_the_loop)

    @property
    def desk(self) -> bool:
        return bool(self.schedules)

    @property
    def name(self) -> str:
        return self.scenario.run.name


def load(path: Path) -> Fleet:
    """Read a fleet file and its scenario. Raises ScenarioError."""
    if not path.is_file():
        raise ScenarioError([f"{path}: no such file; give a fleet file, as in docs/tutorials/field-test.md"])
    tables = loader.read(path)
    if "run" in tables:
        raise ScenarioError([f'{path}: a scenario; give a fleet file, with `scenario = "{path.name}"` and `devices`'])
    shared = _pop_node_keys(path, tables)
    rows = tables["devices"] if isinstance(tables.get("devices"), list) else []
    own = [_pop_node_keys(path, table) for table in rows]
    try:
        file = _FleetFile.model_validate(tables)
    except ValidationError as error:
        raise ScenarioError(from_validation(path, error, _FleetFile)[0]) from None
    scenario = _load_scenario(path.parent / file.scenario, file)
    devices = []
    for table, own_keys in zip(file.devices, own, strict=True):
        role = {"roam": True} if table.id in scenario.workload.roam else {}
        device = _device(path, file, table, shared | own_keys | role)
        if device.id >= len(scenario.names):
            hint = f"{file.scenario} has the hosts 0 to {len(scenario.names) - 1}; give one of those"
            raise ScenarioError.at(path, device.host, f"the id {device.id}", hint)
        devices.append(device)
    try:
        runner.check(scenario)
        schedules = desk.schedules(scenario, range(len(devices))) if file.desk else {}
    except (WorkloadError, desk.DeskError) as error:
        raise ScenarioError(f"{file.scenario}: {line}" for line in str(error).splitlines()) from None
    keys = path.parent / (file.keys or f"{path.stem}.keys")
    wheelhouse = path.parent / file.wheelhouse
    return Fleet(path, *_split_conflicts(path, devices), scenario, keys, wheelhouse, schedules, file.management)


def _pop_node_keys(path: Path, table: object) -> dict[str, Any]:
    """Remove and return the keys that go into node.toml unchanged. Raises ScenarioError."""
    if not isinstance(table, dict):
        return {}
    if "roam" in table:
        hint = "list the ids of the roaming clients in the scenario instead, as in workload.roam = [2]"
        raise ScenarioError.at(path, "roam", "a key of the node file that the fleet sets itself", hint)
    names = settings.TOP_LEVEL_KEYS.keys() - {*MANAGED_KEYS, *_FleetFile.model_fields}
    return {key: table.pop(key) for key in list(table) if key in names}


def _device(path: Path, file: _FleetFile, table: _DeviceTable, node_file: dict[str, Any]) -> Device:
    if "address" not in node_file:
        node_file.setdefault("interface", "wlan0")
    if radio := file.radio | table.radio:
        node_file["radio"] = radio
    try:
        settings.parse(path, node_file)
    except settings.SettingsError as error:
        raise ScenarioError(str(error).splitlines()) from None
    topics = table.mqtt if "mqtt" in table.model_fields_set else file.mqtt
    for topic in topics:
        if not is_pattern(topic):
            raise ScenarioError.at(path, "mqtt", repr(topic), "give topic filters such as sensors/+/temp or sensors/#")
    options = {
        "-l": None if "@" in table.host else table.user or file.user,
        "-p": table.ssh_port or file.ssh_port,
        "-F": file.ssh_config and path.parent / Path(file.ssh_config).expanduser(),
    }
    words = tuple(word for flag, value in options.items() if value for word in (flag, str(value)))
    return Device(table.id, table.host, words, topics, node_file)


def _load_scenario(path: Path, file: _FleetFile) -> Scenario:
    layers = loader.read_layers(path)
    given = inheritance.merge_layers(layers)
    values: dict[str, Any] = {"node.secret": "emulated", "node.encryption": file.encryption}
    if "mobility" not in given and not file.desk:  # the walkers supply the movement
        values["mobility"] = {"model": "random_waypoint", "area": [10, 10], "speed": [1, 1]}
        if isinstance(hosts := given.get("hosts", {}), dict) and hosts.keys().isdisjoint(("count", "names")):
            values["hosts.count"] = max(len(file.devices), 1 + max(device.id for device in file.devices))
    scenario = loader.extend(path, layers, values)
    if scenario.node.preset != "published" and "catch_up" not in given.get("workload", {}):
        values["workload.catch_up"] = True
        scenario = loader.extend(path, layers, values)
    if not scenario.node.force_beacons and "force_beacons" not in given.get("node", {}):
        scenario = loader.extend(path, layers, values | {"node.force_beacons": True})  # beacons reveal the contacts
    if "middleware" in given:
        raise ScenarioError.at(path, "middleware", "this table", "a fleet runs Roamcast's own nodes; leave it out")
    return scenario


def _split_conflicts(path: Path, devices: list[Device]) -> tuple[list[Device], list[str]]:
    """Return the unambiguous devices, and one error for each id or host that is used more than once."""
    groups: dict[tuple[object, ...], list[Device]] = {}
    for device in devices:
        groups.setdefault(("id", device.id), []).append(device)
        groups.setdefault(("host", device.host, device.ssh_options), []).append(device)
    shared = {tuple(group): key[0] for key, group in groups.items() if len(group) > 1}
    errors = [
        f"{path}: {' and '.join(map(str, group))} have the same {key}, and are skipped; give each its own"
        for group, key in shared.items()
    ]
    return [device for device in devices if not any(device in group for group in shared)], errors
