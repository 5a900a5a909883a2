"""Downloading and unpacking Debian packages."""

import hashlib
import os
import subprocess

import pytest

from roamcast.cli.bootstrap import SetupError, debian, java

CONTROL = """\
Package: openjdk-21-jre-headless
Version: 21
Architecture: all
Suggests: openjdk-17-jre-headless
"""


@pytest.fixture
def repository(monkeypatch, tmp_path):
    """Point apt to a local repository that, like Debian 13, offers Java 21 and only mentions Java 17."""
    for folder in ("package/DEBIAN", "etc/apt", "var/lib/apt/lists", "var/cache/apt"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "package/DEBIAN/control").write_text(CONTROL)
    (tmp_path / "package/release").write_text("21")
    subprocess.run(["dpkg-deb", "--nocheck", "--build", "package", "java.deb"], cwd=tmp_path, check=True)
    archive = (tmp_path / "java.deb").read_bytes()
    digest = hashlib.sha256(archive).hexdigest()
    (tmp_path / "Packages").write_text(f"{CONTROL}Filename: java.deb\nSize: {len(archive)}\nSHA256: {digest}\n")
    (tmp_path / "etc/apt/sources.list").write_text(f"deb [trusted=yes] copy:{tmp_path} ./\n")
    (tmp_path / "apt.conf").write_text(f'Dir "{tmp_path}";\n')
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))


@pytest.mark.needs("apt-get")
def test_the_alternative_that_apt_offers_is_fetched(repository, tmp_path):
    debian.fetch([java.PACKAGE], tmp_path / "into")
    assert (tmp_path / "into/release").read_text() == "21"


@pytest.mark.needs("apt-get")
def test_a_package_that_apt_does_not_offer_is_named(repository, tmp_path):
    with pytest.raises(SetupError, match="apt has no package thing$"):
        debian.fetch([java.PACKAGE, "thing"], tmp_path / "into")


@pytest.mark.needs("apt-get")
def test_the_hint_for_java_names_a_package_that_exists_with_and_without_package_lists(repository):
    assert java.install_hint().endswith("apt-get update && apt-get install default-jre-headless")
    subprocess.run(["apt-get", "update"], check=True)
    assert java.install_hint().endswith("apt-get install openjdk-21-jre-headless")


@pytest.mark.needs("dpkg-query")
def test_only_packages_that_dpkg_lacks_are_not_installed():
    assert debian.not_installed(["thing", "dpkg", "libc6", "dpk"]) == ["thing", "dpk"]


@pytest.mark.parametrize("was_interrupted", [False, True])
def test_an_ordinary_user_installs_through_sudo_and_an_interrupted_dpkg_is_finished(
    monkeypatch, tmp_path, was_interrupted
):
    commands = []
    if was_interrupted:
        (tmp_path / "0000").touch()
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(debian, "JOURNAL", tmp_path)
    monkeypatch.setattr(debian, "_offered_names", lambda *_: {"iw"})
    monkeypatch.setattr(debian, "_run", lambda command, _: commands.append(" ".join(command)))
    debian.install(["iw"])
    assert all(command.startswith("sudo env DEBIAN_FRONTEND=noninteractive ") for command in commands)
    assert ("dpkg --configure" in commands[1]) == was_interrupted
    assert commands[-2].endswith("install -y --no-install-recommends iw")


def fake_apt(monkeypatch, tmp_path, says: str) -> None:
    program = tmp_path / "apt/apt-get"
    program.parent.mkdir()
    program.write_text(f"#!/bin/sh\necho '{says}'\nexit 100\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")


@pytest.mark.parametrize(
    ("says", "means"),
    [
        ("W: Failed to fetch x  Temporary failure resolving x", "apt cannot reach its server"),
        ("E: You do not have enough free space in x", "the disk is full"),
        ("E: dpkg was interrupted", "E: dpkg was interrupted"),
    ],
)
def test_an_apt_failure_gives_a_one_line_error(monkeypatch, tmp_path, says, means):
    fake_apt(monkeypatch, tmp_path, says)
    with pytest.raises(SetupError, match=means):
        debian.fetch(["thing"], tmp_path / "into")


def test_unpacked_symlinks_point_inside_the_target_folder(tmp_path):
    (tmp_path / "etc/java").mkdir(parents=True)
    (tmp_path / "etc/java/security").write_text("here")
    (tmp_path / "usr/lib").mkdir(parents=True)
    (tmp_path / "usr/lib/conf").symlink_to("/etc/java")
    (tmp_path / "usr/lib/outside").symlink_to("/dev/null")
    debian._relocate_links(tmp_path)
    assert (tmp_path / "usr/lib/conf/security").read_text() == "here"
    assert os.readlink(tmp_path / "usr/lib/outside") == "/dev/null"
