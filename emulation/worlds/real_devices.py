"""Lets real devices take part in a run of an emulated world."""

from roamcast import installed
from roamcast.emulation.worlds.base import World
from roamcast.topologies import Scenario


def with_devices(world: World, scenario: Scenario) -> World:
    """Return a world that also starts the scenario's real devices over SSH, or `world` if there are none.

    Raises MissingExtension.
    """
    if not any(table.ssh for table in scenario.hosts.each.values()):
        return world
    module = installed.require("deployment.hardware_in_the_loop.world", "a host with `ssh`")
    wrapped: World = module.WorldWithDevices(world)
    return wrapped
