"""Atomic file output: write a temporary file, sync it, and rename it. Symbolic links are never followed."""

import errno
import os
import secrets
import stat
from pathlib import Path

TEMP_SUFFIX = ".part"
_CREATE_FLAGS = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC


def check_destination(path: Path) -> None:
    """Raise OSError, with a hint in `strerror`, unless the path is absent or a regular file."""
    try:
        mode = os.lstat(path).st_mode
    except FileNotFoundError:
        return
    if stat.S_ISLNK(mode):
        raise OSError(
            errno.ELOOP, "it is a symbolic link, and files are not written through links; remove it", str(path)
        )
    if not stat.S_ISREG(mode):
        kind = "a folder" if stat.S_ISDIR(mode) else "not an ordinary file"
        raise OSError(errno.EEXIST, f"it is {kind}; remove it, or choose another name", str(path))


def write_atomic(path: Path, content: bytes | str) -> None:
    """Write all of `content` or nothing. Text is encoded as UTF-8, with "?" for lone surrogates. Raises OSError."""
    data = content.encode(errors="replace") if isinstance(content, str) else content
    check_destination(path)
    temporary = path.parent / f".{secrets.token_hex(8)}{TEMP_SUFFIX}"
    try:
        descriptor = os.open(temporary, _CREATE_FLAGS, 0o666)
        try:
            with os.fdopen(descriptor, "wb") as file:
                file.write(data)
                file.flush()
                os.fsync(file.fileno())
            os.replace(temporary, path)
        except BaseException:
            temporary.unlink(missing_ok=True)
            raise
    except OSError as error:  # name the destination, not the temporary file
        raise OSError(error.errno, error.strerror, str(path)) from None
