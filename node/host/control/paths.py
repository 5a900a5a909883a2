"""Where a node listens, and where programs look for it, if nobody gives a path."""

import os
import pwd
from contextlib import suppress
from pathlib import Path

VARIABLE = "ROAMCAST_CONTROL_SOCKET"
# The socket of a node that runs as root or as the systemd service.
SYSTEM_SOCKET = Path("/run/roamcast/control.sock")
# The socket of a user's node, below that user's home. XDG_RUNTIME_DIR is unset under cron, and deleted at logout.
USER_SOCKET = Path(".local/state/roamcast/control.sock")


def default_socket() -> Path:
    """Return the path at which a node of this user listens."""
    if given := os.environ.get(VARIABLE):
        return Path(given)
    if os.geteuid() == 0 or os.access(SYSTEM_SOCKET.parent, os.W_OK):
        return SYSTEM_SOCKET
    return os.path.expanduser("~") / USER_SOCKET


def search_path() -> list[Path]:
    """Return the sockets that a program tries, in order: its user's, the system's, and that of the user behind sudo."""
    if os.environ.get(VARIABLE):
        return [default_socket()]
    paths = [default_socket(), SYSTEM_SOCKET]
    if (user := sudo_user()) is not None:
        paths.append(user.pw_dir / USER_SOCKET)
    return list(dict.fromkeys(paths))


def sudo_user() -> pwd.struct_passwd | None:
    """Return the ordinary user who has started this process with sudo, or None."""
    with suppress(KeyError, ValueError):
        if os.geteuid() == 0 and (uid := int(os.environ["SUDO_UID"])):
            return pwd.getpwuid(uid)
    return None
