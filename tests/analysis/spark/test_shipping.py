"""Plug-ins and input files reach real Spark workers that cannot see the user's folder."""

import os
import shutil
import signal
import socket
import sys
import time
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest

from roamcast.analysis import load
from roamcast.analysis.io import study_table
from roamcast.analysis.spark import shipping
from tests.analysis.support import servers
from tests.support.command import ENVIRONMENT, ROOT, roamcast, start

pytestmark = pytest.mark.expensive

FILES = {
    "plugins/gossip.py": """
from roamcast.node.strategies.strategy import MeshStrategy
from rules.chance import probability

class Gossip(MeshStrategy):
    def on_event(self, event, sender, header):
        if sender is None or self.random.random() < probability():
            self.broadcast_event(event)

PARTS = {"strategy": {"coin": {"part": Gossip, "doc": "gossip"}}}
""",
    # The doomed worker never finishes its run, and the other one waits until that run has begun.
    "plugins/rules/chance.py": """
import os, pathlib, threading

def probability():
    if name := os.environ.get("WORKER"):
        begun = pathlib.Path(os.environ["BEGUN"])
        if name == "doomed":
            begun.write_text(str(os.getpid()))
        while name == "doomed" or not begun.exists():
            threading.Event().wait(0.1)
    return 0.7
""",
    "plugins/models.py": """
from roamcast import mobility

def replay(hosts, duration, seed, files):
    return [mobility.read(name) for name in files][0]

MODELS = {"replay": replay}
""",
    "plugins/metrics.py": """
from roamcast.analysis.definitions.registry import Metric, Sent, of

METRICS = [Metric("doubled", "Mine", "doubled", "count", "", of(Sent, lambda facts: 2 * facts.bytes), "bytes times 2")]
""",
    "traces/walk.movements": "0 0 0 20 30 0\n0 100 0 20 90 40\n0 200 0 20 180 30\n0 100 90 20 260 0\n",
    "traces/walk.params": "model=RandomWaypoint\nx=300.0\ny=300.0\nduration=20.0\nnn=4\n",
    "log.csv": "time,host,kind\n" + "".join(f"{5 + index / 2},{index % 4},k00\n" for index in range(20)),
    "links.csv": "time,src,dst,pdr\n0,0,1,0.9\n0,1,0,0.6\n",
    "sessions.csv": "host,down,up\n2,8,11\n",
    "town.poly.xml": '<additional><poly id="a" type="building" shape="40,-5 60,-5 60,5 40,5 40,-5"/></additional>',
    "cbr.tcl": """
set c [$ns_ create-connection CBR $node_(1) CBR $node_(0) 0]
$c set interval_ 2
$c set packetSize_ 64
$ns_ at 5 "$c start"
""",
    "base.toml": """
run = { duration = 20, warm_up = 3, deadline = 3 }
hosts.count = 4
mobility.trace = "traces/walk.movements"
radio.range = 130
node.strategy = "coin"
workload = { log = "log.csv", subscribe = [{ hosts = [0, 3], filter = 'kind = "k00"' }] }
""",
    "study.toml": """
base = "base.toml"
seeds = "1"

[[settings]]
label = "trace"

[[settings]]
label = "links"
radio.links = "links.csv"
churn.trace = "sessions.csv"

[[settings]]
label = "map"
radio = { model = "log_distance", obstacles.file = "town.poly.xml" }
workload.flows = "cbr.tcl"

[[settings]]
label = "model"
mobility.model = "plugin"
mobility.name = "replay"
mobility.parameters.files = ["traces/walk.movements", "HOME/traces/walk.movements"]
""",
}
PLUGINS = {
    "ROAMCAST_ROUTING_PLUGINS": "plugins/gossip.py",
    "ROAMCAST_MOBILITY_PLUGINS": "plugins/models.py",
    "ROAMCAST_METRIC_PLUGINS": "plugins/metrics.py",
}


def with_plugins(launch, *arguments, cwd):
    """Start a command with the variables of the plug-ins, which no server inherits."""
    with pytest.MonkeyPatch.context() as patch:
        for name, value in PLUGINS.items():
            patch.setitem(ENVIRONMENT, name, value)
        return launch(*arguments, cwd=cwd)


def assert_same_study(folder: Path, expected: Path):
    assert (folder / "runs.csv").read_text() == (expected / "runs.csv").read_text()
    found, local = load(folder), load(expected)
    assert [run.keys for run in found.runs] == [run.keys for run in local.runs]
    for table in ("outcomes", "warnings"):
        assert found.to_pandas(table).equals(local.to_pandas(table))


