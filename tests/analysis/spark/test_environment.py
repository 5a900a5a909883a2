"""Folder names and machines that Spark or Hadoop would stumble over."""

import subprocess
import sys
from pathlib import Path

import pytest

from roamcast.analysis import analyse
from roamcast.analysis.report.text import Summary
from roamcast.analysis.spark.host_setup import NO_LIBRARY_FOLDER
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


def count_outcomes(prefix: list[str], folder: Path, **variables: str) -> subprocess.CompletedProcess:
    """Analyse a new run and query its Parquet files, with a command that starts with `prefix`."""
    network(3, 15.0, 4, deadline=5.0).write(folder / "run")
    query = "SELECT max(node) > 0 AS found FROM outcomes"
    command = [*prefix, sys.executable, "-P", "-m", "roamcast.cli", "sql", "run", query]
    return subprocess.run(command, cwd=folder, env=ENVIRONMENT | variables, capture_output=True, text=True)


@pytest.mark.needs("unshare")
def test_a_user_without_a_name_can_analyse(tmp_path):
    """As under `docker run --user`, which also leaves the user without a home."""
    nameless = ["env", "-u", "USER", "-u", "LOGNAME", "unshare", "--user", "--map-user=54321"]
    if subprocess.run([*nameless, "true"], capture_output=True).returncode:
        pytest.skip("needs user namespaces")
    done = count_outcomes(nameless, tmp_path, HOME="/nonexistent")
    assert done.stdout.lower().split()[-1:] == ["true"], done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["run"]


NOEXEC = 'mount -t tmpfs -o noexec tmpfs "$TMPDIR" && exec "$@"'
ALL_NOEXEC = """
set -e
mount --bind "$PWD" "$PWD"
mount -o remount,bind,noexec "$PWD"
cd "$PWD"
mount -t tmpfs -o noexec tmpfs /var/tmp
exec "$@"
"""


def test_the_temporary_folder_may_be_noexec(tmp_path):
    (tmp_path / "scratch space").mkdir()
    done = count_outcomes(own_mounts(NOEXEC), tmp_path, TMPDIR=str(tmp_path / "scratch space"))
    assert done.stdout.lower().split()[-1:] == ["true"], done.stderr


def test_doctor_and_sql_report_that_no_folder_can_hold_a_library(tmp_path):
    prefix = own_mounts(ALL_NOEXEC)
    variables = {"TMPDIR": str(tmp_path), "HOME": str(tmp_path)}
    assert NO_LIBRARY_FOLDER in count_outcomes(prefix, tmp_path, **variables).stderr
    doctor = [*prefix, sys.executable, "-P", "-m", "roamcast.cli", "doctor", "sim"]
    done = subprocess.run(doctor, cwd=tmp_path, env=ENVIRONMENT | variables, capture_output=True, text=True)
    assert f"analysis: not ready\n  - {NO_LIBRARY_FOLDER}" in done.stdout
