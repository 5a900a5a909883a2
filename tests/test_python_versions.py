"""The Python that each file is written for: that of `.python-version`, but for a Pi's code and Mininet-WiFi's."""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from roamcast.extensions.deployment.fleet import device_package
from tests.support.checkout import ROOT, relative, tracked_files

VERSION = (ROOT / ".python-version").read_text().strip()
OLDEST = "3.11"  # of Debian 12
DEBIAN_PYTHON = "/usr/bin/python3"
AGENT = "extensions/deployment/fleet/device/agent/"
# Prints the files that a user's script and Roamcast's driver load into Mininet-WiFi's interpreter.
LOADED_BY_MININET = """
import sys, roamcast.mininet
modules = [roamcast.mininet._load(name) for name in ("driver", "installation")]
modules += [module for name, module in sys.modules.items() if name.startswith("roamcast")]
print(*(module.__file__ for module in modules if hasattr(module, "__file__")), sep="\\n")
"""


def loaded_by_mininet(python: str) -> set[str]:
    output = subprocess.check_output([python, "-S", "-P", "-c", LOADED_BY_MININET], text=True)
    return {relative(Path(line).resolve()) for line in output.splitlines()}


@pytest.fixture(scope="module")
def older_targets(tmp_path_factory) -> dict[str, str]:
    """The Python for which ruff checks each file of the product, unless that is the project's."""
    folder = tmp_path_factory.mktemp("probes").resolve()
    shutil.copy(ROOT / "pyproject.toml", folder)
    for name in map(relative, tracked_files()):
        if name.endswith(".py") and not name.startswith("tests/"):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text('print(t"")\n')  # new in 3.14
    command = [sys.executable, "-m", "ruff", "check", "--no-cache", "--select=F", "--output-format=json"]
    findings = json.loads(subprocess.run(command, cwd=folder, capture_output=True).stdout)
    return {
        os.path.relpath(finding["filename"], folder): re.search(r"on Python (3\.\d+)", finding["message"])[1]
        for finding in findings
    }


def test_the_version_stands_alike_in_every_configuration():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    assert re.fullmatch(r"3\.\d+", VERSION)
    assert project["project"]["requires-python"] == f">={VERSION}"
    assert project["tool"]["mypy"]["python_version"] == VERSION
    for page in ("README.md", "CONTRIBUTING.md", "docs/start/install.md"):
        assert f"Python {VERSION}" in (ROOT / page).read_text()


@pytest.mark.extended
def test_ruff_holds_exactly_the_files_of_devices_and_of_mininet_to_their_pythons(older_targets):
    on_devices = {relative(path.resolve()) for path in device_package.sources().values() if path.suffix == ".py"}
    in_mininet = loaded_by_mininet(sys.executable) | set(map(relative, ROOT.glob("topologies/networks/*.py")))
    agent = {name for name in on_devices if name.startswith(AGENT)}
    assert older_targets == dict.fromkeys(on_devices, device_package.PYTHON) | dict.fromkeys(in_mininet | agent, OLDEST)


@pytest.mark.extended
def test_no_other_file_imports_from_the_future(older_targets):
    sources = [path for path in tracked_files() if path.suffix == ".py" and not relative(path).startswith("tests/")]
    with_future = {relative(path) for path in sources if "from __future__" in path.read_text()}
    for_signatures = {"analysis/api.py", "analysis/report/studies/comparison.py", "src/roamcast/api.py"}
    assert with_future - older_targets.keys() == for_signatures  # `inspect.signature` would need their late imports


@pytest.mark.needs(DEBIAN_PYTHON)
def test_the_systems_python_loads_the_files_of_mininet():
    assert loaded_by_mininet(DEBIAN_PYTHON) == loaded_by_mininet(sys.executable)


@pytest.mark.needs(DEBIAN_PYTHON)
def test_the_systems_python_runs_the_agent():
    """On Debian 12, this is the Python of Raspberry Pi OS 12."""
    from roamcast.extensions.deployment.fleet import ssh

    requests = [json.dumps([name, [], {}]) for name in ("platform", "stored_format")]
    command = [DEBIAN_PYTHON, "-I", "-S", "-c", ssh._LOADER, "3", ""]
    output = subprocess.check_output(command, input="\n".join([ssh.agent_source(), *requests, ""]), text=True)
    _, platform, stored_format = (json.loads(line.removeprefix(ssh.PREFIX)) for line in output.splitlines())
    is_too_old = subprocess.call([DEBIAN_PYTHON, "-c", "import sys; sys.exit(sys.version_info < (3, 13))"]) == 1
    assert ("write Raspberry Pi OS 13" in platform.get("error", "")) == is_too_old
    assert "result" in stored_format
