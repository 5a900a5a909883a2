"""Drop policies as plug-ins."""

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.node import wire
from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema.plugins import PluginCrash, PluginError
from roamcast.node.wire.events import size_of
from roamcast.node.wire.options import EventOptions
from tests.node.support.plugins import OWN_PARTS, loaded, selecting
from tests.node.support.radio_world import RadioWorld

TEMPLATE = """from roamcast.node.parts import DropPolicy
class Mine(DropPolicy):
    {}
PARTS = {{"cache_eviction": {{"mine": {{"part": Mine, "doc": ""}}}}}}
"""
# The ferry has room for ten events. Those of b expire before it meets the sink, and those of a do not.
CONTACTS = "# roamcast duration 100\na ferry 10 20\nb ferry 30 40\nsink ferry 75 90\n"
FERRY = """
run = { duration = 100, warm_up = 0, deadline = 95, window = [0, 30], grace = 0 }
mobility.trace = "ferry.contacts"
node = { carry = "epidemic", cache_bytes = 13000 }
workload.publish = [
    { hosts = ["a"], at = 2, every = 1, until = 9.5, payload = 1000, lifetime = 95, event = { kind = "map" } },
    { hosts = ["b"], at = 22, every = 1, until = 29.5, payload = 1000, lifetime = 40, event = { kind = "map" } },
]
workload.subscribe = [{ hosts = ["sink"], filter = 'kind = "map"' }]
"""


def event(sequence, lifetime):
    return wire.Event(7, 1, sequence, 0.0, 3, {"n": sequence}, b"", options=EventOptions(lifetime=lifetime).encode())


def write(folder, body):
    (folder / "mine.py").write_text(TEMPLATE.format(body))
    return folder / "mine.py"


def broker_with_room_for_three(file, name):
    with loaded(file):
        world = RadioWorld(1, cache_eviction=name)
    world.run(100)
    world.brokers[0].store.max_bytes = 3 * size_of(event(1, 50.0))
    return world.brokers[0]


def test_the_example_drops_what_expires_first():
    store = broker_with_room_for_three(OWN_PARTS / "expiry.py", "expiry").store
    kept = []
    for sequence, lifetime in enumerate([50.0, 20.0, 90.0, 60.0, 10.0, 70.0]):
        store.add(event(sequence, lifetime))
        kept.append([entry.event.sequence for entry in store])
    assert kept[2:] == [[0, 1, 2], [0, 2, 3], [2, 3, 4], [2, 3, 5]]


def test_a_policy_reads_each_event_by_the_nodes_clock(tmp_path):
    body = "def choose_victim(self, stored): self.seen = list(stored); return stored[0]"
    broker = broker_with_room_for_three(write(tmp_path, body), "mine")
    now = broker.env.now()
    for sequence in range(4):
        broker.store.add(event(sequence, 50.0), now - sequence)
    size = size_of(event(1, 50.0))
    expected = [((7, 1, n), {"n": n}, size, 3, now - n, now - n + 50) for n in range(3)]
    assert [part.seen for part in broker.parts.parts if hasattr(part, "seen")] == [expected]


def test_a_victim_that_was_not_offered_is_an_error_that_names_the_part(tmp_path):
    store = broker_with_room_for_three(write(tmp_path, "def choose_victim(self, stored): pass"), "mine").store
    for sequence in range(3):
        store.add(event(sequence, 50.0))
    with pytest.raises(PluginCrash, match="Mine.choose_victim returned None"):
        store.add(event(3, 50.0))


def test_a_policy_without_its_hook_is_refused_before_the_start(tmp_path):
    with loaded(write(tmp_path, "pass")), pytest.raises(PluginError, match="choose_victim"):
        plugins.check(NodeConfig(cache_eviction="mine"))


@pytest.mark.parametrize(("policy", "delivered"), [("fifo", 10 - 8), ("expiry", 8)])
def test_a_ferry_delivers_all_lasting_events_if_it_drops_by_expiry(tmp_path, policy, delivered):
    (tmp_path / "ferry.contacts").write_text(CONTACTS)
    (tmp_path / "ferry.toml").write_text(FERRY)
    scenario = selecting(topologies.load(tmp_path / "ferry.toml"), cache_eviction=policy)
    kinds = []
    with loaded(OWN_PARTS / "expiry.py"):
        observe(scenario, lambda t, node, kind, fields: kinds.append(kind))
    assert kinds.count("delivered") == delivered


def test_a_policy_that_reads_the_neighbors_gets_beacons_under_a_strategy_without_them(tmp_path):
    with loaded(write(tmp_path, "uses = ['neighbors']\n    def choose_victim(self, stored): return stored[0]")):
        world = RadioWorld(2, strategy="flood", cache_eviction="mine")
    world.link(0, 1)
    world.run(5)
    assert list(world.brokers[0].neighbors.two_way) == [1]
