"""Settings that contradict each other. Each is refused under its key, and its nearest valid neighbor is accepted."""

import pytest

from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario.validation.stabilization import corruptible_state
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


def refused_keys(overrides):
    with pytest.raises(ScenarioError) as caught:
        chain(overrides)
    return [problem.split(": ")[1] for problem in caught.value.problems]


PROMPT = {"run.world": "mininet", "mininet.cli": True}
LINK = {"radio.links": [{"from": 0, "to": 1, "loss": 0.5}]}
ATTACHED = {"run.world": "mininet", "mininet.attached": "x.py"}


@pytest.mark.parametrize(
    ("overrides", "keys"),
    [
        (flow(at=60), "workload.publish[0].at"),
        (flow(at=5, until=5), "workload.publish[0].until"),
        (flow(area=[1, 2, 3]), "workload.publish[0].area"),
        (flow({"area": [9, 0, 1, 5]}), "workload.subscribe[0].area"),
        (flow(noon=5, payload=262_145), "workload.publish[0].noon workload.publish[0].payload"),
        (flow(every=None, jitter=0.1, day=9), "workload.publish[0].jitter workload.publish[0].day"),
        (flow(on=5, off=0), "workload.publish[0].off"),
        (flow() | {"workload.subscriptions": 1}, "workload.subscriptions"),
        (choice(), "workload.subscribe[0].filter"),
        (choice(filter="a = 1", filters=["a = 2"]), "workload.subscribe[0].filters"),
        ({"workload.hosts": [3]}, "workload.hosts"),
        ({"workload.flows": {"pairs": [[0, 1], [2, 2]], "to": [1]}}, "workload.flows.pairs[1] workload.flows.to"),
        ({"workload.flows": {"hosts": [1], "to": [1]}}, "workload.flows"),
        ({"workload.flows": {"to": [3]}}, "workload.flows.to"),
        ({"workload.flows": [{"at": 70}, {"at": 60}]}, "workload.flows[1].at"),
        (flow(every=0.001, burst=2000), "workload"),
        (flow({"on": 0.001, "off": 0.001}) | {"run.duration": 4000}, "workload.subscribe"),
        (ROAM | {"node.tree": "fixed"}, "workload.roam"),
        (ROAM | COLORED, "workload.roam"),
        ({"radio": {"model": "log_distance", "range": 90, "tx_power": 3}}, "radio.tx_power"),
        ({"radio.links": [{"from": 3, "to": 0, "loss": 1}]}, "radio.links[0].from"),
        ({"node.data_rate": 1e6}, "node.data_rate"),
        ({"mobility.positions": [[0, 0]] * 4, "hosts.count": 3}, "mobility.positions"),
        ({"parts": {"flood": "0", "gone": "0"}}, "parts.flood parts.gone"),
        ({"hosts.1.node.retransmission": False}, "hosts.1.node.retransmission"),
        (NETNS | {"hosts.1": DEVICE | {"node": False}}, "hosts.1.node"),
        (NETNS | {"faults": [{"at": 5, "host": 1, "action": "thaw"}]}, "faults[0].action"),
        (NETNS | {"hosts.1": DEVICE, "faults": [{"at": 5, "root": True, "action": "stop"}]}, "faults[0].root"),
        (corrupt(hosts=[3]), "faults[0].hosts"),
        (corrupt(hosts=[2]) | ROAM, "faults[0]"),
        (corrupt(what=["flags", "flags"]), "faults[0].what"),
        (corrupt(what=["clocks"]) | {"node.strategy": "subscription"}, "faults[0].what"),
        (restart(20), "faults[1].state_from"),
        (restart(35), "faults[1].state_from"),
        (LEASED | {"faults": [{"at": 20, "action": "stop", "host": 1, "state_from": 5}]}, "faults[0].state_from"),
        (MQTT | ROAM | {"workload.catch_up": True}, "workload.roam workload.catch_up"),
        (MQTT | {"workload.max_hops": 2, "run.journal": True}, "workload.max_hops run.journal"),
        (MQTT | {"hosts.1.node.selfish": True} | corrupt(), "hosts.1.node faults[0]"),
        (MQTT | flow(lifetime=5, radius=9), "workload.publish[0].lifetime workload"),
        (
            ATTACHED | {"radio": {"model": "log_distance", "loss": 0.1, "base_rate": 9e6}},
            "radio.model radio.loss",
        ),
        (ATTACHED | LINK, "radio.links"),
        (PROMPT | {"mininet.topology": "no-such-script.py"}, "mininet.topology"),
        (
            ATTACHED | PROMPT | {"radio.delay": 0.01, "netns.neighbors": "permanent"},
            "radio.delay mininet netns.neighbors",
        ),
        (ATTACHED | {"hosts.1.interface": "eth1"}, "hosts.1.interface"),
        (ATTACHED | {"hosts.1.position": [1, 2]}, "hosts.1.position"),
    ],
)
def test_each_key_that_does_not_fit_is_named(overrides, keys):
    assert refused_keys(overrides) == keys.split()


def test_a_frozen_host_may_crash_and_a_restored_link_may_be_cut_again():
    host = [
        {"host": 1, "action": action} for action in ("freeze", "crash", "start", "freeze", "thaw", "freeze", "stop")
    ]
    link = [{"link": [0, 1], "action": action} for action in ("cut", "restore", "cut")]
    faults = [fault | {"at": at} for at, fault in enumerate(host + link)]
    both_ways = [{"from": a, "to": b, "loss": 0.5} for a, b in ((0, 1), (1, 0))]
    assert len(chain(NETNS | {"faults": faults, "radio.links": both_ways}).faults) == 10


@pytest.mark.parametrize(
    ("node", "kinds"),
    [
        ({"strategy": "subscription"}, "clients tables messages"),
        ({"strategy": "wrapped"}, "clients tables messages flags clocks"),
        ({"strategy": "leased", "forwarding": "flooding"}, "clients flags clocks"),
        ({"strategy": "event"}, "clients"),
        ({"strategy": "structureless", "tree": "none"}, "clients"),
    ],
)
def test_only_state_that_the_routing_has_can_be_corrupted(node, kinds):
    assert corruptible_state({"tree": "maodv"} | node) == kinds.split()


def test_the_diameter_is_checked_between_the_outermost_brokers_of_the_longest_partition():
    positions = [[900, 900], *([x, 0] for x in (200, 0, 100, 300, 400))]
    keys = LEASED | {"mobility.positions": positions, "node.diameter": 3}
    with pytest.raises(ScenarioError, match="found 3, but two brokers are 4 radio hops apart"):
        chain(keys)
    assert chain(keys | {"hosts.2.range": 400}).node.diameter == 3
