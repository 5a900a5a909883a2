"""The folder for what Roamcast builds once for a user, and shares between checkouts."""

import os
from pathlib import Path

from roamcast.util import sudo

VARIABLE = "XDG_CACHE_HOME"
ADVICE = f"set {VARIABLE} to another folder"


def folder() -> Path:
    """Return Roamcast's folder in the user's cache. Under sudo, it is that of the invoking user."""
    given = Path(os.environ.get(VARIABLE, ""))
    return given / "roamcast" if given.is_absolute() else default_folder()


def default_folder() -> Path:
    """Return the `folder` of a command that does not get VARIABLE, as under sudo."""
    user = sudo.invoking_user()
    home = Path(user.pw_dir) if user else Path.home()
    return home / ".cache" / "roamcast"
