"""Finding a Java that suits Spark."""

import os

import pytest

from roamcast.cli.bootstrap import SetupError, java
from tests.support.java import fake_java


@pytest.fixture
def no_java(monkeypatch, tmp_path):
    monkeypatch.delenv("JAVA_HOME", raising=False)
    monkeypatch.setattr(java, "JVMS", tmp_path / "jvms")
    monkeypatch.setattr(java, "MACOS_HOMES", [f"{tmp_path}/Library/*/Home"])
    monkeypatch.setenv("PATH", str(tmp_path / "empty"))


def test_a_suitable_java_is_found(no_java, monkeypatch, tmp_path):
    fake_java(tmp_path / "jvms/a-old", "11.0.2")
    fake_java(tmp_path / "jvms/b-partial", "21.0.1", lacks_module=True)
    assert java.find() is None
    fit = fake_java(tmp_path / "jvms/c-fit", "21.0.1")
    assert java.find() == fit
    named = fake_java(tmp_path / "named", "17.0.1")
    monkeypatch.setenv("JAVA_HOME", str(named))
    assert java.find() == named
    java.ensure(tmp_path / "link")
    assert (tmp_path / "link").resolve() == named


def test_the_java_stub_of_macos_is_skipped(no_java, monkeypatch, tmp_path):
    stub = fake_java(tmp_path / "usr", "17.0.1") / "bin/java"
    monkeypatch.setattr(java, "MACOS_STUB", stub)
    monkeypatch.setenv("PATH", str(stub.parent))
    home = fake_java(tmp_path / "Library/temurin-17.jdk/Home", "17.0.1")
    assert java.find() == home


def test_the_class_archive_is_replaced_in_the_background(tmp_path):
    program = tmp_path / "bin/python"
    archive = tmp_path / java.CLASS_ARCHIVE
    program.parent.mkdir()
    program.write_text('#!/bin/sh\necho "$JAVA_HOME $4" > pipe\n')
    program.chmod(0o755)
    os.mkfifo(tmp_path / "pipe")
    archive.write_text("of another Java")
    java.archive_classes(tmp_path)
    assert (tmp_path / "pipe").read_text() == f"{tmp_path / 'java'} {archive}\n"
    assert not archive.exists()


def test_without_java_a_hint_is_given(no_java, tmp_path):
    with pytest.raises(SetupError, match="set JAVA_HOME"):
        java.ensure(tmp_path / "link")
