"""Real nodes with changing interfaces, duplicate ids and IPv6, and their command line."""

import json
import re
import subprocess
import sys

import pytest

from roamcast.cli.commands.node import add_arguments
from roamcast.node.client import Client
from tests.node.support.host.field_hosts import (
    PATIENCE,
    as_root,
    environment,
    hosts,
    inside,
    ip,
    joined,
    received,
    three,
    until,
)

__all__ = ["hosts", "three"]  # fixtures


def plug_in(host, number: int, address: str) -> None:
    """Create or recreate the interface `radio` in the host's namespace, attached to the bridge."""
    bridge = re.sub(r"\d+$", "0", host.namespace)
    ip("link", "add", f"port{number}", "type", "veth", "peer", "name", "radio", "netns", host.namespace, at=bridge)
    ip("link", "set", f"port{number}", "master", "air", "up", at=bridge)
    ip("address", "add", address, "brd", "+", "dev", "radio", at=host.namespace)
    ip("link", "set", "radio", "up", at=host.namespace)


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_a_replugged_interface_is_used_again(three):
    a, b, _ = three
    for host in (a, b):
        host.start()
        host.ready()
    joined([a, b])
    ip("link", "delete", "radio", at=b.namespace)
    until(lambda: [r["state"] for r in b.kinds("interface")][-1:] == ["gone"], "the loss of the device is not noticed")
    until(lambda: a.kinds("neighbor_down"), "the neighbor's loss is not noticed")
    try:
        plug_in(b, 2, "10.77.0.22/24")  # another device, and another address
        until(lambda: [r["state"] for r in b.kinds("interface")][-1:] == ["up"], "its return is not noticed")
        with Client(a.socket) as one, Client(b.socket) as two:
            one.subscribe('kind = "back"')
            assert received(two, one, {"kind": "back"})[1].hops == 1
            two.subscribe('kind = "there"')
            assert received(one, two, {"kind": "there"})[1].hops == 1
    finally:
        ip("-4", "address", "flush", "dev", "radio", at=b.namespace)
        ip("address", "add", "10.77.0.2/24", "brd", "+", "dev", "radio", at=b.namespace)
    said = b.end()
    assert "radio has vanished; the node continues" in said
    assert "radio is back" in said
    states = [(r["name"], r["state"]) for r in b.kinds("interface")]
    assert states[:2] == [("radio", "up"), ("radio", "gone")]


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_a_node_follows_an_address_change(three):
    a, b, _ = three
    for host in (a, b):
        host.start()
        host.ready()
    joined([a, b])
    try:
        ip("-4", "address", "flush", "dev", "radio", at=b.namespace)
        until(lambda: b.kinds("interface")[-1]["address"] is None, "the loss of the address is not noticed")
        ip("address", "add", "10.77.0.99/24", "brd", "+", "dev", "radio", at=b.namespace)
        until(lambda: b.kinds("interface")[-1]["address"] == "10.77.0.99", "the new address is not noticed")
        with Client(a.socket) as one, Client(b.socket) as two:
            two.subscribe('kind = "moved"')
            assert received(one, two, {"kind": "moved"})[1].hops == 1
    finally:
        ip("-4", "address", "flush", "dev", "radio", at=b.namespace)
        ip("address", "add", "10.77.0.2/24", "brd", "+", "dev", "radio", at=b.namespace)
    assert "radio now has the address 10.77.0.99" in b.end()
    assert not b.kinds("identity_conflict")  # it recognizes echoes from its old address


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_both_nodes_detect_a_duplicate_id(three, tmp_path):
    a, b, _ = three
    b.node = a.node
    b.socket = tmp_path / "twin.sock"
    b.records = tmp_path / "twin.jsonl"
    states = [tmp_path / "one.state", tmp_path / "two.state"]
    for host, state in zip((a, b), states, strict=True):
        host.start("--state", str(state))
        host.ready()
    for host in (a, b):
        until(lambda host=host: host.kinds("identity_conflict"), "a twin is not noticed")
    epochs = {host.kinds("node_started")[0]["epoch"] for host in (a, b)}
    assert len(epochs) == 2
    for host in (a, b):
        assert {r["peer"] for r in host.kinds("identity_conflict")} == {a.node}
        assert {e for r in host.kinds("identity_conflict") for e in r["epochs"]} == epochs
        assert f"two running nodes have the id {a.node} " in host.end()


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_nodes_communicate_over_ipv6_without_a_configured_address(three):
    a, b, _ = three
    for host in (a, b):
        until(
            lambda host=host: (
                "scope link" in ip("-6", "address", "show", "dev", "radio", "-tentative", at=host.namespace)
            ),
            "no IPv6 link-local address",
        )
        host.start("--family", "ipv6")
        host.ready()
    joined([a, b])
    with Client(a.socket) as one, Client(b.socket) as two:
        two.subscribe('kind = "six"')
        assert received(one, two, {"kind": "six"})[1].hops == 1
    assert "(fe80::" in a.end()
    assert not a.kinds("identity_conflict")


