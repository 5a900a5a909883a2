"""The option --keys of the commands that read journals and captures. Keys are never arguments themselves."""

from __future__ import annotations

import argparse
import contextlib
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from roamcast.node.core.link.auth.keys import Keyring


def add_keys_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--keys",
        type=Path,
        metavar="FILE",
        help="decrypt datagrams with this key file, or with the `secret` of this node file or scenario",
    )


def load_secrets(path: Path | None) -> tuple[bytes, ...]:
    """Return the group keys for decrypting captures. Raises KeyFileError, or PluginError without the library."""
    from roamcast.node.schema import encryption

    if path is None:
        return ()
    encryption.require_library()
    return tuple(key.secret for key in load_keys(path).keys)


def load_keys(path: Path) -> Keyring:
    """Return the keys of a key file, or the key of a file's `node.secret`. Raises KeyFileError."""
    from roamcast import toml_file
    from roamcast.node.core.link.auth.keys import Keyring
    from roamcast.node.host.keys import keyfile

    try:
        return keyfile.read(path)
    except keyfile.KeyFileError:
        with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
            secret = toml_file.read(path)["node"]["secret"]
            if keys := Keyring.from_passphrase(str(secret)):
                return keys
        raise
