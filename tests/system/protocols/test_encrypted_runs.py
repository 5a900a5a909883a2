"""What the captures of an encrypted run reveal with and without the key."""

import subprocess
from contextlib import closing

import pyarrow.parquet as pq
import pytest
import trio

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.host.daemon import make_broker
from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.network.udp import UdpTransport
from roamcast.node.host.settings import Settings
from roamcast.node.schema.secret import derive_key
from tests.support.command import here
from tests.support.runs import of_kind, run

PASSPHRASE = "a private passphrase of the test"
SCENARIO = f"""
run = {{ duration = 10, warm_up = 5, deadline = 1, grace = 1, journal = true }}
mobility = {{ model = "static", positions = [[0, 0], [100, 0], [200, 0]] }}
node = {{ secret = "{PASSPHRASE}", encryption = true }}
workload.subscribe = [{{ hosts = [2], filter = 'patient = "alice"' }}]
workload.publish = [{{ hosts = [0], at = 6, every = 1, payload = 200, event = {{ patient = "alice" }} }}]
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("encrypted")
    (folder / "s.toml").write_text(SCENARIO)
    for name, secret in (("right.keys", derive_key(PASSPHRASE)), ("wrong.keys", bytes(range(32)))):
        (folder / name).write_text(f'send = 0\n[keys]\n0 = "{secret.hex()}"\n')
        (folder / name).chmod(0o600)
    for name, overrides in (
        ("private", {}),
        ("public", {"node__secret": "emulated"}),
        ("plain", {"node__encryption": False}),
    ):
        run(folder / "s.toml", folder / name, **overrides)
    return folder


def content(folder) -> bytes:
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())


def assert_no_key(data: bytes) -> None:
    key = derive_key(PASSPHRASE)
    assert not any(form in data for form in (PASSPHRASE.encode(), key, key.hex().encode()))


@pytest.mark.extended
def test_captures_contain_no_attribute_or_payload(folder):
    assert len(of_kind(folder / "private", "delivered")) == 4
    payload = content(folder / "plain/captures").partition(b"alice\x58\xc8")[2][:200]  # a CBOR string of 200 bytes
    for text in (b"patient", b"alice", payload[:32], payload[-32:]):
        assert text in content(folder / "plain/captures")
        assert text not in content(folder / "private/captures")
    assert_no_key(content(folder / "private"))


@pytest.mark.parametrize(
    ("name", "keys", "shown"),
    [
        ("private", None, "ENCRYPTED (needs --keys)"),
        ("private", "wrong.keys", "ENCRYPTED (the keys do not fit)"),
        ("private", "right.keys", "DATA(EVENT) (decrypted)"),
        ("private", "s.toml", "DATA(EVENT) (decrypted)"),
        ("public", None, "DATA(EVENT) (decrypted)"),
    ],
)
def test_dissect(folder, name, keys, shown):
    result = here("capture", "dissect", f"{name}/captures/1.pcap", *(["--keys", keys] if keys else []), cwd=folder)
    assert shown in result.stdout, result.stderr
    assert "malformed" not in result.stdout, result.stderr


@pytest.mark.extended
@pytest.mark.needs("tshark")
def test_wireshark_shows_the_header(folder):
    here("capture", "dissect", "--out", "roamcast.lua", cwd=folder)
    command = ["tshark", "-X", "lua_script:roamcast.lua", "-r", "private/captures/1.pcap"]
    shown = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stdout
    assert "#1 ENCRYPTED" in shown
    assert "malformed" not in shown


@pytest.mark.expensive
def test_the_analysis_decrypts_only_with_the_key(spark, folder):
    result = here("capture", "frames", "private", cwd=folder)
    assert "ENCRYPTED" in result.stdout, result.stderr
    assert "--keys" in result.stderr, result.stderr
    assert "EVENT" not in result.stdout
    assert "Frames against records: none" in result.stdout
    result = here("capture", "ingest", "private", "--keys", "right.keys", cwd=folder)
    assert result.returncode == 0, result.stderr
    assert "disagree" not in result.stderr, result.stderr
    rows = pq.read_table(folder / "private/tables/frames", columns=["messages"])["messages"].to_pylist()
    assert any("alice" in message["fields"] for row in rows for message in row)
    assert_no_key(content(folder / "private"))


def test_clones_with_the_same_id_and_epoch_use_different_nonces():
    config = NodeConfig(secret=PASSPHRASE, encryption=True)
    settings = Settings(1, "lo", broadcast="127.255.255.255", port=0, config=config)
    sent = []

    async def start():
        with closing(UdpTransport(settings)) as transport:
            env = HostEnvironment(settings, transport, 1)
            env.broadcast = sent.append
            endpoint = make_broker(settings, env).endpoint
            endpoint.start()
            endpoint.broadcast(wire.Reset(1))

    trio.run(start)
    trio.run(start)
    assert sent[0][:16] == sent[1][:16]
    assert sent[0][16:24] != sent[1][16:24]
