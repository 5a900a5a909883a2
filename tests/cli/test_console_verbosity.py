"""-q hides progress and hints, and -v adds the duration of each stage."""

import re
import shutil

import pytest

from tests.support.command import here

SCENARIO = """
[run]
duration = 20
deadline = 2
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0]]
[workload]
publish_interval = 2.0
[node]
gossip_interval = 2.0  # a warning: it has no effect
"""
STUDY = 'base = "small.toml"\nseeds = "1-2"\n[grid]\nnode.hello_interval = [0.5]\n'
STAGE = re.compile(r"^roamcast: (.+): \d+\.\d\d s$", re.MULTILINE)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("talk")
    (folder / "small.toml").write_text(SCENARIO)
    assert here("run", "small.toml", "--out", "kept", "--no-analysis", "-q", cwd=folder).returncode == 0
    return folder


COMMANDS = {
    "run": (
        ["run", "small.toml"],
        "of 20 s, ",
        {"compute the movement", "run", "analyse small runs"},
    ),
    "analyse": (
        ["analyse", "kept"],
        "Analysing (Spark) ...",
        {"start Spark", "analyse small runs"},
    ),
    "ingest": (["capture", "ingest", "kept"], "Ingesting (Spark) ...", {"start Spark", "read the captures"}),
    "frames": (
        ["capture", "frames", "kept/captures/1.pcap"],
        "Reading frames (Spark) ...",
        {"start Spark", "read the captures"},
    ),
    "sweep": (["sweep", "study.toml"], "2 of 2 runs", {"runs up to 2 seeds", "write the table"}),
    "collect": (
        ["fleet", "collect", "--no-analysis", "kept/nodes"],
        "",
        {"scan the records", "align the clocks", "write the records in the run's time"},
    ),
}


@pytest.mark.expensive
@pytest.mark.parametrize("name", COMMANDS)
def test_quiet_hides_progress_and_verbose_shows_the_stages(name, folder):
    words, progress, stages = COMMANDS[name]
    (folder / "study.toml").write_text(STUDY)
    results = {}
    for how in ("", "-q", "-v"):
        shutil.rmtree(folder / "kept/tables", ignore_errors=True)  # an unchanged run would be skipped
        out = ["--out", f"{name}{how}"] if name in ("run", "sweep", "collect") else []
        done = here(*words, *out, *([how] if how else []), cwd=folder)
        assert done.returncode == 0, done.stderr
        results[how] = done
    assert progress in results[""].stderr
    assert not STAGE.search(results[""].stderr)
    assert progress in results["-v"].stderr, results["-v"].stderr
    assert stages <= set(STAGE.findall(results["-v"].stderr)), results["-v"].stderr
    assert not STAGE.search(results["-q"].stderr)
    warnings = [line for line in results[""].stderr.splitlines() if line.startswith("warning: ")]
    # warnings stay, and nothing else
    assert results["-q"].stderr.splitlines() == warnings
    assert warnings or name not in ("run", "sweep")
    hints = ("Draw it: ", "Add --full", "For a paper: ", "roamcast analyse ")  # what to type next
    timed = re.compile(r" in \d+\.\d s|-[qv]\b")
    assert [timed.sub("", line) for line in results["-q"].stdout.splitlines()] == [
        timed.sub("", line) for line in results[""].stdout.splitlines() if not line.startswith(hints)
    ]
