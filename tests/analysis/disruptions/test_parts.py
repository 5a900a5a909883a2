"""The parts of a graph whose edges come and go."""

from roamcast.analysis.disruptions.host_sets import members
from roamcast.analysis.disruptions.parts import Parts


def test_a_part_splits_only_with_its_last_path_and_can_join_again():
    parts = Parts()

    def grouped():
        return sorted({tuple(members(parts.of(host))) for host in range(5)})

    for _ in range(2):
        for edge in [(0, 1), (1, 2), (2, 0), (3, 4), (2, 3), (3, 2)]:
            parts.add(*edge)
        for edge in [(0, 1), (2, 3)]:  # One is on a cycle, and the other is there twice.
            parts.remove(*edge)
            assert grouped() == [(0, 1, 2, 3, 4)]
        parts.remove(2, 3)
        assert grouped() == [(0, 1, 2), (3, 4)]
        parts.remove(1, 2)
        assert grouped() == [(0, 2), (1,), (3, 4)]
        assert parts.are_connected(0, 2)
        assert not parts.are_connected(0, 1)
        parts.remove(0, 2)
        parts.remove(4, 3)
        assert grouped() == [(host,) for host in range(5)]
