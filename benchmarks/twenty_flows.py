"""The scenario in which ns-3 and Roamcast are timed, and in which their AODVs are compared."""

from pathlib import Path

import numpy as np
import tomli_w

from benchmarks import ns3

# The hosts, the area and the traffic are those of Broch et al., MobiCom 1998.
FLOWS = 20  # from host i to host FLOWS + i
PAYLOAD = 64  # bytes
INTERVAL = 0.25  # s between a flow's packets
FIRST_START = 8.0  # s
STAGGER = 0.5125  # s between the starts of two flows, so that they do not send at the same instants
DURATION = 60  # s
SETTING = {
    "hosts": {"count": 50},
    "mobility": {"model": "random_waypoint", "area": [1500, 300], "speed": [1, 20], "pause": 0},
    "radio": {"standard": "802.11b", "range": 250, "base_rate": 2e6, "data_rate": 2e6},
}


def write_scenario(path: Path, seed: int) -> list[ns3.Packet]:
    """Write the scenario, and return its events as packets."""
    subscribe = []
    publish = []
    packets = []
    for source in range(FLOWS):
        sink = FLOWS + source
        start = FIRST_START + STAGGER * source
        subscribe.append({"hosts": [sink], "filter": f"to = {sink}"})
        publish.append({"hosts": [source], "at": start, "every": INTERVAL, "payload": PAYLOAD, "event": {"to": sink}})
        packets += [ns3.Packet(time, source, sink) for time in np.arange(start, DURATION, INTERVAL).tolist()]
    run = {"duration": DURATION, "warm_up": 20, "deadline": 5, "seed": seed}
    path.write_text(tomli_w.dumps(SETTING | {"run": run, "workload": {"subscribe": subscribe, "publish": publish}}))
    return packets
