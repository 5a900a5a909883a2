"""What a deployment asks of each device, and which wheels it takes."""

import base64
import subprocess
import zipfile
from dataclasses import replace
from importlib import metadata
from pathlib import Path
from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.fleet import FleetError, bundle, device_package, operations, wheelhouse
from roamcast.extensions.deployment.fleet.wheelhouse import Platform
from tests.extensions.deployment.fleet.scripted import ScriptedConnection, ScriptedSession, device_state
from tests.support.inputs.fleet_file import small

PI, OLD_PI = Platform("aarch64", "3.13"), Platform("armv7l", "3.13")


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    fleet = small(tmp_path_factory.mktemp("fleet"), '[radio]\nibss = "w"\nchannel = 6')
    bundle.prepare_keys(fleet, create=True)
    return fleet


def answers(platform=PI, changes=False, **state):
    return {"platform": platform, "state": device_state(**state), "configure": changes, "start_manager": False}


def test_only_what_differs_is_installed_or_configured(fleet, monkeypatch):
    monkeypatch.setattr(device_package, "wheel", lambda: b"source")
    downloads = []
    session = ScriptedSession(fleet, answers(), answers(release="other"))
    assert list(operations.deploy(session, downloads.append).values()) == ["up to date", f"installed for {PI}"]
    assert downloads == [PI]
    installs = [script.arguments_of("install") for script in session.scripts.values()]
    assert installs == [[], [(wheelhouse.release_name([]), [base64.b64encode(b"source").decode()])]]
    assert [len(script.arguments_of("start_radio")) for script in session.scripts.values()] == [1, 1]
    states = [device_state(enabled=True), device_state(enabled=False)]
    session = ScriptedSession(fleet, answers(changes=True), answers(changes=True) | {"state": lambda: states.pop(0)})
    outcomes = list(operations.deploy(session, downloads.append).values())
    assert outcomes == ["configured", "configured; its node was stopped for that"]


def test_a_failed_download_costs_only_the_devices_of_its_platform(fleet):
    def download(platform):
        if platform == OLD_PI:
            raise FleetError("offline")

    session = ScriptedSession(fleet, answers(OLD_PI), answers())
    assert operations.deploy(session, download) == {fleet.devices[1]: "up to date"}
    assert session.errors == {fleet.devices[0]: "offline"}


@pytest.mark.parametrize(("management", "last_call"), [(True, "start_manager"), (False, "stop_manager")])
def test_the_radio_is_checked_first_and_a_changed_manager_is_a_change(fleet, management, last_call):
    for files_differ, manager_differs in ((False, False), (True, False), (False, True)):
        connection = ScriptedConnection(fleet.devices[0], configure=files_differ, **{last_call: manager_differs})
        connection.root = "/r"
        has_changed = operations.configure(replace(fleet, management=management), connection)
        assert has_changed == (files_differ or manager_differs)
        assert [call[0] for call in connection.calls] == ["check_radio", "configure", last_call]
        assert "/r/etc/roamcast/node.toml" in connection.arguments_of("configure")[0][0]


def test_a_32_bit_system_takes_cryptography_from_debian():
    names = [{pin.partition("==")[0] for pin in wheelhouse.requirements(platform)} for platform in (PI, OLD_PI)]
    assert names == [{"trio", "anyio", "cbor2", "cryptography", "paho-mqtt"}, {"trio", "anyio", "cbor2", "paho-mqtt"}]
    assert f"cbor2=={metadata.version('cbor2')}" in wheelhouse.requirements(OLD_PI)


def test_a_download_adds_what_the_devices_python_needs_and_replaces_only_older_wheels(tmp_path, monkeypatch):
    def pip(command, **options):
        commands.append(command)
        folder = next(word for word in command if word.startswith("--dest=")).removeprefix("--dest=")
        needs = 'Requires-Dist: backport>=1; python_version < "3.14"\nRequires-Dist: colors; sys_platform == "win32"\n'
        for name, text in [("trio", needs)] + [("backport", "")] * ("backport>=1" in command):
            with zipfile.ZipFile(Path(folder, f"{name}-2-py3-none-any.whl"), "w") as wheel:
                wheel.writestr(f"{name}-2.dist-info/METADATA", f"Name: {name}\nVersion: 2\n{text}")
        return subprocess.CompletedProcess(command, 0)

    commands = []
    monkeypatch.setattr(wheelhouse, "subprocess", SimpleNamespace(run=pip))
    (tmp_path / "aarch64-python3.13").mkdir()
    for name in ("trio", "trio_extra"):
        (tmp_path / f"aarch64-python3.13/{name}-1-py3-none-any.whl").write_text(name)
    before = wheelhouse.release_name(wheelhouse.wheels(tmp_path, PI))
    wheelhouse.download(tmp_path, PI, ["pip"], {})
    wheels = wheelhouse.wheels(tmp_path, PI)
    names = [wheel.name.removesuffix("-py3-none-any.whl") for wheel in wheels]
    assert names == ["backport-2", "trio-2", "trio_extra-1"]
    assert wheelhouse.release_name(wheels) != before
    assert len(commands) == 2
    assert {"--only-binary=:all:", "--python-version=3.13", "--platform=manylinux_2_36_aarch64"} <= set(commands[0])
