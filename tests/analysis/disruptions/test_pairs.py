"""Which episode a pair belongs to. The deadline is 10 s, and host 0 publishes."""

import pyarrow as pa
import pytest

from roamcast.analysis.disruptions.episodes import Episode, Gap
from roamcast.analysis.disruptions.host_sets import set_of
from roamcast.analysis.disruptions.pairs import assign_pairs


def cut(broke, *gaps, kind="link", host=1):
    """Each gap is the time at which it closed, and the hosts that it cut off."""
    gaps = [Gap(0, None, None, [(broke, set_of(hosts))], closed=closed) for closed, *hosts in gaps]
    return Episode(kind, "radio", broke, host, gaps=gaps)


def pair(published, node=1, delivered=None, up=True):
    state = {"in_time": delivered is not None, "reason": "not_forwarded" if up else "subscriber_down"}
    return {"published": published, "source": 0, "node": node, "delivered": delivered or 99.0, **state}


def assigned(episodes, *pairs, in_flight=1.0, resumed=()):
    found = assign_pairs(pa.Table.from_pylist(list(pairs)), dict(resumed), episodes, 10.0, in_flight, 4)
    return [episodes.index(found[row]) if row in found else None for row in range(len(pairs))]


@pytest.mark.parametrize(
    ("outcome", "episode"),
    [
        (pair(19.0), 0),
        (pair(18.5), None),
        (pair(19.5, delivered=19.75), None),
        (pair(22.0, node=3), None),
        (pair(22.0, node=2), 0),
        (pair(24.0, node=2), None),
        (pair(24.0), 0),
        (pair(26.0), None),
    ],
)
def test_an_episode_catches_a_waiting_pair_whose_hosts_one_of_its_open_gaps_parts(outcome, episode):
    assert assigned([cut(20.0, (25.0, 1), (23.0, 2))], outcome) == [episode]


def test_an_event_may_be_in_flight_for_longer():
    assert assigned([cut(20.0, (25.0, 1))], pair(18.5), pair(17.5), in_flight=2.0) == [0, None]


@pytest.mark.parametrize(("kind", "episodes"), [("host", [0, None, None, None]), ("link", [None] * 4)])
def test_a_crash_also_catches_the_older_pairs_that_its_own_host_lost(kind, episodes):
    pairs = [pair(15.0, up=False), pair(15.0), pair(15.0, node=2, up=False), pair(9.0, up=False)]
    assert assigned([cut(20.0, (25.0, 1, 2), kind=kind)], *pairs) == episodes


def test_no_episode_catches_a_loss_after_its_flow_has_resumed():
    episodes = [cut(15.0, (19.25, 1)), cut(20.0, (28.0, 1), kind="host")]
    pairs = [pair(19.0), pair(19.5), pair(19.875)]
    assert assigned(episodes, *pairs) == [1, 1, 1]
    assert assigned(episodes, *pairs, resumed={0: 19.75, 1: 19.75, 2: 29.0}) == [0, None, 1]


def test_the_episode_that_parted_a_pair_longest_counts_it_and_in_a_tie_the_oldest():
    episodes = [cut(20.0, (24.0, 1), (22.0, 3)), cut(21.0, (26.0, 1)), cut(50.0, (51.0, 1))]
    pairs = [pair(23.0), pair(20.5, delivered=24.0), pair(22.0, delivered=23.0), pair(23.5, up=False), pair(5.0)]
    assert assigned(episodes, *pairs) == [1, 0, 0, 1, None]
