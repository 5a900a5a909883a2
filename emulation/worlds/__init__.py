"""The worlds in which nodes run, one folder each.

Worlds are loaded on demand, so the simulator does not depend on Linux.
"""

from importlib import import_module

from roamcast.emulation.worlds.base import World

WORLDS = ("sim", "netns", "hwsim", "mininet")


def named(name: str) -> World:
    """Return one of the WORLDS by its name."""
    world: World = import_module(f"{__name__}.{name}.world").WORLD
    return world
