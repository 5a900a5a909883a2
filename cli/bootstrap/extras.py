"""Optional dependencies, which the launcher installs on first use to keep the first set-up short."""

import importlib.util
import sys
from pathlib import Path

from roamcast.cli import IS_DEVICE_PACKAGE
from roamcast.cli.bootstrap import SetupError
from roamcast.cli.errors import UserError

# By extra of pyproject.toml, the modules that show it to be installed.
MODULES = {
    "notebook": ("jupyterlab", "ipykernel"),
    "mqtt": ("paho",),
    "middleware": ("paho", "zenoh"),
    "test-extended": (
        "jupyterlab",
        "nbclient",
        "moto",
        "flask_cors",
        "paho",
        "zenoh",
        "pytest_cov",
    ),
}


def require(name: str) -> None:
    """Install a missing extra. Raises UserError if that fails, or if the environment is not the launcher's."""
    if all(map(importlib.util.find_spec, MODULES[name])):
        return
    if IS_DEVICE_PACKAGE:
        raise UserError(f"the extra '{name}' is not installed; install Roamcast's wheel again as 'WHEEL[{name}]'")
    from roamcast.cli.bootstrap import environment

    if not environment.STAMP.is_file() or Path(sys.prefix).resolve() != environment.VENV.resolve():
        raise UserError(f"the extra '{name}' is not installed; in the checkout, run pip install '.[{name}]'")
    try:
        environment.install_extra(name)
    except (SetupError, OSError) as error:
        raise UserError(f"the extra '{name}' is not installed: {error}") from None
    importlib.invalidate_caches()
