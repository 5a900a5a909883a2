"""The node on a Raspberry Pi's architecture: Debian's arm64 Python and the locked aarch64 wheels under qemu-user."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from roamcast.cli.bootstrap import debian, pip
from roamcast.node.client import Client
from roamcast.node.host.keys import keyfile
from tests.node.support.field_hosts import ROOT, environment, own_port, received, serves, until
from tests.support.real_time import safety

DEBIAN_12 = Path("/etc/debian_version").is_file() and Path("/etc/debian_version").read_text().startswith("12.")
pytestmark = [
    pytest.mark.needs("qemu-aarch64", "apt-get"),
    pytest.mark.skipif(not DEBIAN_12, reason="the arm64 packages are those of Debian 12"),
]
PACKAGES = (
    "python3.11-minimal libpython3.11-minimal libpython3.11-stdlib libc6 libgcc-s1 libssl3 libexpat1 libffi8 zlib1g "
    "libsqlite3-0"
)
WHEELS = {"base": ["trio", "anyio", "cbor2"], "encryption": ["cryptography"], "test": ["pytest", "hypothesis"]}


@pytest.fixture(scope="module")
def arm(tmp_path_factory):
    """A function that starts the aarch64 Python with the base install and the given groups of WHEELS."""
    root = tmp_path_factory.mktemp("aarch64")
    debian.fetch(PACKAGES.split(), root, architecture="arm64")
    (root / "versions").write_text("\n".join(re.findall(r"(?m)^\S+==\S+", (ROOT / "requirements.lock").read_text())))
    command = pip.command(Path(sys.executable), root)
    variables = pip.environment(command, root)
    options, more = pip.uv_settings(pip.configuration(command, variables))
    options += ["--python-platform=aarch64-manylinux_2_36", "--python-version=3.11", "--only-binary=:all:"]
    for group, names in WHEELS.items():
        install = [
            sys.executable,
            "-m",
            "uv",
            "pip",
            "install",
            "-q",
            "-c",
            root / "versions",
            "--target",
            root / group,
        ]
        subprocess.run([*install, *options, *names], env=variables | more, check=True)
    # Bytecode is portable, and compiling under emulation is slow.
    skipped = "/(_tests|extra|encodings|lexers|python3.11/test)/"
    subprocess.run([sys.executable, "-m", "compileall", "-qq", "-x", skipped, root, ROOT / "src/roamcast/node"])

    def start(groups: list[str], *arguments: object, **options) -> subprocess.Popen:
        path = os.pathsep.join(map(str, [ROOT / "src", ROOT, *(root / group for group in ("base", *groups))]))
        python = ["qemu-aarch64", "-cpu", "cortex-a72", "-L", root, root / "usr/bin/python3.11", "-S", "-P"]
        env = {"PATH": os.environ["PATH"], "PYTHONHOME": str(root / "usr"), "PYTHONPATH": path}
        return subprocess.Popen([*python, *map(str, arguments)], env=env, cwd=ROOT, text=True, **options)

    assert (
        start([], "-c", "import os; print(os.uname().machine)", stdout=subprocess.PIPE).communicate()[0] == "aarch64\n"
    )
    return start


@pytest.mark.expensive
def test_the_tests_of_the_wire_format_pass(arm):
    options = ["-p", "no:cacheprovider", "--assert=plain"]
    assert arm(["encryption", "test"], "-m", "pytest", *options, "tests/node/wire").wait() == 0


@pytest.mark.expensive
@pytest.mark.real_time
@pytest.mark.parametrize("extras", [[], ["encryption"]], ids=["base install", "encrypted"])
def test_a_node_exchanges_events_with_a_native_one(arm, extras, tmp_path):
    ports = own_port(), own_port()  # the fixed tree lets two nodes share the loopback interface
    keyfile.add(tmp_path / "keys")
    (tmp_path / "node.toml").write_text(
        f'interface = "lo"\nkeys = "{tmp_path}/keys"\n[node]\ntree = "fixed"\nseeds = ["127.0.0.1:{ports[0]}"]\n'
        f"encryption = {str(bool(extras)).lower()}\n"
    )

    def arguments(node: int) -> list[str]:
        files = [f"--{name}={tmp_path}/{node}.{name}" for name in ("control", "state", "records")]
        return [
            "-m",
            "roamcast.cli",
            "node",
            f"--config={tmp_path}/node.toml",
            f"--id={node}",
            f"--port={ports[node]}",
            *files,
        ]

    nodes = [subprocess.Popen([sys.executable, "-P", *arguments(0)], env=environment()), arm(extras, *arguments(1))]
    with ExitStack() as stack:
        for node in nodes:
            stack.callback(stack.enter_context(node).terminate)
        sockets = [tmp_path / f"{node}.control" for node in range(2)]
        until(lambda: all(map(serves, sockets)) or any(node.poll() for node in nodes), "the nodes do not answer")
        clients = [stack.enter_context(Client(socket)) for socket in sockets]
        for to in range(2):
            attributes = {"to": to, "float": -0.1, "large": 2**40, "text": "größe"}
            clients[to].subscribe(f"to = {to} and float < 0")
            event = received(clients[1 - to], clients[to], attributes)[1]
            with safety():
                assert (event.attributes, event.payload) == (attributes, b"\x00payload")
    assert [node.returncode for node in nodes] == [0, 0]
