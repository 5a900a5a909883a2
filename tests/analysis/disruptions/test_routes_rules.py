"""When the routes of two brokers were right again, from records that can be followed by hand."""

import math

import pytest

from roamcast.analysis.disruptions import routes
from roamcast.analysis.disruptions.episodes import Episode, Gap
from roamcast.analysis.disruptions.service import ServiceLink
from roamcast.analysis.network.modes import BroadcastTimes
from tests.analysis.support.memory_tables import frame


def closed_by(kind, i, j, up):
    return Gap(0, None, None, [], closed=up, new_link=ServiceLink(kind, i, j, up, up + 10, False))


def test_a_watch_begins_with_a_tree_link_or_with_the_service_of_a_client_on_the_tree():
    startup = [closed_by("link", 0, 2, 3), closed_by("link", 0, 1, 1)]
    clients = [closed_by("client", 5, 1, 20), closed_by("client", 5, 2, 40)]
    off_tree = [closed_by("partition", 0, 1, 50), closed_by("link", 0, 3, 50), Gap(0, None, None, [])]
    episodes = [Episode("startup", "start", 0, gaps=startup), Episode("host", "crash", 9, gaps=clients + off_tree)]
    watches = routes.watch_routes(episodes, BroadcastTimes(frame("node up down", (3, 45, 60))))
    assert {gap: (watch.broker, watch.since, watch.until) for gap, watch in watches.items()} == {
        startup[0]: (2, 3, 13),
        clients[0]: (1, 20, 30),
        clients[1]: (2, 40, 50),
    }


@pytest.mark.parametrize(
    ("until", "stopped", "times"),
    [(99, 99, (12, 15)), (15, 99, (12, math.nan)), (12, 99, (math.nan, math.nan)), (99, 11, (11, 15))],
)
def test_routes_are_reconciled_when_none_is_missing_and_cleaned_when_those_stale_by_then_are_gone(
    until, stopped, times
):
    changes = [
        (1, 1, None, "app", ["wanted"], []),
        (10, 0, "A", None, ["stale"], []),
        (12, 0, "A", None, ["wanted"], []),
        (13, 0, "A", None, ["later"], []),
        (15, 0, "A", None, [], ["stale"]),
    ]
    changed = frame("t node link client added removed", *changes).assign(line=range(5), filters=None)
    watch = routes.Watch(1, 10, until)
    routes.answer([watch], changed, frame("link i j up down", ("A", 0, 1, 10, 99)), frame("node down", (1, stopped)))
    assert (watch.reconciled, watch.cleaned) == pytest.approx(times, nan_ok=True)
