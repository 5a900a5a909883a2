"""The device package on another Python, and a copy of the checkout in which its tests run there.

As a pytest plug-in, this module skips each test that needs the libraries of the analysis.
"""

import ast
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.checkout import ROOT, copy_checkout, relative

_PAPERS = "colored_tree exchange fixed_tree gossip optimize routing stabilizing".split()
_DEPLOYMENT = "commands/test_radio.py fleet/device fleet/management mqtt radio test_systemd_unit.py".split()
_PROGRAMS = (
    *(f"tests/extensions/deployment/{name}" for name in _DEPLOYMENT),
    *(f"tests/cli/commands/test_{name}.py" for name in "journal node pub pub_sub_output status sub".split()),
)
# The code that uses most of the standard library, from which a later Python may remove something.
SYSTEM_TESTS = ("tests/node/client", "tests/node/host", "tests/node/wire", *_PROGRAMS)
TESTS = (
    "tests/node",
    *(f"tests/extensions/papers/{name}" for name in _PAPERS),
    *(f"tests/extensions/rivals/{name}" for name in ("protocols", "test_flooding.py", "test_mpr_flooding.py")),
    *_PROGRAMS,
)
TEST_PACKAGES = "pytest pytest-timeout hypothesis pydantic tomli-w numpy scipy".split()
ABSENT_PACKAGES = ("pandas", "pyarrow", "orjson", "scapy", "shapely", "pyproj")


def find(version: str) -> Path:
    """Return the Python of this version, which uv installs if necessary. Without it, CI fails and others skip."""
    found = subprocess.run([ROOT / "cli/bootstrap/find-python", version], capture_output=True, text=True)
    if found.returncode:
        (pytest.fail if os.environ.get("CI") else pytest.skip)(found.stderr.splitlines()[-1])
    return Path(found.stdout.strip())


def install(version: str, folder: Path) -> Path:
    """Install the device package with all extras and pytest into a new environment, and return its `bin`."""
    import uv

    from roamcast.cli.bootstrap import pip
    from roamcast.extensions.deployment.fleet import device_package

    subprocess.run([find(version), "-I", "-m", "venv", "--without-pip", folder / "venv"], check=True)
    command = pip.command(Path(sys.executable), folder)
    variables = pip.environment(command, folder)
    options, settings = pip.uv_settings(pip.configuration(command, variables))
    options += [f"--python={folder}/venv/bin/python", f"--constraints={ROOT}/requirements.lock", "--no-cache"]
    wheel = f"{device_package.write(folder)}[{','.join(device_package.EXTRAS)}]"
    installer = [uv.find_uv_bin(), "pip", "install", "--quiet", *options]
    subprocess.run([*installer, wheel, *TEST_PACKAGES], env=variables | settings, cwd=folder, check=True)
    return folder / "venv/bin"


def make_tree(folder: Path) -> None:
    """Copy the checkout. The node's tests use the simulator, so the files outside the device package are backported."""
    from roamcast.extensions.deployment.fleet import device_package

    copy_checkout(folder, "tests", "docs")
    on_devices = {relative(path.resolve()) for path in device_package.sources().values()}
    for path in folder.rglob("*.py"):
        name = path.relative_to(folder).as_posix()
        if name not in on_devices and not name.startswith(("docs/", "tests/data/", "tests/node/")):
            path.write_text(_backport(path.read_text()))


def _backport(source: str) -> str:
    """Return a module without what Python 3.14 has added: lazy annotations, and `except` without brackets."""
    module = ast.parse(source)
    after_docstring = 0 if ast.get_docstring(module) is None else 1
    module.body[after_docstring:after_docstring] = ast.parse("from __future__ import annotations").body
    return ast.unparse(module)


class _Module(pytest.Module):
    def collect(self):
        try:
            return super().collect()
        except self.CollectError as error:
            _skip_if_lacking(error.__cause__)
            raise


def pytest_pycollect_makemodule(module_path: Path, parent: pytest.Collector) -> pytest.Module:
    return _Module.from_parent(parent, path=module_path)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Iterator[None]:
    try:
        return (yield)
    except ImportError as error:
        _skip_if_lacking(error)
        raise


def _skip_if_lacking(error: BaseException | None) -> None:
    if isinstance(error, ModuleNotFoundError) and error.name in ABSENT_PACKAGES:
        pytest.skip(f"{error.name} is not installed")
