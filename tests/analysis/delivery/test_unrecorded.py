"""Gaps in the sequence numbers of several incarnations."""

from roamcast.analysis.delivery.unrecorded import SequenceCounts, unrecorded
from tests.analysis.support.in_memory import values


def test_counts_add_up_but_the_highest_number_does_not():
    assert SequenceCounts(9, 1, 2, 3).plus(SequenceCounts(7, 10, 20, 30)) == (9, 11, 22, 33)


def test_missing_numbers_count_unless_their_jump_is_implausible():
    sequences = {
        (2, 1): SequenceCounts(highest=2006, published=5, delivered=1, beyond=2),
        (1, 2): SequenceCounts(highest=2005, published=5, delivered=2, beyond=2),
        (1, 1): SequenceCounts(highest=9, published=9),
        (0, 1): SequenceCounts(highest=9, published=6, delivered=1),
        (3, 1): SequenceCounts(highest=4, delivered=1, beyond=1),
    }
    table = unrecorded(sequences, {"0.1": 9, "1.1": 9, "1.2": 5, "2.1": 5})
    assert values(table, "source epoch missing delivered") == [
        (0, 1, 3, 1),
        (1, 2, 2000, 2),
        (2, 1, 2, 1),
        (3, 1, 4, 1),
    ]
