"""A move at the prompt changes the medium's links as if the trace had it."""

import random

import pytest

from roamcast.emulation.worlds.mininet.carrier import holding
from roamcast.mobility import Movement, Trajectory
from tests.support.medium.air import Air


@pytest.mark.seeds(1, extended=4, expensive=20)
@pytest.mark.parametrize("radio", [{"range": 150}, {"model": "log_distance", "range": 150}])
def test_after_any_moves_the_links_are_those_of_a_medium_that_had_the_last_from_the_start(radio, seed):
    draw = random.Random(seed)

    def point():
        return [draw.uniform(0, 900), draw.uniform(0, 200)]

    walks = [Trajectory([0, 5, 10], [point(), point(), point()]) for _ in range(6)]
    movement = Movement(list("abcdef"), walks, 10.0)
    air = Air(movement, overrides={0: 20 if "model" in radio else 250}, **radio)
    for start in (1.1, 3.1, 5.1, 7.1):
        held = {host: [*point(), 0.0] for host in draw.sample(range(6), draw.randrange(3))}
        air.run(start).medium.follow(holding(movement, held))
        fresh = Air(holding(movement, held), overrides={0: 20 if "model" in radio else 250}, **radio)
        for t in (start + 0.5, start + 1.5):
            reached, expected = (list(map(set, one.run(t).medium.neighborhood.of)) for one in (air, fresh))
            assert reached == expected
            assert air.medium.power(1, 2) == fresh.medium.power(1, 2)
            if "model" not in radio:  # otherwise links are also recorded between two samples
                assert air.links() == fresh.links()
