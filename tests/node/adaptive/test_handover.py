"""The replay of a publisher's stored events when its node leaves the tree."""

from roamcast.node.adaptive import handover, mode
from tests.node.support.adaptive_world import AdaptiveChain, destabilize


def replayed(network, host=0):
    return [(record["event"], record["t"]) for record in network.of_kind("event_sent", host)]


def test_own_events_are_sent_again_backwards_at_their_original_pace():
    network = AdaptiveChain(2)
    for _ in range(3):
        network.publish(0)
        network.run(3)
    destabilize(network.brokers[0])
    network.run(15)
    events, times = zip(*replayed(network), strict=True)
    assert events == ("0.1.3", "0.1.2", "0.1.1")
    assert [round(time - times[0]) for time in times] == [0, 3, 6]
    assert not replayed(network, host=1)


def test_an_event_that_expires_before_its_turn_is_not_sent_again():
    network = AdaptiveChain(2, backfill_window=10.0)
    network.publish(0)
    network.run(6)
    destabilize(network.brokers[0])
    network.run(20)
    assert not replayed(network)


def test_only_the_latest_events_are_sent_again(monkeypatch):
    monkeypatch.setattr(handover, "MAX_REPLAYED", 2)
    network = AdaptiveChain(2)
    for _ in range(3):
        network.publish(0)
        network.run(1)
    destabilize(network.brokers[0])
    network.run(10)
    assert [event for event, _ in replayed(network)] == ["0.1.3", "0.1.2"]


def test_the_replay_ends_when_the_tree_has_returned(monkeypatch):
    monkeypatch.setattr(mode, "HOLD_TIME", 10.0)  # shorter than the delay of the replay
    network = AdaptiveChain(2)
    network.publish(0)
    network.run(50)
    destabilize(network.brokers[0], 2.0)
    network.run(60)
    assert network.modes() == "tt"
    assert not replayed(network)


def test_a_busy_channel_postpones_most_replays():
    network = AdaptiveChain(2)
    for _ in range(40):
        network.publish(0)
    network.run(4)
    network.brokers[0]._monitor.is_busy = lambda now: True
    destabilize(network.brokers[0], 100.0)
    network.run(7)
    assert 0 < len(replayed(network)) < 20
    del network.brokers[0]._monitor.is_busy
    network.run(15)
    assert len(replayed(network)) == 40
