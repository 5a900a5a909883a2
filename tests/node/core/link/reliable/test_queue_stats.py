"""The `queueing` record."""

from roamcast.node.core.link.reliable.backlog import QueueStats
from tests.node.support.lossy_air import LoneHost


def test_each_record_sums_up_one_interval():
    host = LoneHost()
    stats = QueueStats(host, 1.0, lambda: 7)
    for delay in (0.004, 1 / 3, 0.005):
        stats.waited(delay)
    stats.dropped()
    host.wait(5)
    stats.dropped()
    stats.dropped()
    host.wait(5)
    stats.waited(0.25)
    host.wait(5)
    fields = "t", "events", "mean_delay", "max_delay", "queued", "dropped"
    assert [[record[name] for name in fields] for record in host.records] == [
        [1, 2, 0.169167, 0.333333, 7, 1],
        [6, 0, 0, 0, 7, 2],
        [11, 1, 0.25, 0.25, 7, 0],
    ]
