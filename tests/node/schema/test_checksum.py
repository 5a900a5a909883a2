"""The running checksum of a field node's log."""

from zlib import crc32

import pytest

from roamcast.node.schema.checksum import Checker, update


def test_the_checksum_is_the_crc_32_of_the_lines_without_the_space_around_them():
    assert update(update(0, [b"1234\r\n"]), [b" 56\n", b"789"]) == 0xCBF43926  # the check value of CRC-32


def test_damage_spoils_only_the_lines_up_to_the_next_checksum():
    checker = Checker()
    results = []
    for line, written in [(b"a", b"a"), (b"X", b"ab"), (b"c", b"abc")]:
        checker.add("delivered", line)
        results.append(checker.verify(crc32(written)))
    assert results == [True, False, True]


@pytest.mark.parametrize(("covered", "is_intact"), [(b"bcd", True), (b"cd", True), (b"d", False)])
def test_the_checksum_restarts_with_a_segment_or_with_an_incarnation_that_the_segment_may_only_repeat(
    covered, is_intact
):
    checker = Checker()
    for kind, line in [("traffic", b"a"), ("segment_started", b"b"), ("node_started", b"c"), ("traffic", b"d")]:
        checker.add(kind, line)
    assert checker.verify(crc32(covered)) == is_intact
