"""`roamcast node`: run the node of a real host in the foreground."""

from __future__ import annotations

import argparse
import sys
import time
from dataclasses import replace
from pathlib import Path
from string import Template
from typing import TYPE_CHECKING, Any

from roamcast.cli.arguments import numbers
from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.node.auth.keys import Keyring
    from roamcast.node.auth.signing import SigningKeys
    from roamcast.node.host.settings import NodeFile, Settings

HELP = "run the node of this host on a real interface"
STATE, RUNTIME = Path("/var/lib/roamcast"), Path("/run/roamcast")  # created by systemd


class Arguments(argparse.Namespace):
    config: Path | None
    id: int | None
    interface: list[str] | None
    bind: str | None
    family: str | None
    broadcast: str | None
    port: int | None
    control: Path | None
    records: Path | None
    journal: Path | None
    keys: Path | None
    signing_key: Path | None
    roster: Path | None
    schedule: Path | None
    disk: int | None
    state: Path | None
    began: float | None
    position: list[float] | None
    gpsd: str | None
    origin: list[float] | None
    unit: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--config",
        type=Path,
        metavar="FILE",
        help="read these options from FILE (node.toml), and the network settings, which must match on all nodes, "
        "from its [node] table; flags override the file",
    )
    parser.add_argument("--id", type=int, help="id of this node, unique in the network")
    binding = parser.add_mutually_exclusive_group()
    binding.add_argument(
        "--interface",
        metavar="NAME",
        action="append",
        help="radio interface; the node uses its addresses; repeat it for a gateway",
    )
    binding.add_argument("--bind", metavar="ADDRESS", help="select the interface by its IPv4 address instead")
    parser.add_argument("--family", choices=("ipv4", "ipv6"), help="address family (default: ipv4)")
    parser.add_argument("--broadcast", metavar="ADDRESS", help="broadcast address (default: the interface's)")
    parser.add_argument("--port", type=int, help="UDP port (default: 4710)")
    parser.add_argument(
        "--control",
        type=Path,
        metavar="PATH",
        help="serve local programs at this socket: roamcast pub, roamcast sub, `from roamcast import Client`",
    )
    parser.add_argument(
        "--keys", type=Path, metavar="FILE", help="group keys, from `roamcast key new`; SIGHUP reads the file again"
    )
    parser.add_argument(
        "--signing-key", type=Path, metavar="FILE", help="for signed events: this node's key, from `roamcast key sign`"
    )
    parser.add_argument(
        "--roster", type=Path, metavar="FILE", help="for signed events: all public keys; SIGHUP reads both files again"
    )
    parser.add_argument("--records", type=Path, metavar="FILE", help="append the node's records to FILE, as JSON Lines")
    parser.add_argument(
        "--journal", type=Path, metavar="FILE", help="append the node's inputs to FILE, for roamcast journal"
    )
    parser.add_argument(
        "--disk",
        type=int,
        metavar="MB",
        help="limit records and journal to MB in total; the oldest data is removed first (default: 1000)",
    )
    parser.add_argument(
        "--state",
        type=Path,
        metavar="FILE",
        help="keep the boot epoch in FILE (default: node-ID.json in /var/lib/roamcast or ~/.local/state)",
    )
    parser.add_argument(
        "--began", type=float, metavar="UNIXTIME", help="Unix time from which record timestamps count (default: now)"
    )
    parser.add_argument("--position", type=numbers, metavar="X,Y", help="position in meters, for a node without GPS")
    parser.add_argument("--gpsd", metavar="HOST[:PORT]", help="take the position from this gpsd, such as localhost")
    parser.add_argument(
        "--origin", type=numbers, metavar="LAT,LON", help="the point x = y = 0, needed for areas with --gpsd"
    )
    parser.add_argument(
        "--schedule",
        type=Path,
        metavar="FILE",
        help="desk replay: hear only the nodes that this contact schedule allows",
    )
    parser.add_argument("--unit", action="store_true", help="print a systemd unit for this --config and start nothing")


def run(args: Arguments) -> int:
    from roamcast.node.host.settings import SettingsError, read

    try:
        file = None if args.config is None else read(args.config)
        if args.unit:
            _refuse_flags(args)
            return _print_unit(args.config, file)
        settings = _merge_settings(args, file)
    except SettingsError as error:
        raise UserError(str(error)) from None
    from roamcast.node.host import DaemonError, daemon, print_status

    for key, message in settings.config.warnings(file.given if file else ()):
        print_status(f"node.{key}: {message}")
    try:
        daemon.run(settings)
    except DaemonError as error:
        raise UserError(str(error)) from None
    return 0