@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
@as_root
@pytest.mark.expensive
def test_flags_override_the_node_file(three, tmp_path):
    a, _, _ = three
    config = tmp_path / "node.toml"
    a.socket = tmp_path / "made" / "for" / "it.sock"
    config.write_text(
        f'id = 1\ninterface = "radio"\ncontrol = "{a.socket}"\nrecords = "{tmp_path}/wrong.jsonl"\n'
        f'state = "{tmp_path}/state"\njournal = "{tmp_path}/1.journal"\ndisk = 1\nport = 4711\n[node]\n'
        "hello_interval = 0.1\n"
    )
    process = subprocess.Popen(
        [
            *inside(a.namespace),
            sys.executable,
            "-P",
            "-m",
            "roamcast.cli",
            "node",
            "--config",
            str(config),
            "--records",
            str(a.records),
        ],
        env=environment(),
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        a.ready()
        with Client(a.socket) as one:
            assert one.node == 1
    finally:
        process.terminate()
        _, said = process.communicate(timeout=PATIENCE)
    assert process.returncode == 0
    assert "UDP port 4711" in said
    assert a.kinds("clock")
    assert a.kinds("node_stopped")
    assert not (tmp_path / "wrong.jsonl").exists()
    assert json.loads((tmp_path / "1.journal").read_text().splitlines()[0])["config"]["hello_interval"] == 0.1


def command(*arguments: str) -> tuple[int, str]:
    done = subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", *arguments], env=environment(), capture_output=True, text=True
    )
    return done.returncode, done.stderr


BAD = {  # content of node.toml, expected error
    'id = "one"\ninterface = "lo"': ("id: found 'one'", "whole number"),
    'id = 5000000000\ninterface = "lo"': ("id: found 5000000000", "0 to 4294967295"),
    'id = 1\ninterfce = "lo"': ("interfce", "did you mean interface?"),
    'id = 1\ninterface = "lo"\nport = 0': ("port: found 0", "1 to 65535"),
    'id = 1\ninterface = "lo"\ndisk = 0': ("disk: found 0", "(MB)"),
    'id = 1\ninterface = "lo"\naddress = "10.0.0.1"': ("address", "one of the two"),
    'id = 1\naddress = "10.0.0.256"': ("address: found '10.0.0.256'", "10.77.0.1"),
    'id = 1\ninterface = "lo"\nfamily = "ipx"': ('family: found "ipx"', '"ipv4" or "ipv6"'),
    'id = 1\ninterface = "lo"\nfamily = "ipv6"\nbroadcast = "10.0.0.1"': ("broadcast", "no value with family ipv6"),
    'id = 1\ninterface = "lo"\nrecords = ""': ("records", "a name"),
    'id = 1\ninterface = "lo"\nnode = 3': ("node: found 3", "[node] is a table"),
    'id = 1\ninterface = "lo"\n[radio]\nchannel = 1': ("radio", "give exactly one, to name the network"),
    'id = 1\ninterface = "lo"\n[radio]\nibss = "a"\nmesh = "b"\nchannel = 1': ("radio", "both ibss and mesh"),
    'id = 1\ninterface = "lo"\n[radio]\nibss = "a"': ("radio.channel", "such as 1"),
    'id = 1\ninterface = "lo"\n[radio]\nibss = "a"\nchanel = 1': ("radio.chanel", "did you mean channel?"),
    'id = 1\ninterface = "lo"\n[radio]\nibss = "a"\nchannel = 1\naddresses = ["10.0.0.1"]': (
        "10.0.0.1",
        "10.77.0.1/24",
    ),
    'id = 1\ninterface = "lo"\n[node]\nhello_loses = 3': ("node.hello_loses", "did you mean hello_losses?"),
    "id = 1\n": ("interface: not found", "wlan0"),
    'interface = "lo"': ("id: not found", "--id 1"),
    "id = ": ("not TOML", "correct that line"),
    'id = 1\nrun = "here"': ("run: no such key", ""),
    "id = " + "[" * 5000 + "]" * 5000: ("line 1: found lists or tables nested more than 32 deep", ""),
    f"[node]\nhello_interval = {'9' * 400}": ("node.hello_interval: found 999", "0.001 to 3600"),
    f"[node]\nhello_losses = -{'9' * 400}": ("node.hello_losses: found -999", "a number from 1"),
    'id = 1\ninterface = "lo"\ncontrol = "~/node.sock"': ("control: found '~/node.sock'", "expected a literal path"),
    'id = 1\ninterface = "lo"\nrecords = "a\\u0000b"': ("records: found 'a\\x00b'", "a literal path"),
    'id = 1\ninterface = "lo"\nrecords = "a"\njournal = "b/../a"': ("journal", "a different path from records"),
}


