"""The wheel for devices, installed on the oldest and on the newest Python that a device may have."""

import ast
import io
import os
import re
import subprocess
import zipfile
from importlib import metadata

import pytest

from roamcast.extensions.deployment.fleet import device_package
from tests.support import device_python
from tests.support.checkout import ROOT

IMPORT_ALL = """
import importlib, pkgutil, roamcast
for module in pkgutil.walk_packages(roamcast.__path__, "roamcast."):
    importlib.import_module(module.name)
from roamcast import AsyncClient, Client, NodeConfig, RoamingClient
"""


def test_a_device_gets_its_code_with_the_nodes_data_files_and_nothing_of_the_lab():
    names = {name.removeprefix("roamcast/") for name in zipfile.ZipFile(io.BytesIO(device_package.wheel())).namelist()}
    needed = "toml_file.py migrations/keys.py cli/main.py emulation/linux/kernel.py"
    needed += " extensions/deployment/fleet/device/player.py extensions/papers/config.toml extensions/catalog.json"
    assert {*needed.split(), "node/schema/messages.toml", "extensions/deployment/roamcast.service"} <= names
    assert not [name for name in names if name.startswith(("analysis", "mobility", "topologies", "cli/commands/run"))]


@pytest.mark.extended
def test_only_commands_with_options_for_the_lab_import_from_outside_the_package():
    """This includes the imports in functions, which no import of a module would show."""
    modules = {
        name.removesuffix(".py").removesuffix("/__init__").replace("/", ".") for name in device_package.sources()
    }
    importers = set()
    for name, path in device_package.sources().items():
        nodes = ast.walk(ast.parse(path.read_text())) if name.endswith(".py") else ()
        for node in nodes:
            if isinstance(node, ast.ImportFrom) and node.module.startswith("roamcast"):
                imported = {node.module, *(f"{node.module}.{alias.name}" for alias in node.names)}
                if any(map(is_module, imported - modules)):
                    importers.add(name.removeprefix("roamcast/"))
    assert importers == {
        "__init__.py",  # the API of experiments
        "cli/__main__.py",  # the shared Spark
        "cli/arguments.py",  # a scenario's --set
        "cli/bootstrap/extras.py",  # the launcher
        "cli/commands/doctor.py",  # the worlds
        "cli/hosts.py",  # --run
    }


def is_module(name):
    path = ROOT / "src" / name.replace(".", "/")
    return path.is_dir() or path.with_suffix(".py").is_file()


def test_the_wheel_installs_the_plugin_files_with_their_modules_and_their_changes_make_another_build(
    tmp_path, monkeypatch
):
    builds = [device_package.build_id()]
    monkeypatch.syspath_prepend(tmp_path)
    for name in ("first", "second"):
        (tmp_path / f"{name}.py").write_text(f"from helper_of_{name} import PARTS")
        (tmp_path / f"helper_of_{name}.py").write_text("PARTS = {}")
    for name in ("first", "second"):
        monkeypatch.setenv("ROAMCAST_ROUTING_PLUGINS", str(tmp_path / f"{name}.py"))
        builds.append(device_package.build_id())
        folder = tmp_path / "installed" / name
        zipfile.ZipFile(io.BytesIO(device_package.wheel())).extractall(folder)
        (distribution,) = metadata.distributions(path=[str(folder)])
        (point,) = distribution.entry_points.select(group="roamcast.parts")
        assert (point.name, point.attr) == (name, "PARTS")
        assert (folder / f"{point.module}.py").read_text() == f"from helper_of_{name} import PARTS"
        assert (folder / f"helper_of_{name}.py").is_file()
    assert len(set(builds)) == 3


def test_the_wheel_replaces_that_of_another_version(tmp_path):
    for name in ("roamcast-0.1.0-py3-none-any.whl", "roamcast_mine-1-py3-none-any.whl"):
        (tmp_path / name).touch()
    for _ in range(2):
        assert device_package.write(tmp_path).read_bytes() == device_package.wheel()
    assert {path.name for path in tmp_path.iterdir()} == {device_package.NAME, "roamcast_mine-1-py3-none-any.whl"}


@pytest.mark.extended
@pytest.mark.timeout(1800)
@pytest.mark.expensive_after(2)
@pytest.mark.parametrize(
    ("version", "tests", "least_passed"),
    [
        pytest.param(device_package.PYTHON, device_python.TESTS, 3000, id="oldest"),
        pytest.param("3.15", device_python.SYSTEM_TESTS, 1000, id="newest, system"),
        pytest.param("3.15", device_python.TESTS, 3000, id="newest"),
    ],
)
def test_the_package_and_its_tests_work_on_this_python(version, tests, least_passed, tmp_path):
    programs = device_python.install(version, tmp_path)
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PYTEST"))}

    def run(program, *arguments, cwd=tmp_path):
        return subprocess.run(
            [programs / program, *arguments], cwd=cwd, env=environment, capture_output=True, text=True
        )

    imported = run("python", "-W", "error", "-c", IMPORT_ALL)
    assert imported.returncode == 0, imported.stderr
    commands = re.findall(r"(?m)^  (\w+) ", run("roamcast", "--help").stdout)
    assert sorted(commands) == "doctor journal key mqtt node pub radio status sub".split()
    for arguments in (["run", "park-30"], ["doctor", "sim"], ["status", "--run", "walk", "--host", "1"]):
        refused = run("roamcast", *arguments)
        assert refused.returncode == 2, refused.stderr
        assert refused.stderr.endswith("use the full Roamcast of a laptop\n")

    device_python.make_tree(tmp_path / "tree")
    options = ["-p", device_python.__name__, "--hypothesis-seed=0"]
    tested = run("python", "-m", "pytest", *options, *tests, cwd=tmp_path / "tree")
    assert tested.returncode == 0, tested.stdout[-20_000:] + tested.stderr
    assert int(re.search(r"(\d+) passed", tested.stdout)[1]) > least_passed, "most tests must not be skipped"
