"""The programs of the clients' guide run unchanged beside a node with the settings of the tutorial's fleet."""

import subprocess
import sys
import tomllib

import pytest
import tomli_w

from roamcast import Client
from roamcast.extensions.deployment.fleet import bundle, config
from roamcast.extensions.deployment.fleet.device import agent
from tests.node.support.host.field_hosts import PATIENCE, Host, as_root, bridged, environment, inside, ip, until
from tests.support import pages
from tests.support.command import here

PAGE = "how-to/deploy/clients.md"
PROGRAMS = dict(pages.files(PAGE))


def test_every_program_has_a_name():
    assert list(PROGRAMS.values()) == pages.blocks(PAGE, "python")


@pytest.fixture(scope="module")
def network(tmp_path_factory):
    """Provide a host with the tutorial's node, and the namespace of a device in its range."""
    folder = tmp_path_factory.mktemp("fleet")
    for name, text in pages.files("tutorials/field-test.md"):
        (folder / name).write_text(text)
    assert here("key", "new", "fleet.keys", cwd=folder).returncode == 0
    fleet = config.load(folder / "fleet.toml")
    settings = tomllib.loads(bundle.files(fleet, fleet.devices[0])[agent.NODE_FILE].decode())["node"]
    assert settings["encryption"]
    (folder / "node.toml").write_text(tomli_w.dumps({"keys": str(fleet.keys), "node": settings}))
    with bridged(2) as (pi, device):
        for change in (["down"], ["name", "wlan0", "up"]):
            ip("link", "set", "radio", *change, at=device)
        host = Host(pi, 0, folder)
        host.start("--config", str(folder / "node.toml"))
        try:
            yield host, device
        finally:
            host.end()


@as_root
@pytest.mark.expensive
@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_publishes_and_receives(network, name):
    host, device = network
    (host.folder / name).write_text(PROGRAMS[name])
    command = [*inside(device if "RoamingClient" in PROGRAMS[name] else host.namespace), sys.executable, "-u", name]
    variables = environment() | {"ROAMCAST_CONTROL_SOCKET": str(host.socket)}
    output = host.folder / f"{name}.out"
    with Client(host.socket, PATIENCE) as witness, output.open("w") as file:
        witness.subscribe("value = 31")
        with subprocess.Popen(command, cwd=host.folder, env=variables, stdout=file, stderr=file) as program:
            try:
                assert witness.receive(60), output.read_text()
                reply = {"kind": "temp", "value": 32}
                until(lambda: witness.publish(reply) and str(reply) in output.read_text(), "nothing is printed")
            finally:
                program.kill()
    assert all(line.startswith("{'kind': 'temp'") for line in output.read_text().splitlines())
