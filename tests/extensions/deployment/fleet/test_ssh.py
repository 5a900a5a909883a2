"""The laptop's side of a login. A shell script stands for ssh and for all behind it."""

import json
import os
from dataclasses import replace

import pytest

from roamcast.extensions.deployment.fleet import FleetError, Unreachable, ssh
from roamcast.extensions.deployment.fleet.config import Device
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.migrations.fleet import FORMAT

DEVICE = Device(3, "roam-3", ("-l", "pi", "-p", "2222"), (), {})
ASKS = """say '{"password": true}'; read -r password; echo "$password" >"$0.password";"""


def agent_with(version):
    return f"""say {{}}; head -n 3 >"$0.input"; say '{{"result": {version}}}';"""


@pytest.fixture
def connect(tmp_path, monkeypatch):
    connections = []

    def connect(script, device=DEVICE, settings="", **options):
        (tmp_path / "ssh").write_text(
            f'#!/bin/sh\n[ "$1" = -G ] && echo "{settings}" && exit\nprintf "%s\\n" "$@" >"$0.words"\n'
            f'say() {{ echo "{ssh.PREFIX}$1"; }}\n{script}\n'
        )
        (tmp_path / "ssh").chmod(0o755)
        connections.append(ssh.Connection(device, **options))
        return connections[-1]

    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    yield connect
    for connection in connections:
        connection.close()


@pytest.mark.parametrize(("checking", "accepts_new_keys"), [("ask", True), ("true", False)])
def test_a_login_keeps_the_users_options_and_the_password_out_of_the_command(
    connect, tmp_path, checking, accepts_new_keys
):
    script = ASKS + agent_with(FORMAT.version)
    connect(script, settings=f"stricthostkeychecking {checking}", connect_timeout=4).log_in(lambda: "raspberry")
    words = (tmp_path / "ssh.words").read_text().splitlines()
    options = words[: words.index("--")]
    assert options[:5] == ["-T", *DEVICE.ssh_options]
    assert {"-oBatchMode=yes", "-oConnectTimeout=4"} <= set(options)
    assert ("-oStrictHostKeyChecking=accept-new" in options) == accepts_new_keys
    assert (words[len(options) + 1], words[-1].split()[-1]) == ("roam-3", "3")
    assert "raspberry" not in "".join(words)
    assert (tmp_path / "ssh.password").read_text() == "raspberry\n"
    assert json.loads((tmp_path / "ssh.input").read_text().splitlines()[2]) == ["stored_format", [], {}]


@pytest.mark.parametrize(
    ("script", "password", "message"),
    [
        (ASKS, None, "sudo asks for a password"),
        (ASKS + ASKS, "wrong", "sudo refused the password"),
        (agent_with(FORMAT.version + 1), None, "/etc/roamcast/format"),
        ("echo 'HOST IDENTIFICATION HAS CHANGED!'; exit 255", None, "old key: ssh-keygen -R roam-3$"),
        ("echo IDENTIFICATION HAS CHANGED; echo ' ssh-keygen -f k -R r'", None, "old key: ssh-keygen -f k -R r$"),
        ("echo 'Host key verification failed.'; exit 255", None, "host key is unknown"),
        ("echo 'pi@r: Permission denied (publickey).'; exit 255", None, "none of your keys for the user pi;"),
        ("echo 'pi@r: Permission denied (publickey,password).'", None, "ssh-copy-id -p 2222 pi@roam-3$"),
        ("echo Welcome; echo 'python3: not found'; exit 127", None, r"as root \(python3: not found\)"),
    ],
    ids=range(9),
)
def test_a_failed_login_names_its_remedy_and_the_device_counts_as_reachable(connect, script, password, message):
    with pytest.raises(FleetError, match=message) as caught:
        connect(script).log_in(lambda: password)
    assert not isinstance(caught.value, Unreachable)


@pytest.mark.parametrize("has_radio", [False, True])
def test_an_unreachable_device_may_be_away_in_the_cell(connect, has_radio):
    device = replace(DEVICE, node_file={"interface": "wlan0", "radio": {}}) if has_radio else DEVICE
    with pytest.raises(Unreachable, match=r"^unreachable \(No route to host\)") as caught:
        connect("echo 'ssh: No route to host.'; exit 255", device).log_in(lambda: None)
    assert ("returns after the run" in str(caught.value)) == has_radio


def test_replies_are_found_among_other_output_until_one_is_cut_off(connect):
    script = """echo Welcome; printf 'no newline'; say '{"result": "/card/"}'; say '{"error": "full"}'; say '{"res'"""
    connection = connect(script + "; exit 255")
    assert [connection.root, connection.root] == ["/card", "/card"]
    with pytest.raises(FleetError, match="^full$"):
        connection.call(agent.stop)
    with pytest.raises(Unreachable):
        connection.call(agent.stop)
