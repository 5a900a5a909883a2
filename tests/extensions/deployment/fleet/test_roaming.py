"""Two roaming clients pass four brokers in a row, all in containers. tshark at each client times the handoffs."""

import json
import os
import subprocess
import time
from contextlib import ExitStack, contextmanager

import numpy as np
import pandas as pd
import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation.capture import dissect
from roamcast.node import wire
from tests.support import runs
from tests.support.checkout import ROOT
from tests.support.machines import testbed
from tests.support.real_time import safety

pytestmark = [
    pytest.mark.expensive,
    pytest.mark.real_time,
    pytest.mark.needs(*testbed.PROGRAMS, "tshark", "dumpcap"),
]
CLIENTS = (4, 5)
SPACING = 80  # m between brokers; a client hears each for 120 m of its path
SCENARIO = """
[run]
duration = 50
warm_up = 2
deadline = 10

[workload]
roam = [4, 5]
publish = [{ hosts = [0, 3, 4, 5], every = 0.25, until = 32, event = { kind = "tick" } }]
subscribe = [{ hosts = [1, 4, 5], filter = 'kind = "tick"' }]
"""
OWN_PARTS = '[node]\nparent_selection = "lifetime"\nbroker_selection = "margin"\nhandoff_protocol = "ahead"\n'
PLUGINS = os.pathsep.join(str(ROOT / "docs/examples/own-parts" / name) for name in ("lifetime.py", "margin.py"))


def position(device: int, t: float) -> tuple[float, float]:
    """Client 4 begins and ends out of range."""
    if device == 4:
        return float(np.interp(t, [4, 21, 33, 44, 48], [-100, 240, 0, 0, -100])), 80.0
    if device == 5:
        return float(np.interp(t, [4, 16, 28], [240, 0, 240])), -80.0
    return SPACING * device, 0.0


@pytest.fixture(scope="module")
def bed(tmp_path_factory, container_platform):
    with testbed.Bed(tmp_path_factory.mktemp("bed"), 6) as bed:
        brokers = [f'{{ id = {n}, host = "roam-{n}.local", position = [{SPACING * n}, 0] }}' for n in range(4)]
        clients = [f'{{ id = {n}, host = "roam-{n}.local" }}' for n in CLIENTS]
        devices = ", ".join(brokers + clients)
        (bed.folder / "fleet.toml").write_text(f'scenario = "walk.toml"\nencryption = false\ndevices = [{devices}]')
        (bed.folder / "walk.toml").write_text(SCENARIO)
        bed.environment = bed.environment | {"ROAMCAST_ROUTING_PLUGINS": PLUGINS}
        fleet(bed, "deploy")
        yield bed


def fleet(bed, verb, *options) -> str:
    result = bed.roamcast("fleet", verb, "fleet.toml", *options)
    print(result.stdout, result.stderr)
    assert result.returncode == 0
    return result.stdout


@contextmanager
def capture(device, path):
    command = ["nsenter", f"--net=/run/netns/{device.namespace}", "dumpcap", "-q", "-i", "wlan0", "-w", "-"]
    with path.open("wb") as file, subprocess.Popen(command, stdout=file) as process:
        try:
            testbed.wait_for(lambda: path.stat().st_size)
            yield
        finally:
            process.terminate()


def walk(bed, folder):
    """Return the collected run, and the parents that `fleet status` showed for the clients at its end."""

    def parents():
        rows = fleet(bed, "status").splitlines()
        column = slice(rows[0].index("parent"), rows[0].index("published"))
        return [rows[1 + client][column].strip() for client in CLIENTS]

    def scenario_time():
        return time.time() - begins

    bed.position = lambda device, t: position(device, 0)
    with ExitStack() as captures:
        for client in CLIENTS:
            captures.enter_context(capture(bed.devices[client], folder / f"{client}.pcapng"))
        fleet(bed, "start")
        begins = json.loads(bed.devices[0].shell("cat /etc/roamcast/run.json"))["begins"]
        bed.position = lambda device, t: position(device, scenario_time())
        testbed.wait_for(lambda: scenario_time() > 51, timeout=90)
        shown = parents()
        fleet(bed, "stop")
    fleet(bed, "collect", "--no-analysis", "--out", folder / "run")
    return folder / "run", shown