@pytest.mark.parametrize("text", BAD)
def test_invalid_node_files(tmp_path, text):
    path = tmp_path / "node.toml"
    path.write_text(text)
    from roamcast import RoamcastError
    from roamcast.cli.commands.node import run

    with pytest.raises(RoamcastError) as caught:
        run(_parsed("--config", str(path)))
    said = str(caught.value)
    assert said.startswith(f"{path}: ")
    assert "\n" not in said
    assert all(part in said for part in BAD[text]), said


def _parsed(*arguments: str):
    import argparse

    parser = argparse.ArgumentParser()
    add_arguments(parser)
    return parser.parse_args(arguments)


@pytest.mark.expensive
def test_a_missing_file_and_invalid_flags(tmp_path):
    code, said = command("node", "--config", str(tmp_path / "gone.toml"))
    assert code == 2
    assert "gone.toml: No such file or directory" in said
    for flags, part in (
        (["--port", "70000"], "--port 70000: expected a number from 1 to 65535"),
        (["--broadcast", "ten"], "--broadcast 'ten': expected an IPv4 address"),
        (["--interface", "wlan9"], "there is no interface wlan9; there are"),
    ):
        code, said = command("node", "--id", "1", *([] if "--interface" in flags else ["--interface", "lo"]), *flags)
        assert code == 2, said
        assert part in said, said
        assert said.count("\n") == 1, said


@pytest.mark.extended
@pytest.mark.parametrize(("line", "reported"), [
    ("hierarchical = true", 'node.hierarchical: has no effect without node.strategy = "leased" or "wrapped"'),
    ("hello_interval = 60", None),
    ('tree = "none"\nstrategy = "flood"\nmerge_wait = 60',
         'node.merge_wait: has no effect without node.tree = "maodv"'),
])  # fmt: skip
def test_unused_keys_get_a_warning_at_startup(tmp_path, line, reported):
    (tmp_path / "node.toml").write_text(f'id = 1\ninterface = "wlan9"\n[node]\n{line}\n')
    code, said = command("node", "--config", str(tmp_path / "node.toml"))
    *notes, last = said.splitlines()
    assert code == 2
    assert "there is no interface wlan9" in last
    assert [note.partition("roamcast: ")[2] for note in notes] == ([reported] if reported else [])


@pytest.mark.expensive_after(8)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("text", "flags", "expected"),
    [
        ("[radio]\nchannel = 1\n", [], "radio: found neither ibss nor mesh"),
        ('records = "a"\njournal = "a"\n', [], "journal: found a; expected a different path from records"),
        ('records = "a"\n', ["--state", "a"], "state: found a; expected a different path from records"),
        ('records = "~/a"\n', [], "records: found '~/a'; expected a literal path; no shell expands it"),
        ('state = "$HOME/a"\n', [], "state: found '$HOME/a'; expected a literal path"),
        ("[hosts]\ncount = 3\n", [], "id: found together with [run] or [hosts], which mark a scenario"),
        ("[run]\n", [], "id: found together with [run] or [hosts]"),
        ("disk = 5\n", [], "disk: found 5; expected records or journal as well"),
        ("", ["--began", "nan"], "--began: invalid float value: 'nan'"),
        ("", ["--began", "0"], "--began 0: expected a Unix time within three years"),
    ],
)
def test_conflicting_settings_are_refused(tmp_path, text, flags, expected):
    (tmp_path / "node.toml").write_text(f'id = 1\ninterface = "lo"\n{text}')
    done = subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "node", "--config", tmp_path / "node.toml", *flags],
        cwd=tmp_path,
        env=environment(),
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    assert done.returncode == 2, done.stderr
    assert expected in done.stderr, done.stderr
    assert done.stderr.count("\n") == 1, done.stderr
