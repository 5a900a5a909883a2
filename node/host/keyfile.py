"""The file of a network's group keys, which only its owner may read.

    send = 1            # the key that this node sends with
    [keys]              # it accepts all of these
    0 = "64 hex digits"
    1 = "64 hex digits"

No error quotes the file, because errors end up in logs.
"""

from __future__ import annotations

import os
import stat
import tomllib
from contextlib import suppress
from pathlib import Path

from roamcast.node.auth.keys import KEY_BYTES, KEY_NUMBERS, Key, Keyring

MAX_BYTES = 1 << 16
_HEAD = "# Group keys of a Roamcast network. Give every node a copy that only its user can read.\n"
_CURE = "give a file that `roamcast key new` wrote"


class KeyFileError(Exception):
    """The text names the file, what is wrong with it and what to do."""


def read(path: Path) -> Keyring:
    """The keys in a file. Raises KeyFileError, also if others than its owner have access to it."""
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            mode = os.fstat(file.fileno()).st_mode
            data = file.read(MAX_BYTES + 1) if stat.S_ISREG(mode) else b""
    except OSError as error:
        raise KeyFileError(f"{path}: {error.strerror}; {_CURE}, owned by the user who runs the node") from None
    if len(data) > MAX_BYTES:
        raise KeyFileError(f"{path}: not a key file, as it has more than {MAX_BYTES >> 10} KiB; {_CURE}")
    keys = _parsed(path, data)
    if mode & 0o077:
        raise KeyFileError(f"{path}: found the mode {stat.S_IMODE(mode):04o}, which is open to others; chmod 600 it")
    return keys


def _parsed(path: Path, data: bytes) -> Keyring:
    try:
        found = tomllib.loads(data.decode())
    except (ValueError, RecursionError):
        found = {}
    if found.keys() != {"send", "keys"} or type(found["send"]) is not int or not isinstance(found["keys"], dict):
        raise KeyFileError(f"{path}: not a key file, which has only `send` and [keys]; {_CURE}")
    numbers = {str(number): number for number in KEY_NUMBERS}
    try:
        keys = tuple(Key(numbers[name], bytes.fromhex(digits)) for name, digits in found["keys"].items())
    except (KeyError, TypeError, ValueError):
        raise KeyFileError(
            f"{path}: keys: found a damaged line; each has a number from 0 to {KEY_NUMBERS[-1]} and {2 * KEY_BYTES} hex "
            "digits in quotes"
        ) from None
    try:
        return Keyring(keys, found["send"])
    except ValueError as error:
        raise KeyFileError(f"{path}: send: {error}; give one of those") from None


def add(path: Path) -> tuple[int, Keyring]:
    """Put a new random key into the file, whole or not at all; returns its number and all keys.

    A new file sends with it. One that exists keeps sending with the key that its network knows. Raises KeyFileError.
    """
    if path.is_symlink():
        raise KeyFileError(f"{path}: it is a symbolic link, and files are not written through links; give the file")
    before = read(path) if path.exists() else None
    old = before.keys if before else ()
    # Onward from the newest, so that a number comes again as late as possible: journals name keys by it.
    first = old[-1].number + 1 if old else 0
    free = [
        number for number in (*KEY_NUMBERS[first:], *KEY_NUMBERS[:first]) if not before or before.get(number) is None
    ]
    if not free:
        raise KeyFileError(f"{path}: found {len(KEY_NUMBERS)} keys, which is the most; delete the line of an old one")
    keys = Keyring((*old, Key(free[0], os.urandom(KEY_BYTES))), before.sending if before else free[0])
    try:
        write(path, _text(keys, path.read_bytes() if before else b""), path.stat() if before else None)
    except OSError as error:
        raise KeyFileError(f"{path}: {error.strerror}; give a file in a folder that you may write to") from None
    return free[0], keys


def _text(keys: Keyring, before: bytes) -> str:
    """The file of these keys. It keeps the comments of the one `before`, which lacks the last key."""
    lines = [f'{key.number} = "{key.secret.hex()}"\n' for key in keys.keys]
    text = f"{before.decode().rstrip()}\n{lines[-1]}"
    with suppress(KeyFileError):
        if _parsed(Path(), text.encode()) == keys:
            return text
    return f"{_HEAD}send = {keys.sending}\n\n[keys]\n{''.join(lines)}"


def write(path: Path, text: str, before: os.stat_result | None) -> None:
    """Write a private file, whole or not at all. `before`: the file that it replaces. Raises OSError."""
    scratch = path.with_name(f".{path.name}.{os.urandom(4).hex()}")
    try:
        with open(os.open(scratch, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="utf-8") as file:
            if before is not None and os.geteuid() == 0:  # the node's user must still be able to read it
                os.fchown(file.fileno(), before.st_uid, before.st_gid)
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        scratch.replace(path)
    finally:
        scratch.unlink(missing_ok=True)
