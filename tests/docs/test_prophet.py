"""The strategies of docs/tutorials/prophet.md: PRoPHET's rules, and its package in a sweep and on real nodes."""

import json
import shutil
import subprocess
import sys

import pandas as pd
import pytest

from tests.node.support.plugins import PROPHET, loaded
from tests.node.support.radio_world import RadioWorld
from tests.support import command, pages
from tests.support.checkout import ROOT
from tests.support.netns import needs_netns


def network(plugin, strategy, **parameters):
    """Return four hosts that are out of range of each other. Host 2 subscribes."""
    with loaded(plugin):
        world = RadioWorld(4, strategy=strategy, parameters=parameters)
    for broker in world.brokers.values():
        broker.attach("app", lambda event: None)
    world.brokers[2].subscribe("app", "x = 1")
    return world


def meet(world, *hosts):
    world.link(*hosts)
    world.run(5)
    world.unlink(*hosts)
    world.run(10)


@pytest.mark.parametrize("p", [0, 1])
def test_the_first_example(tmp_path, p):
    (tmp_path / "gossip.py").write_text(dict(pages.files("tutorials/prophet.md"))["gossip.py"])
    world = network(tmp_path / "gossip.py", "gossip", p=p)
    world.link(0, 1, 2)
    world.brokers[0].publish("app", {"x": 1})
    world.run(1)
    assert len(world.of_kind("delivered")) == p


def test_the_equations():
    world = network(PROPHET, "prophet", gamma=1.0, i_typ=10.0, exchange_interval=3600.0)
    routing = world.brokers[0].routing
    meet(world, 1, 2)
    meet(world, 0, 1)
    assert routing.predictability == pytest.approx({1: 0.5, 2: 0.5 * 0.5 * 0.9}, abs=0.01)
    meet(world, 0, 1)
    assert routing.predictability[1] == pytest.approx(0.5 + 0.49 * 0.7, abs=0.01)
    routing.age()
    before = routing.predictability[1]
    routing.parameters.gamma = 0.9
    world.run(3)
    routing.age()
    assert routing.predictability[1] == pytest.approx(before * 0.9**3)


@pytest.mark.parametrize(("lifetime", "holders"), [(60, [1, 2]), (25, [1])])
def test_only_the_better_carrier_takes_events_and_delivers_them_before_they_expire(lifetime, holders):
    world = network(PROPHET, "prophet", lifetime=lifetime)
    meet(world, 1, 2)
    for _ in range(100):
        world.brokers[0].publish("app", {"x": 1})
    for pair in ((0, 1), (0, 3), (1, 2)):
        meet(world, *pair)
    assert [record["node"] for record in world.of_kind("event_received")] == sorted(holders * 100)
    assert len(world.of_kind("delivered")) == 100 * (2 in holders)


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """Install a copy of the package into a folder. Return the copy, and a function that runs commands there."""
    folder = shutil.copytree(PROPHET.parent, tmp_path_factory.mktemp("prophet") / "package")
    site = folder.parent / "site"
    options = ["--offline", "--no-cache", "--no-build-isolation", "--python", sys.executable, "--target", site]
    subprocess.run([sys.executable, "-m", "uv", "pip", "install", *options, folder], check=True)
    (folder / PROPHET.name).unlink()

    def roamcast(*arguments):
        env = command.ENVIRONMENT | {"PYTHONPATH": f"{ROOT}/src:{site}"}
        words = [sys.executable, "-m", "roamcast.cli", *arguments]
        return subprocess.run(words, cwd=folder, env=env, capture_output=True, text=True)

    return folder, roamcast


@pytest.mark.expensive
def test_the_installed_package_is_swept_and_plotted(installed):
    folder, roamcast = installed
    (folder / "study.toml").write_text((folder / "study.toml").read_text().replace('"1-5"', '"1"'))
    done = roamcast("sweep", "study.toml", "--out", "study")
    assert done.returncode == 0, done.stderr
    runs = pd.read_csv(folder / "study/runs.csv")
    assert runs["bytes"].nunique() == 2
    assert runs["ratio_to_bound"].max() > 0.85
    assert not runs[["twice", "unsubscribed"]].any(axis=None)
    done = command.here("plot", "study", "--x", "node.parameters.beta", "--metric", "ratio", cwd=folder)
    assert done.returncode == 0, done.stderr  # without the plug-in


@pytest.mark.expensive
@needs_netns
def test_the_installed_package_runs_on_real_nodes_and_replays(installed):
    folder, roamcast = installed
    (folder / "chain.toml").write_text(
        "run = { duration = 9, deadline = 2, journal = true, capture = true }\n"
        "mobility.positions = [[0, 0], [100, 0], [200, 0]]\n"
        'node = { strategy = "prophet", parameters.exchange_interval = 0.5 }\n'
        'workload.subscribe = [{ hosts = [2], filter = "x = 1" }]\n'
        "workload.publish = [{ hosts = [0], at = 5, event = { x = 1 } }]\n"
    )
    done = roamcast("run", "chain.toml", "--world", "netns", "--no-analysis", "--out", "run")
    assert done.returncode in (0, 3), done.stderr  # 3: a busy machine, which is irrelevant here
    records = map(json.loads, (folder / "run/nodes/2.jsonl").read_text().splitlines())
    assert {record["hops"] for record in records if record["kind"] == "delivered"} == {2}
    done = roamcast("journal", "run/journals/1.journal", "--check", "run/nodes/1.jsonl")
    assert done.returncode == 0, done.stdout + done.stderr
