"""Folder names and machines that Spark or Hadoop would stumble over."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from roamcast.analysis import analyse
from roamcast.analysis.report.text import Summary
from tests.analysis.support.rundirs import network
from tests.support.command import ENVIRONMENT, ROOT
from tests.support.machines.mounts import own_mounts

pytestmark = pytest.mark.expensive

PARK = (ROOT / "topologies" / "park-12.toml").read_text()


def known(summary: Summary) -> dict[str, float]:
    return {key: value for key, value in summary.numbers[0].items() if value == value}


def test_a_run_directory_may_have_any_name(spark, tmp_path, monkeypatch):
    """Uses relative paths. Spark and Hadoop treat some names as globs, URI schemes, hidden files or partitions."""
    log = network(3, 15.0, 4, deadline=5.0)
    monkeypatch.chdir(tmp_path)
    log.write(Path("plain"))
    wanted = known(analyse("plain").summary())
    assert wanted["messages"] == 3 * 10.5 * 8  # the window ends halfway through the eleventh traffic record
    for name in ["[*]{,}? %41#\\:\n\t'\"~$;&x=1né漢", "2024-05-01T10:30:00", "_under", ".dot", "-dash"]:
        path = log.write(Path(name))
        assert known(analyse(path).summary()) == wanted, name
        assert (path / "report.html").is_file(), name
    [found] = analyse("plain").compare(other=analyse(path), metrics="all").comparisons
    assert {row.difference.mean for row in found.rows if row.difference.mean == row.difference.mean} == {0.0}


NO_RESOLVER = """
for file in /etc/hosts /etc/resolv.conf /etc/nsswitch.conf; do
    [ -e $file ] && mount --bind "$1" $file
done
shift
exec "$@"
"""


def test_missing_localhost_is_reported_before_the_run(tmp_path):
    """Neither the hosts file nor the resolver knows any name."""
    (tmp_path / "nothing").touch()
    (tmp_path / "walk.toml").write_text(PARK.replace("duration = 120", "duration = 40"))
    without = own_mounts(NO_RESOLVER, tmp_path / "nothing", sys.executable, "-P", "-m", "roamcast.cli")
    recorded = subprocess.run(
        [*without, "run", "walk.toml", "--no-analysis", "--out", "recorded"],
        cwd=tmp_path,
        env=ENVIRONMENT,
        capture_output=True,
        text=True,
    )
    assert recorded.returncode == 0, recorded.stderr
    for words in (["run", "walk.toml", "--out", "run"], ["analyse", "recorded"]):
        done = subprocess.run([*without, *words], cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True)
        assert done.returncode == 2
        assert not (tmp_path / "run").exists()
        said = done.stderr.splitlines()[-1]
        assert said.startswith("roamcast: this machine cannot resolve localhost (")
        assert "echo '127.0.0.1 localhost' >> /etc/hosts" in said
        assert "Ran" not in done.stdout
        assert "Traceback" not in done.stderr
