"""The settings of a field node, and their file node.toml (docs/reference/node-file.md).

A scenario can take the file's place. Only its [node] table and its radio's rates are read.
"""

import ipaddress
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from roamcast import installed, toml_file
from roamcast.errors import RoamcastError
from roamcast.migrations.formats import NewerFormatError
from roamcast.migrations.runs import upgrade_scenario_file
from roamcast.node import schema
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.auth.signing import SigningKeys
from roamcast.node.filters.location.geometry import coordinates
from roamcast.node.host import gpsd
from roamcast.node.host.network import wifi_setup
from roamcast.node.schema import seeds
from roamcast.node.schema.config import keys as known_keys
from roamcast.node.schema.ieee80211 import default_rates
from roamcast.node.schema.key import Finding, Key, parse_key, table_errors
from roamcast.node.types import NodeId

_SCHEMA = {
    section: {name: parse_key("node_file.toml", name, table) for name, table in tables.items()}
    for section, tables in schema.read("node_file.toml").items()
}
TOP_LEVEL_KEYS = _SCHEMA["top"]
RADIO_KEYS = _SCHEMA["radio"]
_SECTIONS = {name: Key(name, "table") for name in ("node", "radio")}
MEGABYTE = 10**6
DEFAULT_DISK: int = TOP_LEVEL_KEYS["disk"].default  # MB
OUTPUT_PATHS = ("control", "records", "journal", "state")
PATHS = tuple(name for name, key in TOP_LEVEL_KEYS.items() if key.kind == "path")
PAIRS = {"position": "x and y in meters", "origin": "latitude and longitude in degrees"}
RATES = ("base_rate", "data_rate")  # of a scenario's [radio]


class SettingsError(RoamcastError):
    """Invalid settings. The message names the file, the key, the value found and the values allowed."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The settings of a daemon. Either `interface` or `address` is set."""

    node: NodeId
    interface: str | None = None  # by its name
    address: str | None = None  # or by its IPv4 address
    family: str = "ipv4"  # or "ipv6": link-local addresses, multicast to all nodes on the link
    broadcast: str | None = None  # default: the interface's
    port: int = schema.header().port
    control: Path | None = None  # default: see control/paths.py
    records: Path | None = None
    state: Path | None = None  # default: below the user's state folder
    journal: Path | None = None
    disk: int = DEFAULT_DISK  # MB for records and journal together
    began: float | None = None  # unix time at which the run began; default: now
    config: NodeConfig = field(default_factory=NodeConfig)
    schedule: Path | None = None  # the contact schedule of a desk replay
    key_file: Path | None = None  # the source of `keys`, for reloading
    keys: Keyring | None = None  # default: the key of the configuration's secret, if it has one
    signing_key: Path | None = None  # with `roster`: the source of `signing`, for reloading
    roster: Path | None = None
    signing: SigningKeys | None = None  # default: the well-known keys of emulated hosts
    position: Sequence[float] | None = None  # x and y (m) at the start
    gpsd: str | None = None  # HOST or HOST:PORT
    origin: Sequence[float] | None = None  # latitude and longitude of x = y = 0
    more_interfaces: tuple[str, ...] = ()  # of a gateway
    roam: bool = False  # the node is a roaming client

    @property
    def keyed(self) -> bool:
        return self.keys is not None or bool(self.config.secret)


@dataclass(frozen=True, slots=True)
class NodeFile:
    """A parsed node.toml. `keys` has the top-level values, under their names in `Settings`."""

    keys: Mapping[str, object]
    network: wifi_setup.Network | None  # of [radio]
    config: NodeConfig
    given: tuple[str, ...] = ()  # the keys in [node]
    scenario: bool = False  # the file is a scenario


def read(path: Path) -> NodeFile:
    """Read and validate a node.toml or a scenario. Raises SettingsError."""
    try:
        document = toml_file.read(path)
        upgrade_scenario_file(document, path)
    except NewerFormatError as error:
        raise SettingsError(str(error)) from None
    except OSError as error:
        raise SettingsError(f"{path}: {error.strerror}; give the node's configuration file") from None
    except ValueError as error:
        raise SettingsError(f"{path}: {error}") from None
    return parse(path, document)


