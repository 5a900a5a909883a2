"""What a field node is started with, and the file that says so: node.toml (docs/reference/node-file.md has every key).

    id = 1                      [radio]                 [node]
    interface = "wlan0"         ibss = "manet"          as in a scenario
    records = "..."             channel = 1

A scenario may stand in its place; of that only the table [node] counts, and the rates of its radio.
"""

from __future__ import annotations

import ipaddress
import os
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from roamcast.node import schema
from roamcast.node.auth.keys import Keyring
from roamcast.node.auth.signing import SigningKeys
from roamcast.node.config import NodeConfig
from roamcast.node.host import wifi_setup
from roamcast.node.schema.config import keys as known_keys
from roamcast.node.types import NodeId

MEGABYTE = 10**6
MOST = 2**63  # of a whole number; larger ones are no float
DISK = (1, 10**7)  # MB
FAMILIES = ("ipv4", "ipv6")
OWN = {
    "id": int,
    "interface": str,
    "address": str,
    "family": str,
    "broadcast": str,
    "port": int,
    "control": str,
    "records": str,
    "journal": str,
    "state": str,
    "keys": str,
    "signing_key": str,
    "roster": str,
    "disk": int,
}
OUTPUT_PATHS = ("control", "records", "journal", "state")
PATHS = (*OUTPUT_PATHS, "keys", "signing_key", "roster")
RADIO = {"ibss": str, "mesh": str, "channel": int, "addresses": list, "bssid": str, "country": str}
RATES = ("base_rate", "data_rate")  # of a scenario's [radio]
_AN = {str: "a text", bool: "true or false", int: "a whole number", float: "a number", list: "a list of texts"}


class SettingsError(Exception):
    """Settings that cannot be; the text names the file, the key, what was found and what it takes."""


@dataclass(frozen=True, slots=True)
class Settings:
    """What a daemon is started with. One of `interface` and `address` is set."""

    node: NodeId
    interface: str | None = None  # by its name
    address: str | None = None  # or by its IPv4 address
    family: str = "ipv4"  # or "ipv6": link-local addresses, multicast to all nodes on the link
    broadcast: str | None = None  # another broadcast address than the interface's
    port: int = schema.header().port
    control: Path | None = None
    records: Path | None = None
    state: Path | None = None  # default: below the user's state folder
    journal: Path | None = None
    disk: int | None = None  # MB that records and journal may take together; default: what there is
    began: float | None = None  # unix time at which the run began; default: now
    config: NodeConfig = field(default_factory=NodeConfig)
    key_file: Path | None = None  # where `keys` are from, to read them again
    keys: Keyring | None = None  # default: the key of the configuration's secret, if it has one
    signing_key: Path | None = None  # with `roster`: where `signing` is from, to read it again
    roster: Path | None = None
    signing: SigningKeys | None = None  # default: the stand-ins of an experiment

    @property
    def keyed(self) -> bool:
        return self.keys is not None or bool(self.config.secret)


@dataclass(frozen=True, slots=True)
class NodeFile:
    """What a file says: the keys of a node by their names in `Settings`, and its tables."""

    keys: Mapping[str, object]
    network: wifi_setup.Network | None  # of [radio]
    config: NodeConfig
    given: tuple[str, ...] = ()  # the keys in [node]
    scenario: bool = False  # a run's; of it only [node] counts, and the rates of its radio


def read(path: Path) -> NodeFile:
    """The file's settings, each checked by itself. Raises SettingsError."""
    try:
        document = tomllib.loads(path.read_text(encoding="utf-8-sig"))
    except OSError as error:
        raise SettingsError(f"{path}: {error.strerror}; give the node's configuration file") from None
    except (ValueError, RecursionError) as error:  # no UTF-8, no TOML
        raise SettingsError(f"{path}: not a TOML file: {error}") from None
    config = _config(path, _table(path, document, "node"))
    if isinstance(document.get("run"), dict) or isinstance(document.get("hosts"), dict):
        return _of_scenario(path, document, config)
    keys = {key: value for key, value in document.items() if key not in ("node", "radio")}
    _known(path, "", keys, OWN, ("node", "radio"))
    if (wrong := value_error(keys)) is not None:
        raise SettingsError(f"{path}: {wrong[0]}: found {wrong[1]}; it takes {wrong[2]}")
    if "interface" in keys and "address" in keys:
        raise SettingsError(f"{path}: address: found together with interface; give only one of the two")
    keys = {("node" if key == "id" else key): Path(value) if key in PATHS else value for key, value in keys.items()}
    network = _network(path, _table(path, document, "radio")) if "radio" in document else None
    return NodeFile(keys, network, config, tuple(_table(path, document, "node")))


def _of_scenario(path: Path, document: Mapping[str, Any], config: NodeConfig) -> NodeFile:
    if own := [key for key in OWN if key in document]:
        raise SettingsError(
            f"{path}: {own[0]}: found together with [run] or [hosts], which mark a scenario, and a node reads only "
            "[node] from a scenario; leave those tables out"
        )
    if "base" in document:
        raise SettingsError(
            f"{path}: base: found {document['base']!r}; give a self-contained scenario, such as the scenario.toml in "
            "a run directory"
        )
    if _table(path, document, "hosts").get("numbers") == "names" and "root" in _table(path, document, "node"):
        raise SettingsError(
            f'{path}: node.root: found {config.root} with hosts.numbers = "names", but a node takes it for an id; '
            "give the scenario.toml of a run directory, which has the id"
        )
    return NodeFile({}, None, _with_rates(path, document, config), tuple(_table(path, document, "node")), scenario=True)


