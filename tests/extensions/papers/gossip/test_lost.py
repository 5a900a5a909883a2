"""The buffer of detected losses."""

from roamcast.extensions.papers.gossip.lost import MAX_LOSSES, Loss, LostBuffer
from tests.node.support.recovery.recovery_harness import Clock

A, B = b"a" * 16, b"b" * 16


def test_loss_stays_until_resolved_or_expired():
    clock = Clock()
    lost = LostBuffer(10.0, clock)
    for number in (3, 4):
        lost.add((A, 7, 1, number))
    clock.time = 4.0
    lost.add((B, 8, 1, 9))
    lost.add((A, 7, 1, 3))  # already known, so its age is not reset
    assert lost.patterns() == [A, B]
    assert lost.publishers() == [(7, 1), (8, 1)]
    lost.count_round([(A, 7, 1, 3)])
    lost.count_round([(A, 7, 1, 3), (B, 8, 1, 9)])
    assert lost.resolve([(A, 7, 1, 3), (B, 8, 1, 9), (B, 8, 1, 10)]) == Loss(0.0, 2)
    assert lost.resolve([(A, 7, 1, 3)]) is None
    clock.time = 10.1
    assert len(lost) == 0


def test_expired_loss_can_be_detected_again():
    clock = Clock()
    lost = LostBuffer(10.0, clock)
    lost.add((A, 7, 1, 3))
    clock.time = 10.5
    lost.add((A, 7, 1, 3))
    assert len(lost) == 1
    clock.time = 12.0
    assert lost.resolve([(A, 7, 1, 3)]) == Loss(10.5, 0)


def test_losses_are_bounded_and_removed_with_their_pattern():
    lost = LostBuffer(10.0, Clock())
    for number in range(MAX_LOSSES + 5):
        lost.add((A, 7, 1, number))
    assert len(lost) == MAX_LOSSES
    assert lost.of_pattern(A)[0] == (A, 7, 1, 5)
    lost.add((B, 7, 1, 1))
    lost.remove_pattern(A)
    assert lost.patterns() == [B]
