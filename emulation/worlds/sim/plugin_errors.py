"""Watches the plug-ins of a simulation, and locates their errors in the source, the network and simulated time."""

import traceback
from collections.abc import Iterator
from contextlib import contextmanager

from roamcast.emulation.records import DiskFull
from roamcast.emulation.worlds.sim.simulation import SimEnvironment, Simulation
from roamcast.node.broker.broker import Broker
from roamcast.node.broker.plugins import snapshots
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.schema import config, plugins
from roamcast.topologies import Scenario

COMPARISONS = 20  # per run, because a shared table may be empty again at the end


@contextmanager
def locate_plugin_errors(scenario: Scenario, simulation: Simulation) -> Iterator[None]:
    """Raise PluginCrash in place of an exception that has passed through a plug-in's code or object.

    Raises PluginError if a plug-in changes an object that all hosts share.
    """
    watched = snapshots(scenario.node.model_dump())

    def compare() -> None:
        for snapshot in watched:
            if mistake := snapshot.mistake():
                raise plugins.PluginError(str(mistake))

    if watched:
        for step in range(COMPARISONS):
            simulation.clock.call_at(scenario.run.duration * step / COMPARISONS, compare)
    try:
        yield
        compare()
    except DiskFull, MemoryError, plugins.PluginError:
        raise
    except Exception as error:
        selected = config.selected_plugins(scenario.node.model_dump())
        files = [plugin.file for plugin in selected.values()]
        running = _running_objects(error)
        failed = _failed_plugin(error, running, list(selected.values()))
        if failed is None:
            raise
        host = _failed_host(running, simulation)
        where = "" if host is None else f" on {scenario.naming.describe(host)}"
        when = f"at {simulation.clock.time:.6f} s"
        cause = plugins.describe_error(error, files)
        raise plugins.PluginCrash(f'the plug-in "{failed.name}" failed{where} {when}: {cause}') from error


def _running_objects(error: Exception) -> list[object]:
    """Return the objects whose methods the exception has passed, innermost first."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    return [frame.f_locals["self"] for frame in reversed(frames) if "self" in frame.f_locals]


def _failed_plugin(error: Exception, running: list[object], selected: list[plugins.Plugin]) -> plugins.Plugin | None:
    """Return the plug-in that was running. Several may share a file, so its object is the better evidence."""
    for instance in running:
        for plugin in selected:
            if isinstance(instance, plugin.value):
                return plugin
    return next((plugin for plugin in selected if plugins.error_locations(error, [plugin.file])), None)


def _failed_host(running: list[object], simulation: Simulation) -> int | None:
    """Return the host whose timer or part was running. Tracking it would slow down every run."""
    if isinstance(owner := simulation.clock.failed_owner, SimEnvironment):
        return owner.host
    running_ids = set(map(id, running))
    for host, broker in enumerate(simulation.brokers):
        parts: list[object] = []
        if isinstance(broker, Broker | RoamingNode):
            parts += broker.parts.parts
        if isinstance(broker, Broker):
            parts += broker.routing, broker.core.reconciler
        if not running_ids.isdisjoint(map(id, parts)):
            return host
    return None