def _merge_settings(args: Arguments, file: NodeFile | None) -> Settings:
    """Return the file's settings, overridden by the flags."""
    from roamcast.node.host import print_status
    from roamcast.node.host.settings import PATHS, Settings, path_error, split_interfaces, value_error
    from roamcast.node.schema.record_values import MAX_UPTIME

    flags = {"node": args.id, "address": args.bind} | {
        key: getattr(args, key)
        for key in (
            "interface",
            "family",
            "broadcast",
            "port",
            "control",
            "records",
            "journal",
            "keys",
            "signing_key",
            "roster",
            "schedule",
            "disk",
            "state",
            "began",
            "position",
            "gpsd",
            "origin",
        )
    }
    flags = {key: value for key, value in flags.items() if value is not None}
    if args.interface:
        flags |= split_interfaces(args.interface, "--interface")
    scalars = {("id" if key == "node" else key): value for key, value in flags.items() if not isinstance(value, Path)}
    if (problem := value_error(scalars)) is not None:
        key = {"address": "bind"}.get(problem[0], problem[0])
        raise UserError(f"--{key} {problem[1]}: it takes {problem[2]}")
    if args.began is not None and not abs(time.time() - args.began) <= MAX_UPTIME:
        raise UserError(f"--began {args.began:g}: it takes a Unix time within three years of now")
    keys: dict[str, Any] = {} if file is None else dict(file.keys)  # validated by settings.read
    if "interface" in flags or "address" in flags:
        keys = {key: value for key, value in keys.items() if key not in ("interface", "more_interfaces", "address")}
    keys |= flags
    source = args.config or "roamcast node"
    if "node" not in keys:
        raise UserError(
            f"{source}: id: not found; set `id = 1` in node.toml or give --id 1, a different one for each node"
        )
    if "interface" not in keys and "address" not in keys:
        raise UserError(
            f'{source}: interface: not found; set `interface = "wlan0"` in node.toml or give --interface wlan0'
        )
    addressing: dict[str, Any] = {
        key: keys[key] for key in ("family", "address", "broadcast", "more_interfaces") if key in keys
    }
    if (problem := value_error(addressing) or path_error(keys)) is not None:
        raise UserError(f"{source}: {problem[0]}: found {problem[1]}; it takes {problem[2]}")
    if args.config is not None and args.config.resolve().parent != Path.cwd():
        for key in (key for key in PATHS if key in keys and key not in flags and not keys[key].is_absolute()):
            print_status(
                f"{args.config}: {key}: relative to the current folder, not to this file, so {keys[key].absolute()}"
            )
    if file is not None and file.config.tree == "colored" and "root" not in file.given and keys["node"] != 0:
        print_status("node.root: not set, so no tree forms unless a node has the id 0; give the id of the root")
    keys["key_file"] = keys.pop("keys", None)
    settings = Settings(**keys) if file is None else Settings(**keys, config=file.config)
    return replace(settings, keys=_load_keys(settings, args.config), signing=_load_signing(settings, source))


def _load_signing(settings: Settings, source: Path | str) -> SigningKeys | None:
    """Return the signing key and roster, or None if events are not signed."""
    from roamcast.node.host import keyfile, roster

    keyed = settings.keyed or settings.key_file is not None
    if problem := roster.settings_error(settings.config.signatures, keyed, settings.signing_key, settings.roster):
        raise UserError(f"{source}: {problem}")
    if settings.signing_key is None or settings.roster is None:
        return None
    try:
        return roster.read(settings.node, settings.signing_key, settings.roster)
    except keyfile.KeyFileError as error:
        raise UserError(str(error)) from None


def _load_keys(settings: Settings, config: Path | None) -> Keyring | None:
    """Return the group keys from the key file or the passphrase."""
    from roamcast.node.auth.keys import Keyring
    from roamcast.node.host import keyfile, print_status
    from roamcast.node.schema.secret import PLACEHOLDER

    secret = settings.config.secret
    if secret and settings.key_file is not None:
        raise UserError(f"{config}: node.secret: found together with a key file; give only one of the two")
    if settings.config.encryption and not secret and settings.key_file is None:
        raise UserError(f"{config}: node.encryption: found true without a group key; use `roamcast key new` and `keys`")
    if secret == PLACEHOLDER:
        raise UserError(
            f'{config}: node.secret: found "{PLACEHOLDER}", which everybody knows; use `roamcast key new` and `keys`'
        )
    if secret and config is not None and config.stat().st_mode & 0o077:
        print_status(f"{config}: node.secret: the file is open to other users; chmod 600 it")
    try:
        return Keyring.from_passphrase(secret) if settings.key_file is None else keyfile.read(settings.key_file)
    except keyfile.KeyFileError as error:
        raise UserError(str(error)) from None


def _refuse_flags(args: Arguments) -> None:
    """Refuse flags next to --unit, because the unit passes only --config to the node."""
    for key in Arguments.__annotations__:
        if key not in ("config", "unit") and getattr(args, key) is not None:
            raise UserError(
                f"--{key.replace('_', '-')}: found together with --unit, whose node reads only its file; leave it out"
            )


def _print_unit(config: Path | None, file: NodeFile | None) -> int:
    from importlib import resources

    from roamcast import node
    from roamcast.node.host.settings import OUTPUT_PATHS

    if config is None or file is None:
        raise UserError(
            "--unit: a unit needs the node's file; give it, as in roamcast node --config /etc/roamcast/node.toml --unit"
        )
    unit = Template(resources.files(node).joinpath("host/roamcast.service").read_text(encoding="utf-8"))
    installed, checkout = Path(sys.executable).parent / "roamcast", Path(__file__).resolve().parents[2] / "roamcast"
    command = installed if installed.is_file() else checkout
    written = [file.keys[key] for key in OUTPUT_PATHS if key in file.keys]
    folders = {STATE, *((STATE / str(path)).parent for path in written)} - {RUNTIME}
    print(
        unit.substitute(
            roamcast=_quote(command),
            config=_quote(config.resolve()).replace("$", "$$"),  # systemd expands variables only in arguments
            writable=" ".join(map(_quote, sorted(folders))),
        ),
        end="",
    )
    return 0


def _quote(path: Path) -> str:
    """Quote a path for a unit file, in which `%` begins a specifier."""
    text = str(path)
    if not text.isprintable() or any(character in text for character in "\\\"'"):
        raise UserError(f"--unit: found the path {text!r}; give one without quotes, backslashes or control characters")
    return f'"{text}"'.replace("%", "%%") if " " in text else text.replace("%", "%%")
