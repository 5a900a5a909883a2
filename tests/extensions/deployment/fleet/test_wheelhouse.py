"""Downloading wheels for another machine."""

import os
import zipfile

import pytest

from roamcast.extensions.deployment.fleet import device_package, wheelhouse
from tests.support import pages
from tests.support.command import here
from tests.support.machines import testbed


@pytest.fixture(autouse=True)
def fleet_file(tmp_path):
    for name, text in pages.files(testbed.TUTORIAL):
        (tmp_path / name).write_text(text)


@pytest.mark.expensive
def test_the_default_wheels_fit_raspberry_pi_os(tmp_path):
    result = here("fleet", "wheels", "fleet.toml", cwd=tmp_path)
    assert result.returncode == 0, result.stderr
    names = {path.name.partition("-")[0]: path.name for path in tmp_path.glob("wheelhouse/aarch64-python3.13/*")}
    assert names.keys() >= {"trio", "anyio", "attrs", "cbor2", "cryptography", "paho_mqtt"}
    assert all(name.endswith(("-any.whl", "_aarch64.whl")) for name in names.values())
    assert "cp313" in names["cffi"]


@pytest.mark.expensive
def test_wheels_for_a_32_bit_system(tmp_path):
    result = here("fleet", "wheels", "fleet.toml", "--arch", "armhf", cwd=tmp_path)
    assert result.returncode == 0, result.stderr
    assert list(tmp_path.glob("wheelhouse/armv7l-python3.13/cbor2-*_armv7l.whl"))


def test_armv6_is_refused_before_any_download(tmp_path):
    result = here("fleet", "wheels", "fleet.toml", "--arch", "armv6l", cwd=tmp_path)
    assert result.returncode == 2
    assert "no wheel for ARMv6" in result.stderr
    assert "downloading" not in result.stderr


def test_the_python_of_raspberry_pi_os_12_is_refused_before_any_download(tmp_path):
    result = here("fleet", "wheels", "fleet.toml", "--python", "3.13", "--python", "3.11", cwd=tmp_path)
    assert result.returncode == 2
    assert "found 3.11; devices need 3.13" in result.stderr
    assert not (tmp_path / "wheelhouse").exists()


def write_wheel(folder, name, version, *requirements):
    stem = f"{name.replace('-', '_')}-{version}"
    fields = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}"]
    fields += [f"Requires-Dist: {line}" for line in requirements]
    with zipfile.ZipFile(folder / f"{stem}-py3-none-any.whl", "w") as archive:
        archive.writestr(f"{stem}.dist-info/METADATA", "\n".join(fields) + "\n")
        archive.writestr(f"{stem}.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")


@pytest.mark.extended
def test_the_wheels_follow_the_python_of_the_device(tmp_path, monkeypatch):
    """No laptop has this Python, so pip itself finds each of these markers false."""
    index = tmp_path / "index"
    index.mkdir()
    write_wheel(index, "anyio", "1.0", "shared", 'back-port; python_version == "3.99"', 'other; extra == "test"')
    write_wheel(index, "back-port", "1.0", 'shared<2; python_full_version >= "3.99"', 'other; sys_platform == "darwin"')
    write_wheel(index, "shared", "1.0")
    write_wheel(index, "shared", "2.0")
    monkeypatch.setattr(wheelhouse, "_pin", str)
    monkeypatch.setattr(wheelhouse, "REQUIREMENTS", ("anyio",))
    for name, value in {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(index), "PIP_CONFIG_FILE": os.devnull}.items():
        monkeypatch.setenv(name, value)
    result = here("fleet", "wheels", "fleet.toml", "--python", "3.99", cwd=tmp_path)
    assert result.returncode == 0, result.stderr
    found = [path.name.removesuffix("-py3-none-any.whl") for path in tmp_path.glob("wheelhouse/*/*")]
    assert sorted(found) == ["anyio-1.0", "back_port-1.0", "shared-1.0"]
    assert (tmp_path / "wheelhouse" / device_package.NAME).read_bytes() == device_package.wheel()
