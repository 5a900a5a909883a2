"""The simulator frees the nodes that have stopped."""

import gc
import weakref

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.worlds.sim import garbage_collection, world
from roamcast.node.broker.broker import Broker


@pytest.mark.extended
def test_stopped_nodes_are_freed_during_the_run(tmp_path, monkeypatch):
    generators = weakref.WeakSet()  # one for each node, which may be compiled and then has no weak references

    def make_broker(host, epoch, config, env, *rest):
        generators.add(env.random)
        return Broker(host, epoch, config, env, *rest)

    monkeypatch.setattr(world, "Broker", make_broker)
    monkeypatch.setattr(world, "GC_MIN_GROWTH", 0)
    actions = ["crash", "start", "stop", "start"]
    tables = {
        "run": {"duration": world.GC_INTERVAL + 1},
        "mobility": {"model": "static", "positions": [[0, 0], [50, 0]]},
        "faults": [{"at": 5 * turn, "host": 1, "action": action} for turn, action in enumerate(actions, 1)],
    }
    in_memory = []
    runner.run(topologies.build(tables), tmp_path / "run", lambda _: in_memory.append(len(generators)))
    assert in_memory[-2:] == [4, 2]
    assert gc.isenabled()


def test_the_collectors_settings_return_after_a_simulation_that_fails():
    before = gc.get_threshold(), gc.isenabled()
    with pytest.raises(KeyError), garbage_collection.reduced_gc(), garbage_collection.manual_gc():
        during = gc.get_threshold()[0], gc.isenabled()
        raise KeyError
    assert during == (garbage_collection.GC_THRESHOLD, False)
    assert (gc.get_threshold(), gc.isenabled()) == before