def captured_handoffs(folder, client) -> list[tuple[int, int, float, float]]:
    """Return the old and the new broker, and the Unix times of the old one's last frame and the new one's READY."""
    (folder / "roamcast.lua").write_text(dissect.wireshark_lua())
    wanted = f"udp.port == {wire.PORT} && !icmp && (ip.dst == 10.77.0.{10 + client} || eth.dst.ig == 1)"
    options = "-X", f"lua_script:{folder}/roamcast.lua", "-Y", wanted, "-T", "fields"
    fields = [word for name in ("frame.time_epoch", "ip.src", "roamcast.type") for word in ("-e", name)]
    handoffs = []
    last_heard = {}
    broker = None
    for line in testbed.run("tshark", "-r", folder / f"{client}.pcapng", *options, *fields).splitlines():
        at, address, types = line.split("\t")
        sender = int(address.rpartition(".")[2]) - 10
        if "READY" in types.split(",") and sender != broker:
            if broker is not None:
                handoffs.append((broker, sender, last_heard[broker], float(at)))
            broker = sender
        last_heard[sender] = float(at)
    return handoffs


def assert_nothing_is_lost(run):
    published = {record["event"] for record in runs.of_kind(run, "published")}
    assert len(published) > 400
    for node in (1, *CLIENTS):
        delivered = [record["event"] for record in runs.of_kind(run, "delivered") if record["node"] == node]
        with safety():
            assert len(delivered) == len(set(delivered))
        assert published - set(delivered) == set()


def assert_interruptions_are_the_late_deliveries(run, interruptions):
    """An event is held up from 0.1 s on. The margins allow for the clocks' errors, and for the usual latency."""
    late = pd.DataFrame(runs.of_kind(run, "delivered")).query("t - published > 0.09")
    late["source"] = late["event"].str.partition(".")[0].astype(int)
    pairs = late.merge(interruptions.reset_index(), on=["source", "node"])
    within = pairs[(pairs["began"] <= pairs["t"]) & (pairs["published"] <= pairs["ended"])]
    assert set(within["index"]) == set(interruptions.index) != set()
    assert within.groupby("index")["t"].max().tolist() == pytest.approx(interruptions["ended"].tolist(), abs=0.02)
    clearly_late = late.query("t - published > 0.15 and published > 2")
    assert set(zip(clearly_late["event"], clearly_late["node"])) <= set(zip(within["event"], within["node"]))


def test_handoffs_last_as_long_as_tshark_shows_and_lose_nothing(bed, tmp_path):
    run, parents = walk(bed, tmp_path)
    assert_nothing_is_lost(run)
    assert parents == ["no broker", "broker 3"]
    result = analyse_run(run)
    epoch = runs.manifest(run)["epoch"]
    rows = result.disruptions.query("kind == 'client' and new_peer.notna() and peer.notna() and peer != new_peer")
    assert len(rows) >= 10
    for client in CLIENTS:
        own = rows[rows["host"] == client]
        captured = np.array(captured_handoffs(tmp_path, client))
        print(client, own["seconds"].to_numpy(), own["seconds"].to_numpy() - (captured[:, 3] - captured[:, 2]))
        assert own[["peer", "new_peer"]].to_numpy().tolist() == captured[:, :2].tolist()
        assert own["seconds"].tolist() == pytest.approx(captured[:, 3] - captured[:, 2], abs=0.02)
        assert own["joined"].tolist() == pytest.approx(captured[:, 3] - epoch, abs=0.1)  # and SSH's error
    assert_interruptions_are_the_late_deliveries(run, result.interruptions)


def test_the_example_plugins_reach_the_devices_and_run(bed, tmp_path):
    (bed.folder / "walk.toml").write_text(SCENARIO + OWN_PARTS)
    run, _ = walk(bed, tmp_path)
    assert_nothing_is_lost(run)
    assert {part["name"] for part in runs.manifest(run)["parts"]} == {"lifetime", "margin", "ahead"}
    assert len(runs.of_kind(run, "device_attached")) >= 12
    sent = {row["type"] for record in runs.of_kind(run, "traffic") for row in record["sent"]}
    assert "STRATEGY_CONTROL:neighbors.Motion" in sent
