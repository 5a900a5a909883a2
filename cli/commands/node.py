"""`roamcast node`: the node of a real host, in the foreground until SIGTERM or Ctrl-C."""

from __future__ import annotations

import argparse
import os
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from roamcast.node.keyring import Keyring
    from roamcast.node.settings import File, Settings
    from roamcast.node.signing import Signing

HELP = "run the node of this host on a real interface"
STATE, RUNTIME = Path("/var/lib/roamcast"), Path("/run/roamcast")  # systemd makes them for the unit


class Arguments(argparse.Namespace):
    config: Path | None
    id: int | None
    interface: str | None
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
    disk: int | None
    state: Path | None
    began: float | None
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
    where = parser.add_mutually_exclusive_group()
    where.add_argument("--interface", metavar="NAME", help="radio interface; the node uses its addresses")
    where.add_argument("--bind", metavar="ADDRESS", help="select the interface by its IPv4 address instead")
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
        "--journal", type=Path, metavar="FILE", help="append the node's inputs to FILE, for roamcast replay"
    )
    parser.add_argument(
        "--disk",
        type=int,
        metavar="MB",
        help="limit records and journal to MB in total; the oldest data is removed first (default: no limit)",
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
    parser.add_argument("--unit", action="store_true", help="print a systemd unit for this --config and start nothing")


def run(args: Arguments) -> int:
    from roamcast.cli.errors import UserError
    from roamcast.node import settings

    try:
        file = None if args.config is None else settings.read(args.config)
        if args.unit:
            _refuse_flags(args)
            return _print_unit(args.config, file)
        chosen = _settings(args, file)
    except settings.SettingsError as error:
        raise UserError(str(error)) from None
    from roamcast.node import daemon
    from roamcast.node.shell import DaemonError, say

    for key, told in chosen.config.doubts(file.given if file else ()):
        say(f"node.{key}: {told}")
    try:
        daemon.run(chosen)
    except DaemonError as error:
        raise UserError(str(error)) from None
    return 0


def _settings(args: Arguments, file: File | None) -> Settings:
    """The file's settings, and over them the flags'."""
    from roamcast.cli.errors import UserError
    from roamcast.cli.hosts import VARIABLE
    from roamcast.node.config import NodeConfig
    from roamcast.node.schema.bounds import LIFE
    from roamcast.node.settings import PATHS, Settings, clash, fault
    from roamcast.node.shell import say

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
            "disk",
            "state",
            "began",
        )
    }
    flags = {key: value for key, value in flags.items() if value is not None}
    plain = {("id" if key == "node" else key): value for key, value in flags.items() if not isinstance(value, Path)}
    if (wrong := fault(plain)) is not None:
        key = {"address": "bind"}.get(wrong[0], wrong[0])
        raise UserError(f"--{key} {wrong[1]}: it takes {wrong[2]}")
    if args.began is not None and not abs(time.time() - args.began) <= LIFE:
        raise UserError(f"--began {args.began:g}: it takes a Unix time within three years of now")
    keys: dict[str, Any] = {} if file is None else dict(file.keys)  # each was checked where it was read
    if "interface" in flags or "address" in flags:
        keys = {key: value for key, value in keys.items() if key not in ("interface", "address")}
    keys |= flags
    where = args.config or "roamcast node"
    if "node" not in keys:
        raise UserError(
            f"{where}: id: not found; set `id = 1` in node.toml or give --id 1, a different one for each node"
        )
    if "interface" not in keys and "address" not in keys:
        raise UserError(
            f'{where}: interface: not found; set `interface = "wlan0"` in node.toml or give --interface wlan0'
        )
    together: dict[str, Any] = {key: keys[key] for key in ("family", "address", "broadcast") if key in keys}
    if (wrong := fault(together)) is not None:
        raise UserError(f"{where}: {wrong[0]}: found {wrong[1]}; it takes {wrong[2]}")
    if (wrong := clash(keys)) is not None:
        raise UserError(f"{where}: {wrong[0]}: found {wrong[1]}; it takes {wrong[2]}")
    if file is not None and file.scenario:
        say(f"{args.config}: this is a scenario; only its [node] table is used, and the rates in its [radio]")
    if file is not None and file.network is not None:
        say(f"{args.config}: [radio] takes effect through `roamcast radio up`; the node uses the radio as it is")
    if args.config is not None and args.config.resolve().parent != Path.cwd():
        for key in (key for key in PATHS if key in keys and key not in flags and not keys[key].is_absolute()):
            say(f"{args.config}: {key}: relative to the current folder, not to this file, so {keys[key].absolute()}")
    if file is not None and "records" not in keys and "journal" not in keys:
        if file.config.traffic_interval != NodeConfig().traffic_interval:
            say("node.traffic_interval: has no effect without records or journal")
    if file is not None and file.config.tree == "colored" and "root" not in file.given and keys["node"] != 0:
        say("node.root: not set, so no tree forms unless a node has the id 0; give the id of the root")
    if "control" not in keys and os.environ.get(VARIABLE):
        say(f"{VARIABLE}: only tells pub and sub where a node is; give --control, or no program can reach this one")
    keys["key_file"] = keys.pop("keys", None)
    chosen = Settings(**keys) if file is None else Settings(**keys, config=file.config)
    return replace(chosen, keys=_keys(chosen, args.config), signing=_signing(chosen, where))


