"""Settings that contradict each other. Each is refused under its key, and its nearest valid neighbor is accepted."""

import pytest

from roamcast.topologies import ScenarioError
from tests.support.inputs.scenarios import chain, flow

NETNS = {"run.world": "netns"}
MQTT = NETNS | {"middleware.system": "mqtt"}
DEVICE = {"interface": "eth1", "ssh": "pi"}
LEASED = {"node.strategy": "leased"}
COLORED = {"node.strategy": "colored", "node.diameter": 2}
ROAM = {"workload.roam": [2]}


def corrupt(**keys):
    return LEASED | {"faults": [{"at": 10, "action": "corrupt"} | keys]}


def restart(state_from):
    faults = [
        {"at": 20, "action": "crash", "host": 1},
        {"at": 30, "action": "start", "host": 1, "state_from": state_from},
    ]
    return LEASED | {"faults": faults}


def choice(**keys):
    return flow() | {"workload.subscribe": [keys]}


CASES = {
    "workload.publish[0].spread": (flow(spread=5.5), flow(spread=5)),
    "workload.publish[0].jitter": (flow(process="poisson", jitter=0.1), flow(jitter=0.1)),
    "workload.publish[0].process": (flow(process="poisson", every=None), flow(process="poisson")),
    "workload.publish[0].night": (flow(night=0.5), flow(night=0.5, day=30)),
    "workload.publish[0].gap": (flow(gap=0.5), flow(gap=0.5, burst=2)),
    "workload.publish[0].on": (flow(on=5), flow(on=5, off=5)),
    "workload.publish[0].off": (flow(off=5), flow(on=5, off=5)),
    "workload.publish[0].area": (flow(area=[0, 9, 5, 1]), flow(area=[0, 1, 5, 9])),
    "workload.publish[0].radius": (flow(area=[0, 1, 5, 9], radius=5), flow(radius=5)),
    "workload.publish[0].hosts": (NETNS | flow() | {"hosts.0.interface": "eth1"}, NETNS | flow() | {"hosts.0": DEVICE}),
    "workload.publish[0].retain": (MQTT | flow(retain=True), MQTT | flow()),
    "workload.subscribe[0].pick": (
        choice(filters=["a = 1", "a = 2"], pick=3),
        choice(filters=["a = 1", "a = 2"], pick=2),
    ),
    "workload.subscribe[0].filters": (choice(filters=["a = 1", "a = 1"]), choice(filters=["a = 1", "a = 2"])),
    "workload.positions": (flow(radius=5) | {"workload.positions": False}, flow() | {"workload.positions": False}),
    "workload.until": ({"workload.start": 5, "workload.until": 5}, {"workload.start": 5, "workload.until": 6}),
    "workload.roam": (ROAM | {"node.advertisements": "on"}, ROAM),
    "node.signatures": ({"node.signatures": True}, {"node.signatures": True, "node.secret": "emulated"}),
    "node.encryption": ({"node.encryption": True}, {"node.encryption": True, "node.secret": "emulated"}),
    "node.diameter": (
        LEASED | {"radio.range": 100, "node.diameter": 1},
        LEASED | {"radio.range": 100, "node.diameter": 2},
    ),
    "node.root": (COLORED | {"node.root": 3}, COLORED | {"node.root": 2}),
    "faults[0]": (corrupt(hosts=[1]) | NETNS | {"hosts.1": DEVICE}, corrupt(hosts=[0]) | NETNS | {"hosts.1": DEVICE}),
    "faults[0].hosts": (corrupt(hosts=[1, 1]), corrupt(hosts=[1, 2])),
    "faults[0].duration": (corrupt(duration=3), corrupt(duration=3, what=["messages"])),
    "faults[0].share": (corrupt(what=["clocks"], share=0.3), corrupt(what=["clocks"], share=1)),
    "faults[1].state_from": (restart(25), restart(19)),
    "hosts": (
        NETNS | {"hosts.1": DEVICE, "hosts.2": DEVICE | {"interface": "eth2"}},
        NETNS | {"hosts.1": DEVICE, "hosts.2": {"interface": "eth2", "ssh": "other"}},
    ),
    "hosts.1.command": (NETNS | {"hosts.1": DEVICE | {"command": ["a"]}}, NETNS | {"hosts.1.command": ["a"]}),
    "middleware": (MQTT | {"hosts.1": DEVICE}, MQTT | {"hosts.1.interface": "eth1"}),
    "middleware.system": ({"middleware.system": "mqtt"}, MQTT | {"run.world": "hwsim"}),
    "mininet": (NETNS | {"mininet.cli": True}, {"run.world": "mininet", "mininet.cli": True}),
    "radio.carrier_sense_range": (
        {"radio.model": "log_distance", "radio.range": 150, "radio.carrier_sense_range": 100},
        {"radio.model": "log_distance", "radio.range": 150, "radio.carrier_sense_range": 330},
    ),
}


@pytest.mark.parametrize("key", CASES)
def test_a_contradiction_is_refused_under_its_key(key):
    refused, accepted = CASES[key]
    with pytest.raises(ScenarioError) as caught:
        chain(refused)
    assert [problem.split(": ")[1] for problem in caught.value.problems] in ([key], [key.replace("[0]", "")])
    assert len(chain(accepted).names) == 3
