"""Installing a release and its configuration."""

import base64
import io
import zipfile
from types import SimpleNamespace

import pytest


def encoded(files):
    return {str(path): base64.b64encode(data).decode() for path, data in files.items()}


def wheel(files):
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text)
    return base64.b64encode(buffer.getvalue()).decode()


def release(version):
    return wheel({"roamcast/node/__init__.py": f'__version__ = "{version}"'})


@pytest.mark.parametrize(
    ("multiarch", "kernel", "machine"),
    [
        ("aarch64-linux-gnu", "aarch64", "aarch64"),
        ("arm-linux-gnueabihf", "aarch64", "armv7l"),
        ("arm-linux-gnueabihf", "armv6l", "armv6l"),
        ("i386-linux-gnu", "x86_64", "i686"),
        (None, "x86_64", "x86_64"),
    ],
)
def test_the_platform_is_that_of_python_not_of_the_kernel(card, multiarch, kernel, machine):
    software = card.agent.software
    software.sysconfig = SimpleNamespace(get_config_var={"MULTIARCH": multiarch}.get)
    software.os = SimpleNamespace(uname=lambda: SimpleNamespace(machine=kernel))
    software.sys = SimpleNamespace(version_info=(3, 13, 0), hexversion=0x030D00F0)
    software.importlib = SimpleNamespace(util=SimpleNamespace(find_spec=str))
    assert card.agent.platform() == [machine, "3.13"]
    software.sys = SimpleNamespace(version_info=(3, 12, 9), hexversion=0x030C09F0)
    with pytest.raises(card.agent.system.AgentError, match="found Python 3.12.*fleet collect.*Pi OS 13"):
        card.agent.platform()


def test_a_release_replaces_the_previous_one_only_once_it_works(card):
    agent = card.agent
    agent.software.HAS_SYSTEMD = False  # or the release would be linked into this Python

    def installed():
        state = agent.state()
        folders = [path.name for path in agent.layout.RELEASES.iterdir()]
        return state["release"], state["version"], state["enabled"], agent.MANAGER_FILE.exists(), folders

    agent.install("one", [release("1")])
    assert "site-packages = true" in (agent.SOFTWARE / "pyvenv.cfg").read_text()  # for Debian's cryptography
    card.enable("roamcast.service")
    agent.MANAGER_FILE.write_text("{}")
    card.outputs["/opt/roamcast/releases/bad/bin/python"] = ImportError("Traceback\nNo module named trio")
    with pytest.raises(agent.system.AgentError, match="^python failed: No module named trio$"):
        agent.install("bad", [release("2")])
    assert installed() == ("one", "1", True, True, ["one"])
    agent.install("three", [wheel({"cryptography/__init__.py": ""}), release("3")])
    assert installed() == ("three", "3", False, False, ["three"])
    assert "site-packages = false" in (agent.SOFTWARE / "pyvenv.cfg").read_text()
    assert agent.COMMAND.read_text().endswith(f'exec {agent.SOFTWARE}/bin/python -P -m roamcast.cli "$@"\n')
    assert agent.COMMAND.stat().st_mode & 0o100


def test_only_the_nodes_user_can_read_its_keys(card):
    paths = [card.agent.CONFIG / name for name in ("group.keys", "signing.key")]
    card.agent.configure(encoded(dict.fromkeys(paths, b"secret")))
    assert [path.stat().st_mode & 0o777 for path in paths] == [0o600, 0o600]


def test_only_a_change_stops_the_node_and_reloads_what_it_concerns(card):
    agent = card.agent
    files = {agent.NODE_FILE: b"a", agent.JOURNAL_CONFIG: b"b"}
    agent.configure(encoded(files))
    programs = [line.partition(" --")[0] for line in card.commands()]
    assert programs[:2] == ["groupadd", "useradd"]
    assert programs[2:] == ["systemctl daemon-reload", "systemctl restart systemd-journald", "journalctl"]
    card.outputs["getent passwd roamcast"] = "roamcast:x:999:108"
    card.enable("roamcast.service")
    agent.configure(encoded(files))
    assert card.commands() == []
    agent.configure(encoded(files | {agent.NODE_FILE: b"c"}))
    assert [line.split()[1] for line in card.commands()] == ["stop", "disable", "daemon-reload"]


def test_a_full_card_is_refused_before_anything_is_written(card):
    card.agent.system.shutil = SimpleNamespace(disk_usage=lambda path: SimpleNamespace(free=19e6))
    with pytest.raises(card.agent.system.AgentError, match="19 MB free, 20 MB needed"):
        card.agent.configure(encoded({card.agent.NODE_FILE: b"new"}))
    assert card.agent.NODE_FILE.read_text() == "id = 3\n"