def wait_until(condition, process):
    deadline = time.monotonic() + servers.START_TIMEOUT
    while not condition():
        assert process.poll() is None, process.communicate()
        assert time.monotonic() < deadline
        time.sleep(0.1)


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    """The user's folder, with the study's local results in `local`."""
    folder = tmp_path_factory.mktemp("home")
    for name, text in FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text.replace("HOME", str(folder)))
    done = with_plugins(roamcast, "sweep", "study.toml", "--out", "local", "-j", 1, cwd=folder)
    assert done.returncode == 0, done.stderr
    assert all(row.numbers["delivered"] > 0 for row in study_table.read(folder / "local").rows)
    assert "doubled" in (folder / "local/columns.csv").read_text()
    return folder


def test_a_sweep_that_loses_one_of_two_workers_gives_the_local_results(home, tmp_path):
    begun = tmp_path / "begun"

    def worker(name):
        (tmp_path / name).mkdir()
        return servers.worker(url, tmp_path / name, [*servers.hiding(home), "env", f"WORKER={name}", f"BEGUN={begun}"])

    with servers.master(tmp_path) as url, worker("doomed") as doomed, worker("survivor"):
        sweep = with_plugins(start, "sweep", "study.toml", "--out", "cluster", "--master", url, cwd=home)
        try:
            wait_until(lambda: any(home.glob("cluster/tables/_commits/*.json")), sweep)
            assert any(map(shows_jobs, range(4040, 4057)))
            os.killpg(doomed.pid, signal.SIGKILL)
            output, errors = sweep.communicate(timeout=600)
        finally:
            sweep.kill()
    assert sweep.returncode == 0, errors
    assert "4 runs done" in output
    assert_same_study(home / "cluster", home / "local")
    assert not is_running(int(begun.read_text())), "the plug-in's process has outlived its worker"


def shows_jobs(port: int) -> bool:
    """Return whether Spark's UI for Roamcast listens on this port."""
    try:
        with build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{port}/jobs/", timeout=60) as page:
            return b"roamcast - Spark Jobs" in page.read()
    except OSError:
        return False


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        return False


def test_a_sweep_and_an_analysis_over_spark_connect_get_the_plugins(home, tmp_path):
    with servers.connect_server(tmp_path, servers.hiding(home)) as url:
        done = with_plugins(roamcast, "sweep", "study.toml", "--out", "connect", "--remote", url, cwd=home)
        assert done.returncode == 0, done.stderr
        done = with_plugins(roamcast, "run", "base.toml", "--out", tmp_path / "run", "--remote", url, cwd=home)
        assert done.returncode == 0, done.stderr
    assert_same_study(home / "connect", home / "local")
    [run] = load(tmp_path / "run/tables").runs
    assert run.metrics["doubled"] == 2 * run.metrics["bytes"] > 0


def test_a_data_file_beside_a_plugin_is_named_with_advice(home, tmp_path):
    folder = shutil.copytree(home, tmp_path / "home", ignore=shutil.ignore_patterns("local", "cluster", "connect"))
    (folder / "plugins/chance.txt").write_text("0.7")
    with (folder / "plugins/gossip.py").open("a") as file:
        file.write('open(__file__.replace("gossip.py", "chance.txt")).close()\n')
    with servers.connect_server(tmp_path, servers.hiding(folder)) as url:
        done = with_plugins(roamcast, "sweep", "study.toml", "--out", "refused", "--remote", url, cwd=folder)
    assert done.returncode == 2, done.stderr
    assert f"lacks {folder}/plugins/chance.txt, because only a plug-in's modules are sent" in done.stderr


def test_a_worker_with_other_sources_is_refused_by_name(home, tmp_path):
    other = tmp_path / "other"
    shutil.copytree(ROOT / "src/roamcast", other / "roamcast", ignore=shutil.ignore_patterns("__pycache__"))
    with (other / "roamcast/node/broker/broker.py").open("a") as file:
        file.write("# edited\n")
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\nPYTHONPATH={other}:$PYTHONPATH exec "{sys.executable}" "$@"\n')
    python.chmod(0o755)
    with servers.connect_server(tmp_path, ["env", f"PYSPARK_PYTHON={python}"]) as url:
        done = with_plugins(roamcast, "sweep", "study.toml", "--out", "refused", "--remote", url, cwd=home)
    assert done.returncode == 2, done.stderr
    message = done.stderr.splitlines()[-1]
    assert message.startswith(f"roamcast: the Spark worker {socket.gethostname()} has Roamcast ")
    assert f" in {other}/roamcast, but this machine has {shipping.version()};" in message
    assert not any(home.glob("refused/tables/_commits/*"))
