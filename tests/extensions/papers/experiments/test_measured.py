"""Measured blocks of the documentation, and their provenance."""

import os
import re
import subprocess

import pytest

from roamcast import compiled
from roamcast.extensions.papers.experiments import measured


def block(command, text):
    return f"<!-- measured: {command} -->\n\n{text}\n\n<!-- end -->\n"


def test_only_the_block_of_the_command_is_replaced(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(f"before\n{block('first', 'old')}between\n{block('second', 'old')}after\n")
    measured.write(page, "first", "new")
    assert page.read_text() == f"before\n{block('first', 'new')}between\n{block('second', 'old')}after\n"


@pytest.mark.parametrize("blocks", [0, 2])
def test_a_page_needs_exactly_one_block_of_the_command(tmp_path, blocks):
    page = tmp_path / "page.md"
    page.write_text(block("first", "old") * blocks)
    with pytest.raises(ValueError, match="page.md has not one part that begins with <!-- measured: first -->"):
        measured.write(page, "first", "new")


def test_each_stamp_is_a_small_note_below_the_text():
    text = measured.with_provenance("| hosts |\n", "Measured on Monday.\n", "Measured on Friday.\n")
    assert text == "| hosts |\n\n<small>Measured on Monday.</small>\n\n<small>Measured on Friday.</small>\n"


def test_a_table_is_markdown():
    assert measured.table(["hosts", "delay"], [[30, 0.5]]) == "| hosts | delay |\n| --- | --- |\n| 30 | 0.5 |\n"


def test_a_stamp_names_the_machine_and_on_request_the_load_of_the_last_minute(monkeypatch):
    monkeypatch.setattr(measured, "commit", lambda: "1111111")
    monkeypatch.setattr(os, "getloadavg", lambda: (0.5, 2.0, 3.0))
    stamp = measured.stamp(load=False)
    assert re.fullmatch(r"Measured \d{4}-\d\d-\d\d at commit 1111111: Python [\d.]+, \w+, \w.*, \d+ cores\.\n", stamp)
    assert measured.stamp().endswith(" cores, load 0.5 when it began.\n")


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    """A repository with one commit, from which Roamcast appears to run."""
    for name in ("node.py", "README.md"):
        (tmp_path / name).write_text("committed")
    git = ["git", "-C", tmp_path, "-c", "user.name=Ann", "-c", "user.email=ann@example.org", "-c", "commit.gpgsign=no"]
    for command in (["init"], ["add", "."], ["commit", "--message=First"]):
        subprocess.run([*git, *command], check=True, capture_output=True)
    monkeypatch.setattr(compiled, "SOURCES", tmp_path)
    monkeypatch.setattr(compiled, "IN_CHECKOUT", True)
    return tmp_path


@pytest.mark.needs("git")
@pytest.mark.parametrize("edited, mark", [("node.py", " and changes"), ("README.md", ""), ("untracked.py", "")])
def test_a_commit_is_marked_only_if_its_code_has_changed(checkout, edited, mark):
    (checkout / edited).write_text("edited")
    assert re.fullmatch(rf"[0-9a-f]{{7,}}{mark}", measured.commit())


@pytest.mark.needs("git")
def test_an_installed_package_does_not_take_the_commit_of_a_repository_around_it(checkout, monkeypatch):
    monkeypatch.setattr(compiled, "IN_CHECKOUT", False)
    assert measured.commit() == "unknown"
