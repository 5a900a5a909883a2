"""Signed events end to end: signing keys and rosters, startup errors, runs, and real nodes."""

import json
import os
import signal
import subprocess
import sys
from types import SimpleNamespace

import pytest

from roamcast import topologies
from roamcast.analysis.captures import datagrams
from roamcast.emulation import runner
from roamcast.emulation.capture.dissect import Roamcast
from roamcast.node import wire
from roamcast.node.client import Client, ClientError
from roamcast.node.client.roaming import RoamingClient
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth import signing
from roamcast.node.host.keys import keyfile, roster
from roamcast.node.types import Peer
from tests.node.support.host import field_hosts
from tests.node.support.host.field_hosts import as_root, hosts, joined, three  # noqa: F401  fixtures
from tests.support.command import ENVIRONMENT, here
from tests.support.real_time import safety

A, B, C = (signing.public_key(signing.emulated_key(node)).hex() for node in range(3))
FILES = 'keys = "keys"\nsigning_key = "1.key"\nroster = "roster"\n'
ON = "[node]\nsignatures = true\n"
SCENARIO = """
[run]
duration = 8
warm_up = 3
deadline = 2
grace = 1
journal = true
[hosts]
count = 2
[mobility]
positions = [[0, 0], [10, 0]]
[workload]
kinds = 1
subscriptions = 1
publish_interval = 1.0
[node]
signatures = true
"""


def sign(folder, name, node):
    return here("key", "sign", name, "--id", node, "--roster", "roster", cwd=folder)


def test_keys_are_random_and_private_and_the_roster_keeps_its_comments(tmp_path):
    said = sign(tmp_path, "1.key", 1).stdout
    with (tmp_path / "roster").open("a") as file:
        file.write(f"9 {A}  # Ada's Pi")
    said += "".join(sign(tmp_path, *given).stdout for given in (("2.key", 2), ("1.key", 1), ("next.key", 1)))
    found = [roster.read(1, tmp_path / name, tmp_path / "roster") for name in ("1.key", "next.key")]
    assert found[0].roster[1] == tuple(signing.public_key(one.private) for one in found)
    assert "has two keys" in said
    assert sorted(found[0].roster) == [1, 2, 9]
    assert "Ada's Pi" in (tmp_path / "roster").read_text()
    assert not any(one.private.hex() in said + (tmp_path / "roster").read_text() for one in found)
    assert repr(found[0].private) not in repr(found[0])
    assert "a third key" in sign(tmp_path, "third.key", 1).stderr
    assert "has the key of node 1" in sign(tmp_path, "1.key", 3).stderr
    modes = {path.name: path.stat().st_mode & 0o777 for path in tmp_path.iterdir()}
    assert modes == {"1.key": 0o600, "2.key": 0o600, "next.key": 0o600, "roster": 0o644}


@pytest.mark.parametrize(
    ("config", "file", "change", "expected"),
    [
        (FILES, "", None, "signing_key: found, but node.signatures is false"),
        ('keys = "keys"\n' + ON, "", None, "signing_key: not found"),
        (FILES.partition("\n")[2] + ON, "", None, "without a group key"),
        (FILES + ON, "1.key", 0o640, "found the mode 0640"),
        (FILES + ON, "1.key", f"1 {A}", "not a signing key"),
        (FILES + ON, "roster", 0o664, "chmod 644 it"),
        (FILES + ON, "roster", f"1 {A}", "no line for node 1"),
        (FILES + ON, "roster", f"\nprivate {A}", "roster:2: not a node's id"),
        (FILES + ON, "roster", f"{2**32} {A}", "roster:1: not a node's id"),
        (FILES + ON, "roster", f"1 {A}\n1 {B}\n1 {C}", "roster:3: a third key"),
        (FILES + ON, "roster", f"2 {A} # Ada\r3 {A}\r", "roster:2: node 3 has the key of node 2"),
        (FILES + ON, "roster", f"# 2 {A} # 3 {B}\n4 {C} # was 4 {A}", "no line for node 1"),
    ],
)
def test_a_node_does_not_start_with_an_invalid_signing_setup(tmp_path, config, file, change, expected):
    keyfile.add(tmp_path / "keys")
    sign(tmp_path, "1.key", 1)
    if change is not None:
        (tmp_path / file).chmod(change) if isinstance(change, int) else (tmp_path / file).write_text(change)
    (tmp_path / "node.toml").write_text(f'id = 1\ninterface = "none"\n{config}')
    done = here("node", "--config", "node.toml", cwd=tmp_path)
    assert done.returncode == 2, done.stderr
    assert expected in done.stderr, done.stderr
    assert done.stderr.count("\n") == 1, done.stderr
    assert A not in done.stderr


def test_two_keys_of_a_node_differ_in_their_first_byte(tmp_path, monkeypatch):
    first = signing.emulated_key(1)
    alike = next(
        one for one in map(signing.emulated_key, range(2, 9999)) if signing.public_key(one)[0] == bytes.fromhex(B)[0]
    )
    (tmp_path / "roster").write_text(f"1 {B}\n")
    draws = iter([alike, first, signing.emulated_key(0)])
    with monkeypatch.context() as patch:
        patch.setattr(roster, "os", SimpleNamespace(**vars(os) | {"urandom": lambda _: next(draws)}))
        roster.enroll(1, tmp_path / "1.key", tmp_path / "roster")
    assert (tmp_path / "roster").read_text().endswith(f"\n1 {B}\n1 {A}\n")
    (tmp_path / "roster").write_text(f"1 {B}\n1 {signing.public_key(alike).hex()}\n")
    with pytest.raises(keyfile.KeyFileError, match="roster:2: both keys of node 1 begin with"):
        roster.read(1, tmp_path / "1.key", tmp_path / "roster")