def _signing(chosen: Settings, where: Path | str) -> Signing | None:
    """The node's signing key and roster, if it signs. Raises UserError."""
    from roamcast.cli.errors import UserError
    from roamcast.node.shell import keyfile, roster

    keyed = chosen.keyed or chosen.key_file is not None
    if wrong := roster.fault(chosen.config.signatures, keyed, chosen.signing_key, chosen.roster):
        raise UserError(f"{where}: {wrong}")
    if chosen.signing_key is None or chosen.roster is None:
        return None
    try:
        return roster.read(chosen.node, chosen.signing_key, chosen.roster)
    except keyfile.KeyFileError as error:
        raise UserError(str(error)) from None


def _keys(chosen: Settings, config: Path | None) -> Keyring | None:
    """The node's group keys, from its key file or its passphrase. Raises UserError."""
    from roamcast.cli.errors import UserError
    from roamcast.node.keyring import Keyring
    from roamcast.node.schema.secret import STAND_IN
    from roamcast.node.shell import keyfile, say

    secret = chosen.config.secret
    if secret and chosen.key_file is not None:
        raise UserError(f"{config}: node.secret: found together with a key file; give only one of the two")
    if secret == STAND_IN:
        raise UserError(
            f'{config}: node.secret: found "{STAND_IN}", which everybody knows; use `roamcast key new` and `keys`'
        )
    if secret and config is not None and config.stat().st_mode & 0o077:
        say(f"{config}: node.secret: the file is open to other users; chmod 600 it")
    try:
        return Keyring.of_text(secret) if chosen.key_file is None else keyfile.read(chosen.key_file)
    except keyfile.KeyFileError as error:
        raise UserError(str(error)) from None


def _refuse_flags(args: Arguments) -> None:
    """A unit starts the node with its file alone."""
    from roamcast.cli.errors import UserError

    for key in Arguments.__annotations__:
        if key not in ("config", "unit") and getattr(args, key) is not None:
            raise UserError(
                f"--{key.replace('_', '-')}: found together with --unit, whose node reads only its file; leave it out"
            )


def _print_unit(config: Path | None, file: File | None) -> int:
    import sys
    from importlib import resources
    from string import Template

    from roamcast import node
    from roamcast.cli.errors import UserError
    from roamcast.node.settings import WRITTEN

    if config is None or file is None:
        raise UserError(
            "--unit: a unit needs the node's file; give it, as in roamcast node --config /etc/roamcast/node.toml --unit"
        )
    unit = Template(resources.files(node).joinpath("roamcast.service").read_text(encoding="utf-8"))
    installed, checkout = Path(sys.executable).parent / "roamcast", Path(__file__).resolve().parents[2] / "roamcast"
    command = installed if installed.is_file() else checkout
    written = [file.keys[key] for key in WRITTEN if key in file.keys]
    folders = {STATE, *((STATE / str(path)).parent for path in written)} - {RUNTIME}
    print(
        unit.substitute(
            roamcast=_quoted(command),
            config=_quoted(config.resolve()).replace("$", "$$"),  # systemd expands variables only in arguments
            writable=" ".join(map(_quoted, sorted(folders))),
        ),
        end="",
    )
    return 0


def _quoted(path: Path) -> str:
    """The path as one word of a unit file, in which `%` begins a specifier. Raises UserError."""
    from roamcast.cli.errors import UserError

    text = str(path)
    if not text.isprintable() or any(sign in text for sign in "\\\"'"):
        raise UserError(f"--unit: found the path {text!r}; give one without quotes, backslashes or control characters")
    return f'"{text}"'.replace("%", "%%") if " " in text else text.replace("%", "%%")
