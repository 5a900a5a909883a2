"""Downloading and unpacking Debian packages."""

import os

import pytest

from roamcast.cli.bootstrap import SetupError, debian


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
        ("E: Unable to locate package thing", "apt has no package thing"),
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
