"""An import gives exactly the delivery that iperf and ns-3's FlowMonitor report themselves."""

import os
import re
import shlex
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from tests.support import pages
from tests.support.command import here
from tests.support.imports import imported, warnings

GUIDE = "how-to/analyse/import.md"
NAMESPACES = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def by_host(result, role):
    """Return the delivered and the expected pairs by the name of their `source` or their `node`."""
    delivered, expected = Counter(), Counter()
    for row in result.tables.read("outcomes").to_pylist():
        expected[result.run.hosts[row[role]]] += 1
        delivered[result.run.hosts[row[role]]] += row["in_time"]
    return {host: (delivered[host], expected[host]) for host in expected}


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.real_time
@pytest.mark.needs("iperf", "dumpcap", "unshare", "tc")
@pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")
@pytest.mark.parametrize(
    ("interface", "destination", "options"),
    [("eth0", "10.0.0.2", {"clocks": "shared"}), ("any", "239.1.1.1", {})],
    ids=["unicast", "multicast"],
)
def test_the_captures_of_iperf_give_its_own_losses(interface, destination, options, tmp_path):
    script = Path(__file__).with_name("iperf.sh")
    subprocess.run([*NAMESPACES, "bash", script, interface, destination], cwd=tmp_path, check=True, timeout=120)
    reported = {}
    for log in tmp_path.glob("*.txt"):
        if log.stem != "ann":
            lost, total = map(int, re.search(r"(\d+)/ *(\d+) +\(", log.read_text()).groups())
            assert lost > 0
            reported[log.stem] = total - lost, total
    result = imported(tmp_path, captures=tmp_path / "captures", filter="port = 5001", **options)
    assert by_host(result, "node") == reported


@pytest.mark.expensive
@pytest.mark.needs("g++")
@pytest.mark.skipif(not Path("/usr/include/ns3").is_dir(), reason="needs libns3-dev")
def test_the_tables_of_ns3_give_the_delivery_of_its_flow_monitor(tmp_path, spark):
    source = pages.DOCS / "how-to/analyse/ns3-tables.cc"
    (tmp_path / source.name).write_bytes(source.read_bytes())
    [commands] = [block for block in pages.blocks(GUIDE, "bash") if source.name in block]
    build, simulate, command = commands.replace("\\\n", "").strip().splitlines()
    subprocess.run(["bash", "-c", build], cwd=tmp_path, check=True)
    output = subprocess.run(shlex.split(simulate), cwd=tmp_path, check=True, capture_output=True, text=True).stdout
    flows = re.findall(r"10.0.0.(\d): (\d+) of (\d+) packets, with a total delay of (\S+) s", output)
    reported = {str(int(address) - 1): (int(received), int(sent)) for address, received, sent, _ in flows}
    received, sent = map(sum, zip(*reported.values()))
    assert 0 < received < sent

    done = here(*shlex.split(command)[1:], "--out", "command", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert f"{100 * received / sent:.1f} % of {sent} expected deliveries arrived in time" in done.stdout
    assert "physical bound" in done.stdout

    values = {"run.deadline": 40}
    tables = imported(tmp_path, values=values, publications=tmp_path / "sent.csv", receptions=tmp_path / "received.csv")
    assert by_host(tables, "source") == reported
    assert tables.numbers["latency_mean"] == pytest.approx(sum(float(flow[3]) for flow in flows) / received, abs=1e-6)
    assert not warnings(tables)

    # These radios overhear their neighbors. A packet that never found a route is in no capture.
    captured = by_host(imported(tmp_path, values=values, captures=tmp_path, out="captured"), "source")
    assert {host: counts[0] for host, counts in captured.items()} == {
        f"host-{host}-0": counts[0] for host, counts in reported.items()
    }
