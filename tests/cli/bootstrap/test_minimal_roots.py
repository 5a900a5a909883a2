"""The README's two commands on a minimal Debian that has been given only the project's Python."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.checkout import ROOT
from tests.support.machines.debian_root import CHECKOUT, CODENAMES, PATHS, create, run_in

pytestmark = [
    pytest.mark.expensive,
    pytest.mark.needs("mmdebstrap", "unshare", "pivot_root"),
    pytest.mark.skipif(os.geteuid() != 0, reason="building a Debian root needs root"),
]


def readme_command(verb: str) -> str:
    """Return the README's first command line with this verb."""
    return re.search(rf"(?m)^    (\./roamcast {verb}\b.*?) +#", (ROOT / "README.md").read_text())[1]


@pytest.fixture
def root(release: int, tmp_path: Path) -> Iterator[Path]:
    """A fresh root of a Debian release, with a checkout and the account `user`, and without package lists."""
    root = tmp_path / "root"
    try:
        create(root, release, [])
        yield root
    finally:
        subprocess.run(["rm", "-rf", "--one-file-system", root], check=True)


@pytest.mark.parametrize("account", PATHS)
@pytest.mark.parametrize("release", CODENAMES)
def test_the_first_command_sets_up_java_and_writes_a_report(root, account):
    output = run_in(root, account, readme_command("run"))
    assert "delivery ratio" in output
    assert list((root / CHECKOUT).glob("runs/*/report.html"))
    run_in(root, account, ".venv/java/bin/java -version")
    assert (root / "usr/lib/jvm").exists() == (account == "root")


@pytest.mark.parametrize("release", [13])
def test_the_default_tier_passes_for_an_ordinary_user(root):
    assert " passed" in run_in(root, "user", readme_command("test"))
