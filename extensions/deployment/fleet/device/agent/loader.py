"""The program that ssh.py starts on a device. It reads the agent's modules from standard input, and runs them.

The arguments are the device's id and SSH_CONNECTION.
"""

import json
import os
import sys
from contextlib import suppress
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any


class SentModules:
    """Imports modules from their source, which is given by module name."""

    def __init__(self, sources: dict[str, str]) -> None:
        self._sources = sources

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        loader: Any = self
        return ModuleSpec(name, loader, is_package=True) if name in self._sources else None

    def create_module(self, spec: ModuleSpec) -> None:
        """Leave it to Python."""

    def exec_module(self, module: ModuleType) -> None:
        exec(compile(self._sources[module.__name__], module.__name__, "exec"), vars(module))


def _find_root() -> str:
    """Return the folder for all files. Without a systemd of their own, devices may share a file system."""
    with suppress(OSError):
        if os.path.isdir("/run/systemd/system") and os.path.samefile("/proc/1/ns/net", "/proc/self/ns/net"):
            return "/"
    return f"/var/lib/roamcast-fleet/{sys.argv[1]}"


if __name__ == "__main__":
    os.environ["ROAMCAST_DEVICE_ROOT"] = _find_root()
    sys.meta_path.insert(0, SentModules(json.loads(input())))  # ahead of a release that is installed
    import_module("roamcast.extensions.deployment.fleet.device.agent.server").serve()
