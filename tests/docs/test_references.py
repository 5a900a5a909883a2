"""The papers, pages, files and commits cited in the code and the docs exist. MkDocs checks anchors and navigation."""

import re
import subprocess

import pytest

from tests.support.checkout import ROOT, relative, tracked_files

DOCS = sorted((ROOT / "docs").rglob("*.md"))
PAGES = [*DOCS, ROOT / "topologies" / "README.md", *sorted(ROOT.glob("*.md"))]
# The papers' first authors; a short name may be broken where a line ends.
SHORT_NAME = re.compile(r"\b(?:cugola|costa|jaeger|virgillito)-(?:[a-z]+-\n? *)*[a-z]+")


def texts() -> list[tuple[str, str]]:
    return [
        (relative(path), path.read_text(encoding="utf-8"))
        for path in tracked_files()
        if path.suffix in (".py", ".md", ".toml", ".lua", ".html", ".js")
    ]


@pytest.mark.extended
def test_every_cited_paper_is_listed():
    listed = set(
        re.findall(r"^\| `([a-z-]+)` \|", (ROOT / "docs/reference/papers.md").read_text(encoding="utf-8"), re.MULTILINE)
    )
    named = {(re.sub(r"\n *", "", found), name) for name, text in texts() for found in SHORT_NAME.findall(text)}
    assert len(named) > 20
    assert [(paper, name) for paper, name in sorted(named) if paper not in listed] == []


@pytest.mark.extended
def test_every_referenced_page_exists():
    named = re.compile(r"\bdocs/[\w-]+(?:/[\w-]+)*(?:\.\w+)?\b")
    wrong = [f"{name}: {page}" for name, text in texts() for page in named.findall(text) if not (ROOT / page).exists()]
    assert wrong == []


def test_files_referenced_in_the_code_exist():
    """Checks docstrings and comments. Tests also mention files that they create themselves."""
    named = re.compile(
        r"(?<![\w/.-])((?:node|mobility|topologies|emulation|extensions|analysis|cli|tests|docs|benchmarks)/[\w/]*\w\.(?:py|pyi|toml|md|html))\b"
    )
    wrong = [
        f"{name}: {file}"
        for name, text in texts()
        if name.endswith(".py") and not name.startswith("tests/")
        for file in named.findall(text)
        if not (ROOT / file).exists() and "NAME" not in file
    ]
    assert wrong == []


@pytest.mark.needs("git")
def test_commits_cited_in_the_docs_are_in_the_history():
    git = ["git", "-c", f"safe.directory={ROOT}"]
    if (
        not (ROOT / ".git").exists()
        or subprocess.run(
            [*git, "rev-parse", "--is-shallow-repository"], cwd=ROOT, capture_output=True, text=True, check=False
        ).stdout.strip()
        != "false"
    ):
        pytest.skip("not a clone with its history")
    named = {
        (commit, relative(page))
        for page in PAGES
        for commit in re.findall(r"\bcommit ([0-9a-f]{7,40})\b", page.read_text(encoding="utf-8"))
    }
    wrong = [
        one
        for one in sorted(named)
        if subprocess.run(
            [*git, "merge-base", "--is-ancestor", one[0], "HEAD"], cwd=ROOT, capture_output=True, check=False
        ).returncode
    ]
    assert named
    assert wrong == []


@pytest.mark.parametrize("page", PAGES, ids=relative)
def test_links_and_files_of_a_page_exist(page):
    # files that the instructions create
    text = re.sub(r"^```\w+ \S+$", "```", page.read_text(encoding="utf-8"), flags=re.MULTILINE)
    links = [link for link in re.findall(r"\]\(([^)#]+)[^)]*\)", text) if "://" not in link]
    packages = r"(?:node|mobility|topologies|emulation|extensions|analysis|cli|tests|docs|benchmarks)"
    files = re.findall(rf"[`\s(]({packages}/[\w/.-]*\w\.\w+)\b", text)
    assert [link for link in links if not (page.parent / link).exists()] == []
    assert [file for file in files if not (ROOT / file).exists() and "/NAME" not in file] == []


def test_a_measured_block_names_the_command_that_writes_it():
    parts = [
        (relative(page), part)
        for page in PAGES
        for part in re.findall(
            r"<!-- measured: (.*?) -->\n(.*?)<!-- end -->", page.read_text(encoding="utf-8"), re.DOTALL
        )
    ]
    assert len(parts) >= 4
    for page, (command, text) in parts:
        assert (ROOT / command.split()[0]).is_file(), page
        if page != "README.md":  # Its sentence links to the table that names the commit.
            note = text.splitlines()[-2]
            assert re.fullmatch(r"<small>Measured \d{4}-\d\d-\d\d at commit \w+: Python .*</small>", note), page
