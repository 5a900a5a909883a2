"""The file of a network's group keys, which only its owner may read.

    send = 1            # the key that this node sends with
    [keys]              # it accepts all of these
    0 = "64 hex digits"
    1 = "64 hex digits"

No error quotes the file, because errors end up in logs.
"""

import os
import stat
from contextlib import suppress
from pathlib import Path

from roamcast import toml_file
from roamcast.errors import RoamcastError
from roamcast.migrations import keys as key_format
from roamcast.migrations.formats import NewerFormatError
from roamcast.node.core.link.auth.keys import KEY_BYTES, KEY_NUMBERS, Key, Keyring
from roamcast.node.host.files import atomic_write

MAX_BYTES = 1 << 20
_HEAD = "# Group keys of a Roamcast network. Give every node a copy that only its user can read.\n"
_ADVICE = "give a file that `roamcast key new` wrote"


class KeyFileError(RoamcastError):
    """A key file or roster is unusable. The message names the file and the fix."""


def read(path: Path) -> Keyring:
    """Return the keys in a file. Raises KeyFileError, also if other users have access to it."""
    keys = _parse(path, _read_text(path))
    check_mode(path, 0o600)
    return keys


def _read_text(path: Path) -> str:
    try:
        return toml_file.decode(read_bytes(path, _ADVICE))
    except toml_file.TomlError as error:
        raise KeyFileError(f"{path}: {error}, or {_ADVICE}") from None


def _parse(path: Path, text: str) -> Keyring:
    try:
        table = toml_file.parse(text)
    except toml_file.TomlError as error:
        raise KeyFileError(f"{path}: not a key file: {error}, or {_ADVICE}") from None
    if table.keys() != {"send", "keys"} or not isinstance(table["keys"], dict):
        raise KeyFileError(f"{path}: not a key file, which has only `send` and [keys]; {_ADVICE}")
    if type(table["send"]) is not int:
        raise KeyFileError(f"{path}: not a key file, whose `send` is the number of a key; give it without quotes")
    numbers = {str(number): number for number in KEY_NUMBERS}
    try:
        keys = tuple(Key(numbers[name], bytes.fromhex(digits)) for name, digits in table["keys"].items())
    except (KeyError, TypeError, ValueError):
        raise KeyFileError(
            f"{path}: keys: found a damaged line; each has a number from 0 to {KEY_NUMBERS[-1]} and "
            f"{2 * KEY_BYTES} hex digits in quotes"
        ) from None
    try:
        return Keyring(keys, table["send"])
    except ValueError as error:
        raise KeyFileError(f"{path}: send: {error}; give one of those") from None


def add(path: Path) -> tuple[int, Keyring]:
    """Add a random key, and return its number and all keys. Raises KeyFileError.

    A new file sends with this key. An existing file keeps its sending key, which the other nodes know.
    """
    before = read(path) if path.exists() else None
    old = before.keys if before else ()
    # Reuse a number as late as possible, because journals refer to keys by number.
    first = old[-1].number + 1 if old else 0
    used = {key.number for key in old}
    free = [number for number in (*KEY_NUMBERS[first:], *KEY_NUMBERS[:first]) if number not in used]
    if not free:
        raise KeyFileError(
            f"{path}: found {len(KEY_NUMBERS)} keys, which is the maximum; delete the line of an old one"
        )
    keys = Keyring((*old, Key(free[0], os.urandom(KEY_BYTES))), before.sending if before else free[0])
    write(path, _format(keys, _read_text(path) if before else ""), 0o600)
    return free[0], keys


def create(path: Path, keys: Keyring) -> None:
    """Write a file with these keys. Raises KeyFileError."""
    write(path, _format(keys, ""), 0o600)


def _format(keys: Keyring, before: str) -> str:
    """Return the file's new text. If possible, the last key is appended to `before`, which keeps its comments."""
    lines = [f'{key.number} = "{key.secret.hex()}"\n' for key in keys.keys]
    text = f"{before.rstrip()}\n{lines[-1]}"
    with suppress(KeyFileError):
        if _parse(Path(), text) == keys:
            return text
    return f"{_HEAD}send = {keys.sending}\n\n[keys]\n{''.join(lines)}"


def read_bytes(path: Path, advice: str) -> bytes:
    """Return the content of a key file or roster. Raises KeyFileError, which ends in `advice`."""
    try:
        if path.stat().st_size > MAX_BYTES or not path.is_file():
            raise KeyFileError(f"{path}: not a key file of at most {MAX_BYTES >> 20} MiB; {advice}")
        data = path.read_bytes()
        key_format.refuse_newer(data, path)
    except OSError as error:
        raise KeyFileError(f"{path}: {error.strerror}; {advice}, which the node's user can read") from None
    except NewerFormatError as error:
        raise KeyFileError(str(error)) from None
    return data


def check_mode(path: Path, allowed: int) -> None:
    """Raise KeyFileError if other users may read or write the file beyond the mode `allowed`."""
    if (mode := stat.S_IMODE(path.stat().st_mode)) & 0o066 & ~allowed:
        raise KeyFileError(f"{path}: found the mode {mode:04o}, which is open to others; chmod {allowed:o} it")


def write(path: Path, text: str, mode: int) -> None:
    """Replace a key file or roster atomically. Raises KeyFileError."""
    if path.is_symlink():
        raise KeyFileError(f"{path}: it is a symbolic link, and files are not written through links; give the file")
    try:
        with atomic_write(path, mode) as file:
            os.fchmod(file.fileno(), mode)  # regardless of the umask
            if path.exists() and os.geteuid() == 0:  # the node's user must still be able to read it
                os.fchown(file.fileno(), path.stat().st_uid, path.stat().st_gid)
            file.write(key_format.labelled(text).encode())
    except OSError as error:
        raise KeyFileError(f"{path}: {error.strerror}; give a file in a folder that you may write to") from None
