"""The node on a Raspberry Pi's architectures: Debian's Python and a fleet's wheels under qemu-user."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import tomli_w

from roamcast.node.client import Client
from roamcast.node.host.keys import keyfile, roster
from tests.node.support.host.field_hosts import PATIENCE, environment, own_port, received, serves, until
from tests.support.machines import arm_python
from tests.support.real_time import safety

pytestmark = [pytest.mark.expensive, pytest.mark.needs(*arm_python.PROGRAMS)]
NATIVE, ARM = range(2)  # the nodes' ids


@pytest.fixture(scope="module", params=["arm64", "armhf"])
def pythons(request, tmp_path_factory) -> Path:
    """The folder with the commands of `arm_python.create`."""
    architecture = request.param
    folder = tmp_path_factory.mktemp(architecture)
    arm_python.create(folder, architecture)
    program = "import os, sys; print(os.uname().machine, sys.maxsize.bit_length() + 1)"
    found = subprocess.check_output([folder / "python-base", "-c", program], text=True)
    assert found == {"arm64": "aarch64 64\n", "armhf": "armv7l 32\n"}[architecture]
    return folder


class Pair:
    """A native and an emulated node. The fixed tree lets them share the loopback interface.

    With `is_secured`, they encrypt their datagrams and sign their events.
    """

    def __init__(self, folder: Path, python: Path, is_secured: bool) -> None:
        self._folder = folder
        self._pythons = sys.executable, python
        self._ports = own_port(), own_port()
        keyfile.add(folder / "keys")
        for node in (NATIVE, ARM):
            settings = {"interface": "lo", "keys": str(folder / "keys")}
            if is_secured:
                roster.enroll(node, folder / f"{node}.keys", folder / "roster")
                settings |= {"signing_key": str(folder / f"{node}.keys"), "roster": str(folder / "roster")}
            table = {"tree": "fixed", "seeds": [f"127.0.0.1:{self._ports[NATIVE]}"]}
            table |= {"encryption": is_secured, "signatures": is_secured}
            (folder / f"{node}.toml").write_text(tomli_w.dumps(settings | {"node": table}))

    @contextmanager
    def running(self, node: int) -> Iterator[Path]:
        """Run a node, yield its control socket, and assert that it stops cleanly."""
        files = {name: self._folder / f"{node}.{name}" for name in ("control", "state", "records")}
        options = files | {"config": self._folder / f"{node}.toml", "id": node, "port": self._ports[node]}
        command = [self._pythons[node], "-P", "-m", "roamcast.cli", "node"]
        command += [f"--{name}={value}" for name, value in options.items()]
        with subprocess.Popen(command, env=environment()) as process:
            try:
                until(lambda: process.poll() is not None or serves(files["control"]), "the node does not answer")
                assert process.poll() is None
                yield files["control"]
            finally:
                process.terminate()
        assert process.returncode == 0


def test_the_tests_of_the_wire_format_and_of_the_system_calls_pass(pythons):
    tests = ["tests/node/wire", "tests/node/host/test_reactor.py", "tests/node/host/test_sqlite_storage.py"]
    options = ["-p", "no:cacheprovider", "--assert=plain"]
    subprocess.run([pythons / "python-test", "-m", "pytest", *options, *tests], cwd=pythons / "tree", check=True)


@pytest.mark.real_time
def test_the_base_install_exchanges_events_with_a_native_node(pythons, tmp_path):
    pair = Pair(tmp_path, pythons / "python-base", is_secured=False)
    with pair.running(NATIVE) as native, pair.running(ARM) as arm, Client(native) as one, Client(arm) as two:
        exchange_events(one, two)


@pytest.mark.real_time
def test_a_restarted_node_rejoins_and_late_durable_subscribers_catch_up(pythons, tmp_path):
    pair = Pair(tmp_path, pythons / "python-extras", is_secured=True)

    def subscriber(socket: Path, sender: int) -> Client:
        client = Client(socket, catch_up=tmp_path / f"from-{sender}.db")
        client.subscribe(f"sender = {sender}")
        return client

    def publish(client: Client, sender: int) -> list[str]:
        return [client.publish({"sender": sender}) for _ in range(3)]

    with pair.running(NATIVE) as native, Client(native) as one:
        with pair.running(ARM) as arm, Client(arm) as two:
            exchange_events(one, two)
            for socket, publisher, sender in ((native, two, ARM), (arm, one, NATIVE)):
                with subscriber(socket, sender) as client:
                    event = publisher.publish({"sender": sender})
                    assert client.receive(PATIENCE).id == event
            missed = {ARM: publish(two, ARM)}
        missed[NATIVE] = publish(one, NATIVE)
        with pair.running(ARM) as arm, Client(arm) as two:
            missed[ARM] += publish(two, ARM)
            for socket, sender in ((native, ARM), (arm, NATIVE)):
                with subscriber(socket, sender) as client:
                    events = [client.receive(PATIENCE) for _ in missed[sender]]
                    assert [event and event.id for event in events] == missed[sender]


def exchange_events(*clients: Client) -> None:
    """Send an event each way, with values that depend on the word size and the byte order."""
    for to in range(2):
        attributes = {"to": to, "float": -0.1, "large": 2**40, "text": "größe"}
        clients[to].subscribe(f"to = {to} and float < 0")
        event = received(clients[1 - to], clients[to], attributes)[1]
        with safety():
            assert (event.attributes, event.payload) == (attributes, b"\x00payload")
