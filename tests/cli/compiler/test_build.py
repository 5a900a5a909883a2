"""A copy of the checkout with its compiled build, or with an unoptimized one if that is not current."""

import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
import time
import zipfile
from pathlib import Path

import pytest

from roamcast import compiled
from roamcast.cli.compiler.build import missing_tools
from tests.cli.compiler.commands import PLAIN, environment, is_compiled, python, roamcast
from tests.support.checkout import copy_checkout

pytestmark = pytest.mark.timeout(3600)  # the first test pays for the build

FOLDERS = ("tests", "benchmarks", "docs")  # which the tests need, besides the product
# CI runs these on the build. They start real processes, and replace no compiled method or constant.
DAEMON_TESTS = (
    "host/test_refusals.py",
    "host/test_oversize_events.py",
    "host/control/test_protocol.py",
    "host/control/test_status.py",
    "host/control/test_server.py::test_an_unexpected_error_in_a_request_ends_only_that_connection",
    "host/test_programs.py::test_confirmed_publications_survive_a_kill",
    "host/test_programs.py::test_lost_events_are_reported_in_order",
    "host/test_programs.py::test_a_log_on_a_full_disk_does_not_stop_the_node",
    "host/test_programs.py::test_programs_set_the_position_and_use_areas",
    "client/test_clients.py",
)
BRIDGE_TESTS = (
    "../extensions/deployment/mqtt/test_mosquitto.py::test_a_message_crosses_without_a_property_that_the_node_refuses",
    "../extensions/deployment/mqtt/test_mosquitto.py::test_brokers_agree_after_simultaneous_writes",
    "../extensions/deployment/mqtt/test_mosquitto.py::test_a_restarted_bridge_catches_up",
)

# mypyc refuses an undeclared subclass only when it is instantiated.
INSTANTIATE_SUBCLASSES = """
import gc, importlib, pkgutil, typing
from roamcast import compiled, emulation, experiments, extensions, node
for package in emulation, experiments, extensions, node:
    for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
        if "mininet" not in module.name:
            importlib.import_module(module.name)
modules = compiled.current_modules()
for cls in [one for one in gc.get_objects() if issubclass(type(one), type) and one.__module__ not in modules]:
    if any(base.__module__ in modules for base in cls.__mro__) and typing.Protocol not in cls.__bases__:
        print(type(cls.__new__(cls)).__name__)
"""


@pytest.fixture(scope="module")
def built(tmp_path_factory) -> Path:
    """A compiled checkout, which all of pytest's workers share."""
    if problems := missing_tools():
        pytest.skip(problems[0])
    base = tmp_path_factory.getbasetemp()
    checkout = (base.parent if "PYTEST_XDIST_WORKER" in os.environ else base) / "compiled"
    with checkout.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not checkout.exists():
            copy_checkout(checkout, *FOLDERS)
            if compiled.current_modules():
                shutil.copytree(compiled.BUILD, checkout / "build/compiled")
        roamcast(checkout, "compile")
    return checkout


@pytest.fixture
def copy(built, tmp_path) -> Path:
    return shutil.copytree(built, tmp_path / "copy", symlinks=True)


@pytest.mark.extended
@pytest.mark.parametrize(
    "tests",
    [DAEMON_TESTS, pytest.param(BRIDGE_TESTS, marks=pytest.mark.needs("mosquitto", "mosquitto_pub", "mosquitto_sub"))],
    ids=["daemon and clients", "bridge"],
)
def test_the_programs_of_a_real_host_work(built, tmp_path_factory, tests):
    assert is_compiled(built)
    folder = tmp_path_factory.mktemp("host")  # a short name, for the paths of sockets
    python(built, "-m", "pytest", "-m", "", f"--basetemp={folder}", *(f"tests/node/{test}" for test in tests))


@pytest.mark.expensive
def test_records_and_captures_equal_those_of_plain_python(built, tmp_path):
    assert is_compiled(built)
    assert not is_compiled(built, **PLAIN)
    native = python(built, "-m", "tests.cli.compiler.digests", tmp_path / "native").splitlines()
    plain = python(built, "-m", "tests.cli.compiler.digests", tmp_path / "plain", **PLAIN).splitlines()
    assert len(plain) > 40
    assert native == plain


@pytest.mark.expensive
def test_malformed_input_is_rejected_before_an_annotation_is_enforced(built, tmp_path):
    paths = ["wire", "filters", "core/roaming/test_bad_input.py"]
    paths += ["host/recording/test_journal.py", "layers/carry/test_retained.py"]
    python(built, "-m", "pytest", f"--basetemp={tmp_path}", *(f"tests/node/{path}" for path in paths))


@pytest.mark.expensive
def test_uncompiled_modules_extend_only_classes_that_allow_it(built):
    assert "JournaledBroker" in python(built, "-c", INSTANTIATE_SUBCLASSES)


@pytest.mark.expensive
def test_a_current_build_needs_no_compiler_and_can_be_removed(copy):
    assert "up to date" in roamcast(copy, "compile", CC="absent-cc", **PLAIN)
    roamcast(copy, "compile", "--remove")
    assert not is_compiled(copy)


@pytest.mark.expensive
def test_an_edit_takes_effect_at_once(copy):
    source = copy / "node/broker/broker.py"
    original = source.read_text()
    source.write_text(original + "EDITED: int = 'yes'\n")
    assert python(copy, "-c", "from roamcast.node.broker import broker; print(broker.EDITED)") == "yes\n"
    assert not is_compiled(copy)
    assert "node/broker/broker.py:" in roamcast(copy, "compile", status=1)
    source.write_text(original)
    assert is_compiled(copy)


@pytest.mark.expensive
def test_a_build_for_another_python_is_ignored(copy):
    index = copy / "build/compiled" / compiled.INDEX
    index.write_text(index.read_text().replace(compiled.SUFFIX, ".cpython-310-aarch64-linux-gnu.so"))
    assert not is_compiled(copy)


@pytest.mark.expensive
def test_a_wheel_includes_the_build_on_request(copy, tmp_path):
    for enabled in (False, True):
        out = tmp_path / str(enabled)
        python(copy, "-m", "hatchling", "build", "-t", "wheel", "-d", out, HATCH_BUILD_HOOKS_ENABLE=str(int(enabled)))
        (wheel,) = out.iterdir()
        zipfile.ZipFile(wheel).extractall(out / "src")
        assert is_compiled(out) == enabled != wheel.name.endswith("-none-any.whl")


@pytest.mark.expensive
def test_ctrl_c_ends_a_run(built, tmp_path):
    run = tmp_path / "run"
    command = [sys.executable, "-Pm", "roamcast.cli", "run", "topologies/park-12.toml", "--out", run]
    with subprocess.Popen([*command, "--set", "run.duration=20000"], cwd=built, env=environment(built)) as process:
        while process.poll() is None and not any(path.stat().st_size for path in run.glob("nodes/*")):
            time.sleep(0.05)
        process.send_signal(signal.SIGINT)
    manifest = json.loads((run / "manifest.json").read_text())
    assert process.returncode == 130
    assert manifest["compiled"]
    assert 0 < manifest["ended"] < 10000
