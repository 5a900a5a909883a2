"""Random histories of leased subscriptions."""

from roamcast.node.filters import covers, parse
from tests.node.support.reconcile import lease_oracle
from tests.node.support.reconcile.lease_oracle import EPSILON

ONE = parse("x = 1")


def untouched_history(seed, faults, **config):
    """One subscription stays while others come and go. Faults spare only the entries that cover it, and clocks."""
    world = lease_oracle.drawn(seed, **config)
    rng = world.rng
    rng.choice(world.brokers).subscribe("steady", ONE)
    world.run(world.crossing + EPSILON)

    def damage_others(broker):
        for hop, filters in list(broker.routing.snapshot().items()):
            others = [key for key, one in filters.items() if not covers(one, ONE)]
            for key in others:
                if rng.random() < 0.5:
                    broker.routing.leases.flip(hop, key)
            kept = {key: one for key, one in filters.items() if key not in others or rng.random() < 0.5}
            broker.routing.restore(hop, kept)

    due = []
    for _ in range(40):
        if rng.random() < 0.25:
            world.happen([world.toggle_subscription, *([world.add_entry, damage_others] if faults else [])])
        due += [one for one in world.publish(rng.randrange(len(world.brokers)), 1) if one[2] == "steady"]
        world.run(0.15)
    world.run(world.crossing)
    assert [world.delivered[one] for one in due] == [1] * 40, seed
