"""How the tracker attributes messages and links to the changes of a tree that overlap in time."""

from roamcast.emulation.observe import observe
from roamcast.emulation.worlds.sim.involvement import Involvement, LinkId
from tests.support.inputs.scenarios import chain

LINKS = [(0, 1), (2, 3), (0, 5), (6, 7)]


def test_overlapping_losses_keep_their_own_brokers_start_times_and_messages():
    tracker = Involvement()
    first, second, new, other = (LinkId(low, high, *[1] * (len(LinkId._fields) - 2)) for low, high in LINKS)
    early = tracker.begin(("lost", first), 10.0, first)
    late = tracker.begin(("lost", second), 20.0, second)
    tracker.begin(tracker.replaced(first, new), 30.0, new)
    tracker.begin(tracker.gained(other), 40.0, other)
    assert (tracker.gained(new), tracker.changes[early]) == (early, {0, 1, 5})
    assert [tracker.lost(since) for since in (10.0, 20.0, 25.0)] == [[3, 2], [2], []]

    def send_around_another_change():
        tracker.run_with_cause(late, lambda: tracker.queued(new, 0, 1))
        tracker.queued(new, 0, 2)

    tracker.run_with_cause(early, send_around_another_change)
    tracker.queued(new, 0, 3)
    assert [tracker.received(new, 0, position) for position in (1, 2, 3, 1)] == [late, early, None, None]


def test_a_loss_involves_its_endpoints_and_the_brokers_that_its_unsubscriptions_reach():
    tracker = Involvement()
    overrides = {
        "run.duration": 20,
        "mobility.positions": [[100 * host, 0] for host in range(5)],
        "node": {"strategy": "subscription", "reconcile": "strawman"},
        "workload.subscribe": [{"hosts": [0, 2], "filter": "a = 1"}],
        "faults": [{"at": 10, "action": "cut", "link": [0, 1]}],
    }
    observe(chain(overrides), lambda *record: None, tracker)
    # Host 2 still subscribes, so the unsubscription ends there.
    assert [brokers for cause, brokers in tracker.changes.items() if tracker.began[cause] > 10] == [{0, 1, 2}]
