"""Watches the plug-ins of a simulation, and locates their errors in the source, the network and simulated time."""

import traceback
from collections.abc import Iterator
from contextlib import contextmanager

from roamcast.emulation.records import DiskFull
from roamcast.emulation.worlds.sim.simulation import SimEnvironment, Simulation
from roamcast.node.broker.broker import Broker
from roamcast.node.broker.plugins import snapshots
from roamcast.node.schema import config, plugins
from roamcast.topologies import Scenario

COMPARISONS = 20  # per run, because a shared table may be empty again at the end


@contextmanager
def locate_plugin_errors(scenario: Scenario, simulation: Simulation) -> Iterator[None]:
    """Raise PluginCrash in place of an exception that has passed through a plug-in's code.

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
        files = [plugin.file for plugin in config.selected_plugins(scenario.node.model_dump()).values()]
        if not plugins.error_locations(error, files):
            raise
        host = _failed_host(error, simulation)
        where = "" if host is None else f" on {scenario.naming.describe(host)}"
        cause = plugins.describe_error(error, files)
        raise plugins.PluginCrash(f"a plug-in failed{where} at {simulation.clock.time:.6f} s: {cause}") from error


def _failed_host(error: Exception, simulation: Simulation) -> int | None:
    """Return the host whose timer, strategy or reconciler was running. Tracking it would slow down every run."""
    if isinstance(owner := simulation.clock.failed_owner, SimEnvironment):
        return owner.host
    running = {
        id(frame.f_locals["self"]) for frame, _ in traceback.walk_tb(error.__traceback__) if "self" in frame.f_locals
    }
    for host, broker in enumerate(simulation.brokers):
        if isinstance(broker, Broker) and running & {id(broker.routing), id(broker.core.reconciler)}:
            return host
    return None
