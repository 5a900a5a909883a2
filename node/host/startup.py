"""Build a daemon's settings from its node.toml and the values that override the file."""

from collections.abc import Iterator, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any

from roamcast.node.host import print_status
from roamcast.node.host.keys import credentials
from roamcast.node.host.settings import (
    PATHS,
    NodeFile,
    Settings,
    SettingsError,
    path_error,
    read,
    roaming_error,
    value_error,
)
from roamcast.node.schema.config import keys, overridden_defaults
from roamcast.node.schema.secret import PLACEHOLDER

_BINDING = ("interface", "more_interfaces", "address")  # an override of one replaces them all
_DEPENDENT = (
    "family",
    "address",
    "broadcast",
    "more_interfaces",
    "roam",
    "journal",
)  # can conflict with a flag


def load_settings(path: Path | None, overrides: Mapping[str, Any]) -> Settings:
    """Return the settings with their keys loaded, and print the warnings about them.

    `overrides` has valid values, named as in `NodeFile.keys`. Raises SettingsError and the errors of `credentials`.
    """
    file = None if path is None else read(path)
    source = path or "roamcast node"
    values = _merge(file.keys if file else {}, overrides, source)
    values["key_file"] = values.pop("keys", None)
    settings = Settings(**values) if file is None else Settings(**values, config=file.config)
    # RoamingClient accepts the placeholder, because programs also run it on emulated hosts.
    if settings.config.secret == PLACEHOLDER:
        raise SettingsError(
            f'{source}: node.secret: found "{PLACEHOLDER}", which everybody knows; use `roamcast key new` and `keys`'
        )
    if settings.roam and (error := roaming_error(settings.config)):
        raise SettingsError(f"{source}: [node]: {error}")
    if path is not None and file is not None:
        # These come first, because they explain why a key file is not found.
        for warning in _relative_paths(path, file, overrides):
            print_status(warning)
    settings = credentials.load(settings, source)
    given = file.given if file else ()
    for warning in _warnings(settings, path, given):
        print_status(warning)
    return settings


def _merge(stored: Mapping[str, Any], overrides: Mapping[str, Any], source: Path | str) -> dict[str, Any]:
    if any(key in overrides for key in _BINDING):
        stored = {key: value for key, value in stored.items() if key not in _BINDING}
    values = {**stored, **overrides}
    if "node" not in values:
        raise SettingsError(
            f"{source}: id: not found; set `id = 1` in node.toml or give --id 1, a different one for each node"
        )
    if "interface" not in values and "address" not in values:
        raise SettingsError(
            f'{source}: interface: not found; set `interface = "wlan0"` in node.toml or give --interface wlan0'
        )
    dependent: dict[str, Any] = {key: values[key] for key in _DEPENDENT if key in values}
    if (problem := value_error(dependent) or path_error(values)) is not None:
        raise SettingsError(f"{source}: {problem[0]}: found {problem[1]}; expected {problem[2]}")
    return values


def _relative_paths(path: Path, file: NodeFile, overrides: Mapping[str, Any]) -> Iterator[str]:
    if path.resolve().parent == Path.cwd():
        return
    for key in PATHS:
        value = file.keys.get(key)
        if key not in overrides and isinstance(value, Path) and not value.is_absolute():
            yield f"{path}: {key}: relative to the current folder, not to this file, so {value.absolute()}"


def _warnings(settings: Settings, path: Path | None, given: tuple[str, ...]) -> Iterator[str]:
    config = settings.config
    if config.tree == "colored" and "root" not in given and settings.node != 0:
        yield "node.root: not set, so no tree forms unless a node has the id 0; give the id of the root"
    if config.secret and path is not None and path.stat().st_mode & 0o077:
        yield f"{path}: node.secret: the file is open to other users; chmod 600 it"
    generated = keys().keys() <= set(given)  # the table was copied from a run
    chosen = () if generated else given
    for key, message in config.warnings(chosen):
        yield f"node.{key}: {message}"
    yield from overridden_defaults(asdict(config), given, generated)