def test_a_real_device_needs_a_signing_key():
    with pytest.raises(ClientError, match="signing_key: not found"):
        RoamingClient("lo", id=7, config=NodeConfig(secret="only for these tests", signatures=True))


def test_a_missing_signature_library_gives_a_short_error(tmp_path, monkeypatch):
    keyfile.add(tmp_path / "keys")
    (tmp_path / "node.toml").write_text(f'id = 1\ninterface = "none"\n{FILES}{ON}')
    (tmp_path / "s.toml").write_text(SCENARIO + 'secret = "emulated"\n')
    monkeypatch.setitem(sys.modules, "cryptography.hazmat.primitives.asymmetric", None)
    for words in ("node --config node.toml", "check s.toml", "key sign 1.key --id 1 --roster roster"):
        done = here(*words.split(), cwd=tmp_path)
        assert done.returncode == 2, done.stderr
        assert "extra `sign`" in done.stderr, done.stderr
        assert done.stderr.count("\n") == 1, done.stderr


@pytest.mark.extended
def test_a_node_without_signatures_does_not_import_the_library():
    program = (
        "import sys, roamcast.node.host.daemon, roamcast.node.client.roaming; "
        "from tests.node.support.radio_world import RadioWorld; "
        "RadioWorld(1).run(1); sys.exit('cryptography' in sys.modules)"
    )
    assert subprocess.run([sys.executable, "-c", program], env=ENVIRONMENT, check=False).returncode == 0


def test_a_run_with_signatures_needs_a_group_key_and_then_repeats_and_replays(tmp_path):
    path = tmp_path / "s.toml"
    path.write_text(SCENARIO)
    assert "true without a group key" in here("check", "s.toml", cwd=tmp_path).stderr
    path.write_text(SCENARIO + 'secret = "emulated"\n')
    run = runner.run(topologies.load(path), tmp_path / "run")
    again = runner.run(topologies.load(run / "scenario.toml"), tmp_path / "again")
    assert (again / "journals/0.journal").read_bytes() == (run / "journals/0.journal").read_bytes()
    records = [json.loads(line) for line in (run / "nodes/0.jsonl").read_text().splitlines()]
    assert any(one["kind"] == "delivered" and one["hops"] for one in records)
    assert (
        "all the same" in here("journal", "run/journals/0.journal", "--check", "run/nodes/0.jsonl", cwd=tmp_path).stdout
    )


@pytest.mark.parametrize("signature", [b"", b"s" * 66])
def test_capture_readers_accept_signed_and_unsigned_events(signature):
    message = wire.Data((), wire.Event(1, 2, 3, 4.0, 5, {"n": 1}, b"p", signature))
    datagram = wire.encode(Peer(1, 1), 1, [message, wire.Reset(9)])
    event = datagrams.decode_datagram(datagram).messages[0]
    assert event.event == "1.2.3"
    assert json.loads(event.fields).get("signature", "") == signature.hex()
    shown = Roamcast(datagram)
    assert shown.mysummary().endswith("DATA(EVENT), RESET")
    assert shown.messages[0].message.fields.get("signature", b"") == signature


@as_root
@pytest.mark.real_time
@pytest.mark.expensive
def test_real_nodes_load_a_new_roster_and_a_new_key_and_their_journals_replay(three, tmp_path):  # noqa: F811
    path = tmp_path / "roster"
    late = tmp_path / "late"
    for host in three[:2]:
        roster.enroll(host.node, tmp_path / f"{host.node}.key", path)
    late.write_text(path.read_text())
    roster.enroll(3, tmp_path / "3.key", late)
    (tmp_path / "quick.toml").write_text(field_hosts.QUICK + "hello_losses = 10\nsignatures = true\n")
    for host, its in zip(three, (path, path, late)):
        key, journal = (str(tmp_path / f"{host.node}.{end}") for end in ("key", "journal"))
        host.start("--signing-key", key, "--roster", str(its), "--journal", journal)
    joined(three)

    def reload():
        for host, its in zip(three, (path, path, late)):
            host.process.send_signal(signal.SIGHUP)
            yield next(line for line in host.process.stderr if str(its) in line)

    with Client(three[2].socket) as publisher, Client(three[0].socket) as subscriber:
        subscriber.subscribe("step >= 0")
        subscriber.settle()
        with Client(three[1].socket) as middle:  # the tree may be a chain, and `settle` waits for one hop
            middle.settle()
        publisher.publish({"step": 0})
        refuser = field_hosts.until(lambda: [host for host in three if host.kinds("event_rejected")], "no record")[0]
        assert "node 3 (unknown_signer)" in next(line for line in refuser.process.stderr if "dropped" in line)
        path.write_text("damaged")
        assert ["keeps its current signing key" in said for said in reload()] == [True, True, False]
        roster.enroll(3, tmp_path / "next.key", late)
        path.write_text(late.read_text())
        for step in (1, 2):
            assert all("events of 3 publishers" in said for said in reload())
            publisher.publish({"step": step})
            assert subscriber.receive(field_hosts.PATIENCE).attributes == {"step": step}
            (tmp_path / "3.key").write_text((tmp_path / "next.key").read_text())
    for host in three:
        host.end()
        private = roster.read(host.node, tmp_path / f"{host.node}.key", late).private
        with safety():
            assert private.hex() not in (tmp_path / f"{host.node}.journal").read_text() + host.records.read_text()
        done = here("journal", f"{host.node}.journal", "--check", host.records, "--keys", "quick.toml", cwd=tmp_path)
        with safety():
            assert "all the same" in done.stdout, done.stdout + done.stderr
