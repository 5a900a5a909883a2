"""Downloading wheels for another machine."""

import pytest

from tests.support import pages
from tests.support.command import here
from tests.support.machines import testbed


@pytest.fixture(autouse=True)
def fleet_file(tmp_path):
    for name, text in pages.files(testbed.TUTORIAL):
        (tmp_path / name).write_text(text)


@pytest.mark.expensive
def test_the_default_wheels_fit_both_releases_of_raspberry_pi_os(tmp_path):
    result = here("fleet", "wheels", "fleet.toml", cwd=tmp_path)
    assert result.returncode == 0, result.stderr
    for minor in (11, 13):
        names = {path.name.partition("-")[0]: path.name for path in tmp_path.glob(f"wheelhouse/aarch64-*3.{minor}/*")}
        assert names.keys() >= {"trio", "anyio", "attrs", "cbor2", "cryptography", "paho_mqtt"}
        assert all(name.endswith(("-any.whl", "_aarch64.whl")) for name in names.values())
        assert f"cp3{minor}" in names["cffi"]


@pytest.mark.expensive
def test_wheels_for_a_32_bit_system(tmp_path):
    result = here("fleet", "wheels", "fleet.toml", "--arch", "armhf", "--python", "3.11", cwd=tmp_path)
    assert result.returncode == 0, result.stderr
    assert list(tmp_path.glob("wheelhouse/armv7l-python3.11/cbor2-*_armv7l.whl"))


def test_armv6_is_refused_before_any_download(tmp_path):
    result = here("fleet", "wheels", "fleet.toml", "--arch", "armv6l", cwd=tmp_path)
    assert result.returncode == 2
    assert "no wheel for ARMv6" in result.stderr
    assert "downloading" not in result.stderr
