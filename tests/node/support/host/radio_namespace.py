"""A network namespace in which a veth interface stands in for a radio, for the kernel settings of `radio up`."""

import subprocess

import pytest

from roamcast.emulation.linux import kernel
from roamcast.extensions.deployment.radio import wifi_steps
from roamcast.node.host.network import wifi_setup
from tests.node.security.real_chain import FORK
from tests.node.support.host.field_hosts import PATIENCE, ip

MAC = "b8:27:eb:01:02:03"
OWN = "10.77.0.1"
RADIO = wifi_setup.Interface("radio", 0, MAC, "managed", "", 0)


def in_namespace(work):
    """Return the function's result from a new network namespace, whose interface `radio` is connected to `air`."""
    if subprocess.run(["unshare", "--net", "true"], check=False, capture_output=True).returncode:
        pytest.skip("this system has no network namespaces to give")
    with FORK.Pool(1, _create_network) as pool:
        return pool.apply_async(work).get(PATIENCE)


def _create_network() -> None:
    kernel.make_network()
    ip("link", "add", "radio", "address", MAC, "type", "veth", "peer", "name", "air")
    ip("link", "set", "air", "up")


def radio_up(*programs: str) -> None:
    """Run the steps of `radio up` that use these programs."""
    run_steps(wifi_steps.up(RADIO, wifi_setup.Network("ibss", "manet", 1, (f"{OWN}/24",)), 2412), *programs)


def run_steps(steps: list[wifi_steps.Step], *programs: str) -> None:
    for step in steps:
        if step.command[0] in programs:
            subprocess.run(step.command, check=not step.optional, capture_output=True)