def _with_rates(path: Path, document: Mapping[str, Any], config: NodeConfig) -> NodeConfig:
    """The settings of a scenario, in which the rates are those of its radio where [node] does not say them."""
    radio, node = _table(path, document, "radio"), _table(path, document, "node")
    rates = {rate: radio[rate] for rate in RATES if rate in radio and rate not in node}
    _config(path, rates, "radio")
    return _config(path, {**node, **rates}) if rates else config


def value_error(keys: Mapping[str, Any]) -> tuple[str, str, str] | None:
    """(key, what was found, what it takes) of the first value that cannot be, whether from a file or a flag."""
    ranges = {"id": (0, 2**32 - 1), "port": (1, 65535), "disk": DISK}
    for key, (low, high) in ranges.items():
        if keys.get(key) is not None and not low <= keys[key] <= high:
            return key, f"{keys[key]}", f"a number from {low} to {high}" + (" (MB)" if key == "disk" else "")
    for key in ("address", "broadcast"):
        try:
            if keys.get(key) is not None:
                ipaddress.IPv4Address(keys[key])
        except ValueError:
            return key, repr(keys[key]), "an IPv4 address such as 10.77.0.1"
    if keys.get("family", "ipv4") not in FAMILIES:
        return "family", repr(keys["family"]), "ipv4 or ipv6"
    if keys.get("family") == "ipv6":
        for key in ("address", "broadcast"):
            if keys.get(key) is not None:
                return key, repr(keys[key]), "no value with family ipv6, which uses link-local addresses and multicast"
    for key in ("interface", *PATHS):
        if keys.get(key) == "":
            return key, "''", "a name"
    for key in PATHS:
        if str(keys.get(key) or "").startswith(("~", "$")):
            return key, repr(keys[key]), "a literal path; no shell expands it"
    return None


def path_error(keys: Mapping[str, Any]) -> tuple[str, str, str] | None:
    """(key, what was found, what it takes) where two keys do not go together; of all keys, from file and flags."""
    paths: dict[Path, str] = {}
    for key in PATHS:
        if keys.get(key) is not None:
            if str(keys[key]).startswith("~") or "\0" in str(keys[key]):
                return key, repr(str(keys[key])), "a path written out; only a shell expands `~`"
            path = Path(os.path.realpath(keys[key]))
            if path in paths:
                return key, str(keys[key]), f"another path than {paths[path]}"
            paths[path] = key
    if keys.get("disk") is not None and keys.get("records") is None and keys.get("journal") is None:
        return "disk", f"{keys['disk']}", "records or journal as well, since it limits their size"
    return None


def _table(path: Path, document: Mapping[str, Any], name: str) -> dict[str, Any]:
    table = document.get(name, {})
    if not isinstance(table, dict):
        raise SettingsError(f"{path}: {name}: found {table!r}; [{name}] is a table")
    return table


def _known(
    path: Path, place: str, found: Mapping[str, Any], keys: Mapping[str, Any], tables: tuple[str, ...] = ()
) -> None:
    for key, value in found.items():
        if key not in keys:
            near = get_close_matches(key, [*keys, *tables], 1)
            raise SettingsError(f"{path}: {place}{key}: no such key{f'; did you mean {near[0]}?' if near else ''}")
        wanted = keys[key]
        if type(value) is not wanted or wanted is list and any(type(item) is not str for item in value):
            raise SettingsError(f"{path}: {place}{key}: found {value!r}; it takes {_AN[wanted]}")


def _network(path: Path, table: Mapping[str, Any]) -> wifi_setup.Network:
    _known(path, "radio.", table, RADIO)
    modes = [mode for mode in wifi_setup.MODES if mode in table]
    if len(modes) != 1:
        found = "both ibss and mesh" if modes else "neither ibss nor mesh"
        raise SettingsError(f"{path}: radio: found {found}; give exactly one, to name the network")
    if "channel" not in table:
        raise SettingsError(
            f"{path}: radio.channel: not found; every node in the network must use the same one, such as 1"
        )
    network = wifi_setup.Network(
        modes[0],
        table[modes[0]],
        table["channel"],
        tuple(table.get("addresses", ())),
        table.get("bssid"),
        table.get("country"),
    )
    try:
        wifi_setup.check(network)
    except wifi_setup.WirelessError as error:
        raise SettingsError(f"{path}: radio: {error}") from None
    return network


def _config(path: Path, table: Mapping[str, Any], place: str = "node") -> NodeConfig:
    """The NodeConfig of the table [node]; keys that it leaves out keep their defaults."""
    found: dict[str, Any] = {}
    for name, value in table.items():
        key = known_keys().get(name)
        if key is None:
            near = get_close_matches(name, known_keys(), 1)
            raise SettingsError(f"{path}: {place}.{name}: no such key{f'; did you mean {near[0]}?' if near else ''}")
        if type(value) is int and abs(value) > MOST:
            raise SettingsError(f"{path}: {place}.{name}: found a whole number beyond 2**63; give a smaller one")
        if key.python is float and type(value) is int:
            value = float(value)
        if type(value) is not key.python:
            shown = "another type" if name == "secret" else repr(value)
            raise SettingsError(f"{path}: {place}.{name}: found {shown}; it takes {_AN[key.python]}")
        found[name] = value
    config = NodeConfig(**found)
    for name, what, cure in config.errors():
        raise SettingsError(f"{path}: {place}.{name}: found {what}; it takes {cure}")
    for name, what, cure in config.mismatches():
        raise SettingsError(f"{path}: {place}.{name}: found {what}; {cure}")
    return config
