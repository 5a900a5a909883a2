"""The worlds in which nodes run, one folder each, and a table of them by name.

Worlds are loaded on demand, so the simulator does not depend on Linux.
"""

from collections.abc import Callable

from roamcast.emulation.worlds.base import World


def named(name: str) -> World:
    """Return the world of that name. Raises KeyError."""
    return WORLDS[name]()


def _sim() -> World:
    from roamcast.emulation.worlds.sim.world import WORLD

    return WORLD


def _netns() -> World:
    from roamcast.emulation.worlds.netns.world import WORLD

    return WORLD


def _hwsim() -> World:
    from roamcast.emulation.worlds.hwsim.world import WORLD

    return WORLD


def _mininet() -> World:
    from roamcast.emulation.worlds.mininet.world import WORLD

    return WORLD


WORLDS: dict[str, Callable[[], World]] = {"sim": _sim, "netns": _netns, "hwsim": _hwsim, "mininet": _mininet}
