"""A fleet of one device after a run: the laptop's files, and those of the device below `device/`.

The node runs on the loopback interface, and the agent in a process of its own instead of behind SSH.
"""

import json
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import cbor2

from roamcast import Client
from roamcast.extensions.deployment.fleet import bundle, config, operations
from roamcast.extensions.deployment.fleet.device import agent, player
from roamcast.extensions.deployment.fleet.management import command, store
from roamcast.migrations.fleet import FORMAT
from roamcast.node.core.link.auth import signing
from tests.migrations.databases import shape
from tests.node.support.host.field_hosts import PATIENCE, environment
from tests.node.support.host.loopback_node import Node

__all__ = ["FORMAT", "layout", "write"]

RUN = "20260501-100000"
EVENTS = 3
FLEET = 'scenario = "walk.toml"\ndevices = [{ id = 0, host = "roam-0.local" }]\n'
SCENARIO = "[run]\nduration = 60\nwarm_up = 0\n[hosts]\ncount = 2\n"
COMMAND_FOLDER = "device/var/lib/roamcast"


def write(folder):
    (folder / "fleet.toml").write_text(FLEET)
    (folder / "walk.toml").write_text(SCENARIO)
    variables = environment() | {"ROAMCAST_DEVICE_ROOT": str(folder / "device")}
    program = "import sys; from tests.migrations.writers.fleet import Path, run; run(Path(sys.argv[1]))"
    subprocess.run([sys.executable, "-P", "-c", program, folder], env=variables, check=True)


def run(folder):
    fleet = config.load(folder / "fleet.toml")
    bundle.prepare_keys(fleet, create=True)
    files = bundle.files(fleet, fleet.devices[0])
    (agent.RUNS / RUN).mkdir(parents=True)
    agent.CONFIG.mkdir(parents=True)
    agent.CURRENT_RUN.symlink_to(f"runs/{RUN}")
    agent.FORMAT_FILE.write_bytes(files[agent.FORMAT_FILE])
    (agent.CURRENT_RUN / "scenario.toml").write_bytes(files[agent.SCENARIO])
    started = command.Run(RUN, time.time(), 60.0)
    play(started, lambda times, epoch: start(times).record_start(epoch))
    operations._save_run(fleet, started)
    agent.raise_sequence(1)
    key = bundle.command_key(fleet)
    commands = store.CommandStore(folder / COMMAND_FOLDER, agent.SEQUENCE, signing.public_key(key))
    commands.accept(
        command.sign(command.Command(2, started, {0: bundle.setup(fleet, fleet.devices[0])}), key), time.monotonic()
    )
    shutil.copytree(agent.RUNS / RUN, folder / "fleet.records" / RUN / "0")


def start(times):
    agent.set_start_time(times, None)
    clock = player.ScenarioClock(json.loads(agent.RUN_FILE.read_text()), agent.CURRENT_RUN / "progress.json")
    clock.save()
    return clock


def play(started, begin):
    """Run a node, which publishes one event before the scenario begins, and EVENTS after."""
    with tempfile.TemporaryDirectory() as scratch:
        node = Node(Path(scratch), "0", 0)
        node.records = agent.RUNS / RUN / "0.jsonl"
        node.start()
        try:
            node.ready()
            with Client(node.socket) as client:
                client.subscribe("n exists")
                client.publish({"n": -1})
                client.receive(PATIENCE)
                time.sleep(0.1)
                times = {"id": RUN, "begins": started.begins, "duration": 60.0, "monotonic": time.monotonic()}
                begin(times, client.status()["epoch"])
                for n in range(EVENTS):
                    time.sleep(0.1)
                    client.publish({"n": n})
                    client.receive(PATIENCE)
        finally:
            node.end()


def layout(folder):
    def keys(path):
        content = json.loads(path.read_text())
        return [sorted(start) for start in content.values()] if path.name == "starts.json" else sorted(content)

    signed, anchor, *outcome = cbor2.loads((folder / COMMAND_FOLDER / "command.cbor").read_bytes())
    files = sorted(path for path in folder.rglob("*") if path.is_file() and "current" not in path.parts)
    return {
        "files": {str(path.relative_to(folder)): keys(path) if path.suffix == ".json" else None for path in files},
        "command": [shape(signed), sorted(anchor), shape(outcome)],
    }