def parse(path: Path, document: Mapping[str, Any]) -> NodeFile:
    """Validate the tables of a node.toml or a scenario. Raises SettingsError, with one line for each problem."""
    if isinstance(document.get("run"), dict) or isinstance(document.get("hosts"), dict):
        return _from_scenario(path, document, _config(path, _table(path, document, "node")))
    errors: list[str] = []
    with _collect(errors):
        keys = _top_level(path, {key: value for key, value in document.items() if key not in _SECTIONS})
    with _collect(errors):
        config = _config(path, _table(path, document, "node"))
    with _collect(errors):
        network = _network(path, _table(path, document, "radio")) if "radio" in document else None
    _raise_all("", errors)
    return NodeFile(keys, network, config, tuple(_table(path, document, "node")))


@contextmanager
def _collect(errors: list[str]) -> Iterator[None]:
    try:
        yield
    except SettingsError as error:
        errors.append(str(error))


def _raise_all(prefix: str, problems: Iterable[str]) -> None:
    if lines := [prefix + problem for problem in problems]:
        raise SettingsError("\n".join(lines))


def _top_level(path: Path, table: dict[str, Any]) -> dict[str, Any]:
    """Return the values outside the sections, under their names in `Settings`."""
    problems: list[str] = []
    if "interface" in table and "address" in table:
        problems.append("address: found together with interface; give only one of the two")
    keys: dict[str, Any] = {}
    if type(table.get("interface")) is list:
        with _collect(problems):
            keys = split_interfaces(table.pop("interface"), "interface")
    problems += table_errors(TOP_LEVEL_KEYS | _SECTIONS, table)
    keys |= _valid_values(TOP_LEVEL_KEYS, table)
    problems += ["{}: found {}; expected {}".format(*finding) for finding in _value_errors(keys)]
    _raise_all(f"{path}: ", problems)
    return {("node" if key == "id" else key): Path(value) if key in PATHS else value for key, value in keys.items()}


def _valid_values(keys: Mapping[str, Key], table: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in table.items() if name in keys and keys[name].error(value) is None}


def split_interfaces(names: Sequence[object], where: str) -> dict[str, Any]:
    """Return the settings `interface` and `more_interfaces` for a list of names. Raises SettingsError."""
    if not names or not all(isinstance(name, str) and name for name in names) or len(set(names)) < len(names):
        raise SettingsError(f'{where}: found {names!r}; expected one name, or different ones as in ["wlan0", "eth0"]')
    return {"interface": names[0], "more_interfaces": tuple(names[1:])}


def _from_scenario(path: Path, document: Mapping[str, Any], config: NodeConfig) -> NodeFile:
    if misplaced := [key for key in TOP_LEVEL_KEYS if key in document]:
        raise SettingsError(
            f"{path}: {misplaced[0]}: found together with [run] or [hosts], which mark a scenario, and a node reads "
            "only [node] from a scenario; leave those tables out"
        )
    if "base" in document:
        raise SettingsError(
            f"{path}: base: found {document['base']!r}; give a self-contained scenario, such as the scenario.toml in "
            "a run directory"
        )
    if _table(path, document, "hosts").get("numbers") == "names" and "root" in _table(path, document, "node"):
        root = _table(path, document, "node")["root"]
        raise SettingsError(
            f'{path}: node.root: found {root} with hosts.numbers = "names", but a node reads it as an id; '
            "give the scenario.toml of a run directory, which has the id"
        )
    radio = _table(path, document, "radio")
    node = _table(path, document, "node")
    radio = {**default_rates(radio.get("standard")), **radio}
    rates = {rate: radio[rate] for rate in RATES if rate in radio and rate not in node}
    _config(path, rates, "radio")  # so that an error names the right table
    return NodeFile({}, None, _config(path, node | rates), tuple(node), scenario=True)


def value_error(keys: Mapping[str, Any]) -> Finding | None:
    """Return (key, found, expected) for the first invalid value, or None."""
    for key, definition in TOP_LEVEL_KEYS.items():
        if key not in PATHS and keys.get(key) is not None and (error := definition.error(keys[key])):
            return error
    return next(_value_errors(keys), None)


