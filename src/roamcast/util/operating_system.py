"""The check for features that need Linux. Everything else uses only POSIX interfaces (tests/system/test_macos.py)."""

import platform

from roamcast.errors import RoamcastError


def is_linux() -> bool:
    """Return whether this is Linux, which includes WSL 2."""
    return platform.system() == "Linux"


def require_linux(feature: str) -> None:
    """Raise RoamcastError on other systems. Call this before importing the feature's modules."""
    if not is_linux():
        raise RoamcastError(f"{feature} needs Linux; use a Linux host or virtual machine (docs/start/install.md)")
