"""The files of signed events: a node's signing key, which only its owner may read, and the network's roster.

A roster has one line for each public key, so `cat` merges rosters, and deleting a line revokes a publisher:

    7 64-hex-digits     # the id, the key, and perhaps a comment

No error quotes a file, because errors end up in logs, and one file is easily given in place of the other.
"""

import os
import re
from pathlib import Path

from roamcast.node.core.link.auth import signing
from roamcast.node.core.link.auth.signing import KEY_BYTES, MAX_KEYS, Roster, SigningKeys
from roamcast.node.host.keys import keyfile
from roamcast.node.host.keys.keyfile import KeyFileError
from roamcast.node.types import NodeId

MAX_KEYS_PER_NODE = 2  # the old one and the new one
_KEY_HEAD = "# The signing key of one Roamcast node. Give it to no other node.\n"
_ROSTER_HEAD = "# The public keys of a Roamcast network, by node id. Give every node a copy.\n"
_HEX = rf"[0-9a-f]{{{2 * KEY_BYTES}}}"
_KEY = re.compile(rf"private ({_HEX})")
_ENTRY = re.compile(rf"([0-9]{{1,10}})\s+({_HEX})")
_ADVICE = "give a file that `roamcast key sign` wrote"


def settings_error(enabled: bool, keyed: bool, key: object, roster: object) -> str | None:
    """Return an error message if a real host's settings for signatures are inconsistent."""
    for name, path in (("signing_key", key), ("roster", roster)):
        if enabled and path is None:
            return f"{name}: not found, but node.signatures is true; {_ADVICE}"
        if not enabled and path is not None:
            return f"{name}: found, but node.signatures is false; set it to true on every node, or leave {name} out"
    if enabled and not keyed:
        return "node.signatures: found true without a group key; use `roamcast key new` and `keys` as well"
    return None


def read(node: NodeId, key: Path, roster: Path) -> SigningKeys:
    """Return a node's signing key and the roster.

    Raises KeyFileError, also if the roster lacks this node's key, and PluginError if `cryptography` is not installed.
    """
    signing.require_library()
    found = SigningKeys(read_private_key(key), _parse_roster(roster, _read_text(roster, 0o644)))
    if signing.public_key(found.private) not in found.keys_of(node):
        raise KeyFileError(
            f"{roster}: found no line for node {node} with the key of {key}; add it with "
            f"`roamcast key sign {key} --id {node} --roster {roster}`, and give every node the new roster"
        )
    return found


def enroll(node: NodeId, key: Path, roster: Path) -> tuple[bool, int]:
    """Add the public half of `key` to the roster, creating either file if it is missing.

    Return whether the key is new, and how many keys the node now has. Raises the same errors as `read`.
    """
    signing.require_library()
    if os.path.realpath(key) == os.path.realpath(roster):
        raise KeyFileError(f"{roster}: this is also the file of the signing key; give two different files")
    new = not os.path.lexists(key)
    text = _read_text(roster, 0o644) if os.path.lexists(roster) else _ROSTER_HEAD
    before = _parse_roster(roster, text).get(node, ())
    private = _generate_key(before) if new else read_private_key(key)
    public = signing.public_key(private)
    if public in before:
        return False, len(before)
    text = f"{text.rstrip()}\n{node} {public.hex()}\n"
    _parse_roster(roster, text)
    if new:
        keyfile.write(key, f"{_KEY_HEAD}private {private.hex()}\n", 0o600)
    keyfile.write(roster, text, 0o644)
    return new, len(before) + 1


def _generate_key(others: tuple[bytes, ...]) -> bytes:
    """Return a new private key whose public key differs from `others` in its first byte, which identifies it."""
    while True:
        private = os.urandom(KEY_BYTES)
        if all(signing.public_key(private)[0] != other[0] for other in others):
            return private


def _read_text(path: Path, allowed_mode: int) -> str:
    data = keyfile.read_bytes(path, _ADVICE)
    keyfile.check_mode(path, allowed_mode)
    return data.decode("utf-8-sig", "replace")


def _lines(text: str) -> list[tuple[int, str]]:
    """Return the numbered non-empty lines, without comments."""
    lines = (line.partition("#")[0].strip() for line in text.splitlines())
    return [(number, line) for number, line in enumerate(lines, 1) if line]


def read_private_key(path: Path) -> bytes:
    """Return the key in a signing key's file. Raises KeyFileError."""
    lines = _lines(_read_text(path, 0o600))
    if len(lines) != 1 or not (found := _KEY.fullmatch(lines[0][1])):
        raise KeyFileError(f"{path}: not a signing key; {_ADVICE}")
    return bytes.fromhex(found[1])


def _parse_roster(path: Path, text: str) -> Roster:
    roster: dict[NodeId, tuple[bytes, ...]] = {}
    owners: dict[bytes, NodeId] = {}
    for number, line in _lines(text):
        if not (found := _ENTRY.fullmatch(line)) or int(found[1]) >= 2**32:
            raise KeyFileError(
                f"{path}:{number}: not a node's id and {2 * KEY_BYTES} hex digits; {_ADVICE} as a roster"
            )
        node = int(found[1])
        key = bytes.fromhex(found[2])
        if owners.setdefault(key, node) != node:
            raise KeyFileError(f"{path}:{number}: node {node} has the key of node {owners[key]}; give each its own")
        roster[node] = tuple(dict.fromkeys((*roster.get(node, ()), key)))
        if len(roster[node]) > MAX_KEYS_PER_NODE:
            raise KeyFileError(f"{path}:{number}: a third key for node {node}; delete the line of an old one")
        if len({other[0] for other in roster[node]}) < len(roster[node]):  # signatures name a key by this byte
            raise KeyFileError(f"{path}:{number}: both keys of node {node} begin with {key[0]:02x}; make a new one")
        if len(owners) > MAX_KEYS:
            raise KeyFileError(f"{path}:{number}: more than {MAX_KEYS} keys; delete those of nodes that are gone")
    return roster
