"""Fixtures for tests on containers."""

import os

import pytest

from tests.support.machines import testbed


@pytest.fixture(scope="session")
def container_platform() -> list[str]:
    """The options of `fleet wheels` that fit the containers. Skips the test if none can be created."""
    if testbed.own_cgroup() is None:
        pytest.skip("containers need root, namespaces and a writable cgroup2")
    return ["--arch", os.uname().machine]
