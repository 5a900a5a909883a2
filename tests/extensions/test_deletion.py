"""The core runs in a copy of the checkout from which extensions were deleted."""

import os
import shutil
import subprocess
import sys

import pytest

from roamcast import installed
from tests.support.checkout import ROOT, copy_checkout
from tests.support.netns import needs_netns

pytestmark = pytest.mark.extended
EXTENSIONS = ("deployment", "papers", "rivals")
# Prints the digests of the first minute of two shipped scenarios, and the file that it has imported.
DIGESTS = """
from roamcast import topologies
from tests.digests import runs

print(topologies.__file__)
for name in ("park-30", "roaming-clients"):
    print(sorted(runs.simulate(topologies.load(name, {"run.duration": 60})).items()))
"""
# What users ask of each extension, and the word that the error must show.
REQUESTS = {
    "deployment": {"fleet status": "fleet", "node --unit --config node.toml": "--unit", "serve fleet.toml": "fleet"},
    "papers": {
        "check chain-5 --set node.gossip_interval=2": "node.gossip_interval",
        "check chain-5 --set node.recovery=push": "node.recovery",
        "node --config gossip.toml": "node.gossip_interval",
    },
    "rivals": {
        "check chain-5 --set node.strategy=aodv": "node.strategy",
        "node --config aodv.toml": "node.strategy",
        "example aodv": "aodv",
    },
}
NODE_FILES = {"gossip.toml": "[node]\ngossip_interval = 2", "aodv.toml": '[node]\nstrategy = "aodv"'}


def python(checkout, *arguments):
    environment = os.environ | {"PYTHONPATH": f"{checkout}/src:{ROOT}"}
    command = [sys.executable, "-P", *arguments]
    return subprocess.run(command, cwd=checkout, env=environment, capture_output=True, text=True)


def roamcast(checkout, line):
    return python(checkout, "-m", "roamcast.cli", *line.split())


def digests(checkout):
    done = python(checkout, "-c", DIGESTS)
    assert done.returncode == 0, done.stderr
    imported, *lines = done.stdout.splitlines()
    assert imported.startswith(str(checkout))
    return lines


@pytest.fixture(scope="module")
def whole():
    return digests(ROOT)


@pytest.fixture(scope="module", params=[EXTENSIONS, *((name,) for name in EXTENSIONS)], ids="+".join)
def deleted(request):
    return request.param


@pytest.fixture(scope="module")
def copy(deleted, tmp_path_factory):
    checkout = copy_checkout(tmp_path_factory.mktemp("core"))
    for name in deleted:
        shutil.rmtree(checkout / "extensions" / name)
    return checkout


def test_every_extension_is_covered():
    assert installed.names() == EXTENSIONS


@pytest.mark.expensive_after(1)
def test_simulated_runs_keep_their_digests(copy, whole):
    assert all("delivered" in line for line in whole)
    assert digests(copy) == whole


def test_a_scenario_of_the_core_is_checked(copy):
    done = roamcast(copy, "check park-30")
    assert done.returncode == 0, done.stderr
    assert "park-30: OK" in done.stdout


@pytest.mark.expensive_after(1)
def test_a_run_with_planned_stops_is_measured(copy):
    done = roamcast(copy, "run park-churn --measure --set run.duration=40 --set churn.crash_share=0")
    assert done.returncode == 0, done.stderr
    assert "Safety holds" in done.stdout


@pytest.mark.expensive_after(1)
@needs_netns
@pytest.mark.real_time
def test_nodes_deliver_in_namespaces(copy):
    pair = """
        run = { duration = 6, warm_up = 3, deadline = 1, grace = 1 }
        mobility.positions = [[0, 0], [100, 0]]
        workload.flows = { pairs = [[0, 1]], every = 0.2 }
    """
    (copy / "pair.toml").write_text(pair)
    shutil.rmtree(copy / "pair", ignore_errors=True)
    done = roamcast(copy, "run pair.toml --world netns --no-analysis --out pair")
    assert '"delivered"' in (copy / "pair/nodes/1.jsonl").read_text(), done.stderr
    assert done.returncode == 0, done.stderr


def test_a_request_names_its_missing_extension(copy, deleted):
    for name, text in NODE_FILES.items():
        (copy / name).write_text(text)
    for name in deleted:
        for line, word in REQUESTS[name].items():
            done = roamcast(copy, line)
            assert done.returncode == 2, line
            assert word in done.stderr
            assert f'needs the extension "{name}", which is not installed' in done.stderr
