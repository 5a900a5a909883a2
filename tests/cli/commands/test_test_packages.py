"""`roamcast test` asks before it installs system packages."""

import io
import os

import pytest

from roamcast.cli.bootstrap import debian
from roamcast.cli.commands import test as command

QUESTION = "Install them with apt-get? [y/N]"


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture
def installed(monkeypatch, tmp_path):
    """Act as root on a Debian without programs, and return the list of the packages that get installed."""
    packages = []
    monkeypatch.delenv("CI", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(debian, "has_apt", lambda: True)
    monkeypatch.setattr(debian, "install", packages.extend)
    return packages


@pytest.mark.parametrize("tier", ["ci", "all"])
@pytest.mark.parametrize(
    ("answer", "agrees"), [("y\n", True), ("Yes\n", True), ("\n", False), ("no\n", False), ("", False)]
)
def test_packages_are_installed_only_if_the_user_agrees(installed, monkeypatch, capsys, tier, answer, agrees):
    monkeypatch.setattr("sys.stdin", Terminal(answer))
    command._prepare(command.TIERS[tier])
    before, _, after = capsys.readouterr().err.partition(QUESTION)
    assert "openssh-server" in before
    assert ("openssh-server" in installed) == agrees
    assert agrees or "as root: apt-get install" in after


@pytest.mark.parametrize("is_ci", [False, True])
def test_without_a_terminal_packages_are_installed_only_in_ci(installed, monkeypatch, capsys, is_ci):
    monkeypatch.setattr("sys.stdin", io.StringIO("y\n"))
    if is_ci:
        monkeypatch.setenv("CI", "true")
    command._prepare(command.TIERS["ci"])
    assert QUESTION not in capsys.readouterr().err
    assert bool(installed) == is_ci
