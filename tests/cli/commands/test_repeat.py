"""`roamcast repeat`."""

import json
import math
import shutil
import subprocess
import sys
from unittest.mock import patch

import pytest

from roamcast.analysis.io import study_table
from roamcast.experiments.studies import engine
from tests.support import command
from tests.support.inputs.study import run_in_turn, sweep_in_turn

CHAIN = """
run = { duration = 8, deadline = 1, grace = 1 }
workload.flows = { pairs = [[0, 2]], at = 4, every = 0.5 }
"""
STUDY = f"seeds = '1-2'\nmobility.trace = 'row.csv'\n{CHAIN}"
ROW = "node,time,x,y\n" + "".join(f"{host},{time},{100 * host},0\n" for host in range(3) for time in (0, 8))


@pytest.fixture(scope="module")
def swept(tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    (home / "mine.toml").write_text(STUDY)
    (home / "row.csv").write_text(ROW)
    sweep_in_turn(home / "mine.toml", home / "out")
    (home / "row.csv").unlink()
    return home / "out"


@pytest.fixture
def repeat(swept, tmp_path):
    """Return a function that repeats a copy of the study, which is `got`."""
    shutil.copytree(swept, tmp_path / "got")

    def repeat(*arguments, folder="got"):
        with patch.object(engine, "run_all", run_in_turn):
            return command.here("repeat", folder, *arguments, cwd=tmp_path)

    return repeat


def edit_contents(folder, **values):
    path = folder / "got/study-inputs/contents.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | values))


@pytest.mark.extended
def test_a_moved_study_gives_the_same_numbers_and_a_changed_number_is_found(repeat, tmp_path):
    first = repeat("--seeds", "2")
    assert first.returncode == 0, first.stderr
    assert " numbers of 1 run are the same." in first.stdout
    table = study_table.read(tmp_path / "got")
    one, two = table.rows
    edited = one.numbers | {"ratio": 0.5, "latency_mean": math.nan, "goodput": one.numbers["goodput"] * (1 + 1e-9)}
    study_table.write(tmp_path / "got", table._replace(rows=[one._replace(numbers=edited), two]))
    second = repeat()
    assert second.returncode == 1
    lines = [line.split() for line in second.stdout.splitlines()]
    assert lines[0] == "1 run done; 1 reused from studies/got-repeated".split()
    assert (lines[1][:3], lines[1][-4:]) == (["2", "of", "the"], ["of", "2", "runs", "differ:"])
    assert lines[4][-5:] == ["seed", "1", "ratio", "0.5", "1"]
    assert lines[5][-3:-1] == ["latency_mean", "none"]


@pytest.mark.extended
def test_an_edited_trace_is_named_and_gives_other_numbers(repeat, tmp_path):
    (tmp_path / "got/study-inputs/study/row.csv").write_text(ROW.replace("200", "900"))
    done = repeat("--seeds", "1")
    assert done.returncode == 1
    assert "row.csv: has changed or gone since the sweep" in done.stderr
    assert "The study was made by Roamcast" in done.stdout


@pytest.mark.extended
def test_a_stored_run_that_fails_is_no_success(repeat):
    with patch("roamcast.experiments.studies.backends.execute_analysis", return_value={"failed": "broken"}):
        done = repeat()
    assert done.returncode == 1
    assert "seed 2: broken" in done.stderr
    assert "2 stored runs could not be repeated.\nNothing was compared." in done.stdout


@pytest.mark.extended
@pytest.mark.parametrize(
    ("arguments", "contents", "message"),
    [
        (["--seeds", "3"], {}, "has no finished run with the seed 3"),
        (["--seeds", "x"], {}, "--seeds: found"),
        (["--out", "got/../got"], {}, "is the study itself"),
        ([], {"layers": 1}, "contents.json: cannot be read"),
        ([], {"layers": ["../x"], "files": {"../x": ""}}, "../x is outside its folder"),
        ([], {"plugins": [{"variable": "ROAMCAST_ROUTING_PLUGINS", "file": "study/row.csv"}]}, "is no plug-in"),
    ],
)
def test_a_refusal_names_the_cause_and_writes_nothing(repeat, tmp_path, arguments, contents, message):
    edit_contents(tmp_path, **contents)
    done = repeat(*arguments)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["got"]


@pytest.mark.extended
def test_a_study_of_an_earlier_release_and_another_folder_are_refused(repeat, tmp_path):
    shutil.rmtree(tmp_path / "got/study-inputs")
    assert "Roamcast 0.5.0 and earlier did not keep them" in repeat().stderr
    assert "not the folder of a study" in repeat(folder=".").stderr


@pytest.mark.extended
def test_host_commands_need_consent(repeat, tmp_path):
    file = tmp_path / "got/study-inputs/study/mine.toml"
    file.write_text("hosts.command = ['true']\n" + file.read_text().replace("run = {", "run = { world = 'netns',"))
    done = repeat("--allow-plugins")
    assert done.returncode == 2
    assert "add --allow-commands if you trust them" in done.stderr


PLUGINS = {
    "code/relay.py": """
import pathlib
from roamcast.node.strategies.strategy import MeshStrategy
from rule import repeats

pathlib.Path("loaded").touch()

class Relay(MeshStrategy):
    counters = ["relayed"]

    def on_event(self, event, sender, header):
        self.count("relayed", repeats())
        self.broadcast_event(event)

PARTS = {"strategy": {"relay": {"part": Relay, "doc": ""}}}
""",
    "code/rule.py": "def repeats():\n    return 3\n",
    "code/unused.py": "PARTS = {}\n",
    "longest.py": """
from roamcast.analysis.definitions.registry import LOWER, Metric, of_records

METRICS = [Metric("starts", "Hosts", "starts", "count", LOWER, of_records("published", len), "publications")]
""",
    "site/rows/__init__.py": "",
    "site/rows/model.py": """
from roamcast.mobility import Movement, Trajectory
from .reader import spacing

def row(hosts, duration, seed, file):
    paths = [Trajectory.fixed((host * spacing(file), 0)) for host in range(hosts)]
    return Movement([str(host) for host in range(hosts)], paths, duration)
""",
    "site/rows/reader.py": "import pathlib\n\ndef spacing(file):\n    return float(pathlib.Path(file).read_text())\n",
    "site/rows-1.0.dist-info/METADATA": "Metadata-Version: 2.1\nName: rows\nVersion: 1.0\n",
    "site/rows-1.0.dist-info/entry_points.txt": "[roamcast.mobility]\nrow = rows.model:row\n",
    "data/spacing.txt": "100",
    "paper/mine.toml": f"""
seeds = "1"
hosts.count = 3
mobility = {{ model = "plugin", name = "row", parameters.file = "data/spacing.txt" }}
node.strategy = "relay"
{CHAIN}""",
}


@pytest.mark.expensive
def test_plug_ins_of_files_and_of_a_package_run_elsewhere_but_only_with_consent(tmp_path):
    home, there = tmp_path / "home", tmp_path / "there"
    for name, text in PLUGINS.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text)

    def roamcast(*arguments, cwd, **variables):
        line = [sys.executable, "-P", "-m", "roamcast.cli", *arguments]
        return subprocess.run(line, cwd=cwd, env=command.ENVIRONMENT | variables, capture_output=True, text=True)

    authors = {
        "PYTHONPATH": f"{command.ENVIRONMENT['PYTHONPATH']}:{home / 'site'}",
        "ROAMCAST_ROUTING_PLUGINS": "code/relay.py:code/unused.py",
        "ROAMCAST_METRIC_PLUGINS": "longest.py",
    }
    done = roamcast("sweep", "paper/mine.toml", "-j", "1", cwd=home, **authors)
    assert done.returncode == 0, done.stderr
    there.mkdir()
    (home / "studies/mine").rename(there / "got")
    shutil.rmtree(home)

    refused = roamcast("repeat", "got", cwd=there)
    assert refused.returncode == 2
    assert [path.name for path in there.iterdir()] == ["got"]
    listed = {line.split(": ")[1].rpartition("/")[2] for line in refused.stderr.splitlines()[:-1]}
    assert listed == {"relay.py", "rule.py", "longest.py", "row.py", "model.py", "reader.py"}

    done = roamcast("repeat", "got", "--allow-plugins", "-j", "1", cwd=there, ROAMCAST_ROUTING_PLUGINS="gone.py")
    assert done.returncode == 0, done.stdout + done.stderr
    assert " numbers of 1 run are the same." in done.stdout
    for folder in ("got", "studies/got-repeated"):
        header, row = (line.split(",") for line in (there / folder / "runs.csv").read_text().splitlines()[:2])
        assert float(row[header.index("counter_relayed")]) == 9 * float(row[header.index("starts")]) > 0
