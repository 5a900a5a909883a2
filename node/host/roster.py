"""The files of signed events: a node's signing key, which only its owner may read, and the network's roster.

A roster has one line for each public key, so `cat` merges rosters, and deleting a line shuts a publisher out:

    7 64-hex-digits     # the id, the key, and perhaps a comment

No error quotes a file, because errors end up in logs, and one file is easily given in place of the other.
"""

from __future__ import annotations

import os
import re
import stat
from pathlib import Path

from roamcast.node.auth import signing
from roamcast.node.auth.signing import KEY_BYTES, MAX_KEYS, Roster, SigningKeys
from roamcast.node.host import keyfile
from roamcast.node.host.keyfile import KeyFileError
from roamcast.node.types import NodeId

MAX_BYTES = 1 << 20
KEYS_OF_A_NODE = 2  # the old one and the new one
_KEY_HEAD = "# The signing key of one Roamcast node. Give it to no other node.\n"
_ROSTER_HEAD = "# The public keys of a Roamcast network, by node id. Give every node a copy.\n"
_HEX = rf"[0-9a-f]{{{2 * KEY_BYTES}}}"
_KEY = re.compile(rf"private ({_HEX})")
_ENTRY = re.compile(rf"([0-9]{{1,10}})\s+({_HEX})")
_LINE_END = re.compile("\r\n?|\n")
_CURE = "give a file that `roamcast key sign` wrote"


def settings_error(on: bool, keyed: bool, key: object, roster: object) -> str | None:
    """What is wrong with a real host's settings for signatures, as "key: what was found; what would do"."""
    for name, path in (("signing_key", key), ("roster", roster)):
        if on and path is None:
            return f"{name}: not found, but node.signatures is true; {_CURE}"
        if not on and path is not None:
            return f"{name}: found, but node.signatures is false; set it to true on every node, or leave {name} out"
    if on and not keyed:
        return "node.signatures: found true without a group key; use `roamcast key new` and `keys` as well"
    return None


def read(node: NodeId, key: Path, roster: Path) -> SigningKeys:
    """A node's signing key and its roster. Raises KeyFileError, also if others would reject the node's events by this
    roster, and PluginError without the library."""
    signing.require_library()
    found = SigningKeys(_private(key), _entries(roster, _text(roster, 0o022)))
    if signing.public_key(found.private) not in found.keys_of(node):
        raise KeyFileError(
            f"{roster}: found no line for node {node} with the key of {key}; add it with "
            f"`roamcast key sign {key} --id {node} --roster {roster}`, and give every node the new roster"
        )
    return found


def enroll(node: NodeId, key: Path, roster: Path) -> tuple[bool, int]:
    """Put the public key of the file `key` into the roster; either file is made if it is missing. Returns whether the
    key is new, and how many the node now has. Raises as `read` does."""
    signing.require_library()
    if os.path.realpath(key) == os.path.realpath(roster):
        raise KeyFileError(f"{roster}: this is also the file of the signing key; give two different files")
    new, text = not os.path.lexists(key), _text(roster, 0o022) if os.path.lexists(roster) else _ROSTER_HEAD
    before = _entries(roster, text).get(node, ())
    private = _drawn(before) if new else _private(key)
    public = signing.public_key(private)
    if public in before:
        return False, len(before)
    text = f"{text.rstrip()}\n{node} {public.hex()}\n"
    _entries(roster, text)
    if new:
        _write(key, f"{_KEY_HEAD}private {private.hex()}\n", 0o600)
    _write(roster, text, 0o644)
    return new, len(before) + 1


def _drawn(others: tuple[bytes, ...]) -> bytes:
    """A new private key whose public one begins otherwise than these."""
    while True:
        private = os.urandom(KEY_BYTES)
        if all(signing.public_key(private)[0] != other[0] for other in others):
            return private


def _write(path: Path, text: str, mode: int) -> None:
    if path.is_symlink():
        raise KeyFileError(f"{path}: it is a symbolic link, and files are not written through links; give the file")
    try:
        keyfile.write(path, text, path.stat() if path.exists() else None)
        path.chmod(mode)
    except OSError as error:
        raise KeyFileError(f"{path}: {error.strerror}; give a file in a folder that you may write to") from None


def _text(path: Path, barred: int) -> str:
    """`barred`: the bits that the file's mode must not have."""
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            mode = os.fstat(file.fileno()).st_mode
            data = file.read(MAX_BYTES + 1) if stat.S_ISREG(mode) else None
    except OSError as error:
        raise KeyFileError(f"{path}: {error.strerror}; {_CURE}, which the node's user can read") from None
    if data is None or len(data) > MAX_BYTES:
        raise KeyFileError(f"{path}: not a file of at most {MAX_BYTES >> 20} MiB; {_CURE}")
    if mode & barred:
        raise KeyFileError(
            f"{path}: found the mode {stat.S_IMODE(mode):04o}, which is open to others; chmod {0o666 & ~barred:o} it"
        )
    return data.decode("utf-8-sig", "replace")


def _lines(text: str) -> list[tuple[int, str]]:
    """Those that say something, with their numbers and without their comments."""
    lines = (line.partition("#")[0].strip() for line in _LINE_END.split(text))
    return [(number, line) for number, line in enumerate(lines, 1) if line]


def _private(path: Path) -> bytes:
    lines = _lines(_text(path, 0o077))
    if len(lines) != 1 or not (found := _KEY.fullmatch(lines[0][1])):
        raise KeyFileError(f"{path}: not a signing key; {_CURE}")
    return bytes.fromhex(found[1])


def _entries(path: Path, text: str) -> Roster:
    roster: dict[NodeId, tuple[bytes, ...]] = {}
    owners: dict[bytes, NodeId] = {}
    for number, line in _lines(text):
        if not (found := _ENTRY.fullmatch(line)) or int(found[1]) >= 2**32:
            raise KeyFileError(f"{path}:{number}: not a node's id and {2 * KEY_BYTES} hex digits; {_CURE} as a roster")
        node, key = int(found[1]), bytes.fromhex(found[2])
        if owners.setdefault(key, node) != node:
            raise KeyFileError(f"{path}:{number}: node {node} has the key of node {owners[key]}; give each its own")
        roster[node] = tuple(dict.fromkeys((*roster.get(node, ()), key)))
        if len(roster[node]) > KEYS_OF_A_NODE:
            raise KeyFileError(f"{path}:{number}: a third key for node {node}; delete the line of an old one")
        if len({one[0] for one in roster[node]}) < len(roster[node]):  # an old roster would blame honest forwarders
            raise KeyFileError(f"{path}:{number}: both keys of node {node} begin with {key[0]:02x}; make a new one")
        if len(owners) > MAX_KEYS:
            raise KeyFileError(f"{path}:{number}: more than {MAX_KEYS} keys; delete those of nodes that are gone")
    return roster
