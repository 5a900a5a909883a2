"""The example network of cugola-frey-murphy-picco-dynamic-topology, figure 6, and probes for its tests."""

from roamcast.node import wire
from roamcast.node.filters import parse
from tests.node.support.reconcile.timed_world import TimedWorld

GRAY = parse('kind = "gray"')
BLACK = parse('kind = "black"')
T_U = T_S = 0.15

# Figure 6: A - B is replaced by C - D. Head A E F C, tail D G B.
A, B, C, D, E, F, G, S, X = range(9)
FIGURE_6 = [(A, E), (E, F), (F, C), (A, B), (B, G), (G, D), (A, X), (G, S)]


def figure_6(reconciler, **config):
    """E and D subscribe to gray, S (beside G) to black; nobody else to anything."""
    world = TimedWorld(9, FIGURE_6, reconciler, **config)
    world.subscribe(E, GRAY)
    world.subscribe(D, GRAY)
    world.subscribe(S, BLACK)
    world.settle()
    world.clear()
    return world


def processed(world):
    return {
        node: (fields["cause"], round(world.stamps[node], 6))
        for node, fields in world.records("unsubscriptions_processed")
    }


def watch(world):
    """Note when unsubscriptions are processed."""
    world.stamps = {}
    for core in world.cores:
        original = core.env.record

        def record(kind, core=core, original=original, **fields):
            if kind == "unsubscriptions_processed":
                world.stamps[core.local.node] = world.time - world.start
            original(kind, **fields)

        core.env.record = record
    world.start = world.time


def ignoring_flush(protocol):
    """Return the protocol with FLUSH ignored, so that only T_u triggers unsubscriptions."""

    def made(ctx):
        one = protocol(ctx)
        one.link_handlers[wire.Flush] = lambda link, message: None
        return one

    return made