def _value_errors(keys: Mapping[str, Any]) -> Iterator[Finding]:
    """Yield the errors of top-level values that have the right types."""
    for key in ("address", "broadcast"):
        try:
            if keys.get(key) is not None:
                ipaddress.IPv4Address(keys[key])
        except ValueError:
            yield key, repr(keys[key]), "an IPv4 address such as 10.77.0.1"
    for key, meaning in PAIRS.items():
        if (pair := keys.get(key)) is not None:
            malformed = isinstance(pair, str) or coordinates(pair, 2) is None
            if malformed or (key == "origin" and (abs(pair[0]) > 90 or abs(pair[1]) > 180)):
                yield key, repr(pair), f"two numbers: {meaning}"
    if keys.get("gpsd") is not None and gpsd.parse_address(keys["gpsd"]) is None:
        yield "gpsd", repr(keys["gpsd"]), 'gpsd\'s HOST or HOST:PORT, such as "localhost"'
    if keys.get("more_interfaces") and keys.get("broadcast") not in (None, "255.255.255.255"):
        yield "broadcast", repr(keys["broadcast"]), "255.255.255.255 or no value with several interfaces"
    if keys.get("roam") and keys.get("more_interfaces"):
        yield "roam", "true with several interfaces", "one interface, because a roaming client is no gateway"
    if keys.get("roam") and keys.get("journal"):
        yield "roam", "true with a journal", "no journal, because only brokers write one"
    if keys.get("family") == "ipv6":
        for key in ("address", "broadcast"):
            if keys.get(key) is not None:
                yield key, repr(keys[key]), "no value with family ipv6, which uses link-local addresses and multicast"
    for key in ("interface", *PATHS):
        if keys.get(key) == "":
            yield key, "''", "a name"
    for key in PATHS:
        if str(keys.get(key) or "").startswith(("~", "$")):
            yield key, repr(keys[key]), "a literal path; no shell expands it"


def path_error(keys: Mapping[str, Any]) -> Finding | None:
    """Return (key, found, expected) if the paths from the file and the flags conflict, or None."""
    paths: dict[Path, str] = {}
    for key in PATHS:
        if keys.get(key) is not None:
            if str(keys[key]).startswith("~") or "\0" in str(keys[key]):
                return key, repr(str(keys[key])), "a literal path; only a shell expands `~`"
            path = Path(os.path.realpath(keys[key]))
            if path in paths:
                return key, str(keys[key]), f"a different path from {paths[path]}"
            paths[path] = key
    if keys.get("disk") is not None and keys.get("records") is None and keys.get("journal") is None:
        return "disk", f"{keys['disk']}", "records or journal as well, since it limits their size"
    return None


def roaming_error(config: NodeConfig) -> str | None:
    """Return why a roaming client cannot have this configuration, and the remedy, or None."""
    for key, allowed in (("advertisements", ["off"]), ("tree", ["maodv", "none"])):
        if (value := getattr(config, key)) not in allowed:
            found = f'{key} = "{value}", with which brokers serve no roaming clients'
            return f'found {found}; use "{allowed[0]}" everywhere'
    return None


def _table(path: Path, document: Mapping[str, Any], name: str) -> dict[str, Any]:
    table = document.get(name, {})
    if not isinstance(table, dict):
        raise SettingsError(f"{path}: {name}: found {table!r}; [{name}] is a table")
    return table


def _network(path: Path, table: Mapping[str, Any]) -> wifi_setup.Network:
    modes = [mode for mode in wifi_setup.MODES if mode in table]
    problems = []
    if len(modes) != 1:
        found = "both ibss and mesh" if modes else "neither ibss nor mesh"
        problems.append(f"radio: found {found}; give exactly one, to name the network")
    problems += [f"radio.{problem}" for problem in table_errors(RADIO_KEYS, table)]
    _raise_all(f"{path}: ", problems)
    options = tuple(table.get("addresses", ())), table.get("bssid"), table.get("country")
    network = wifi_setup.Network(modes[0], table[modes[0]], table["channel"], *options)
    _raise_all(f"{path}: radio: ", wifi_setup.network_errors(network))
    return network


def _config(path: Path, table: Mapping[str, Any], section: str = "node") -> NodeConfig:
    """Build a NodeConfig from a [node] table. Omitted keys keep their defaults."""
    values = dict(table)
    if isinstance(values.get("seeds"), list):
        values["seeds"] = seeds.join(values["seeds"])
    keys = known_keys() | {"parameters": Key("parameters", "table")}
    problems = list(table_errors(keys, values, partial(installed.why_missing, "keys")))
    valid = _valid_values(keys, values)
    floats: dict[str, Any] = {name: float(value) for name, value in valid.items() if keys[name].kind == "float"}
    config = NodeConfig(**valid | floats)
    if valid.keys() == values.keys() & keys.keys():  # a default in place of an invalid value would cause false errors
        problems += ["{}: found {}; expected {}".format(*finding) for finding in config.errors()]
    _raise_all(f"{path}: {section}.", problems)
    _raise_all(f"{path}: {section}.", ("{}: found {}; {}".format(*finding) for finding in config.conflicts()))
    return config
