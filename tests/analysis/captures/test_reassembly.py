"""IP fragments in any order, and the limits of what waits."""

from itertools import permutations

from roamcast.analysis.captures.reassembly import MAX_PACKETS, Reassembler

FRAGMENTS = [(0, True, b"ab"), (2, True, b"cd"), (4, False, b"e")]


def test_a_packet_is_complete_with_its_last_fragment_and_its_key_is_then_free():
    reassembler = Reassembler()
    reassembler.add("other", 2, False, b"xx")
    for order in permutations(FRAGMENTS):
        assert [reassembler.add("key", *fragment) for fragment in order] == [None, None, b"abcde"]


def test_the_oldest_incomplete_packet_is_evicted():
    reassembler = Reassembler()
    for key in range(MAX_PACKETS + 1):
        reassembler.add(key, 0, True, b"a")
    assert [reassembler.add(key, 1, False, b"b") for key in (1, MAX_PACKETS, 0)] == [b"ab", b"ab", None]


def test_later_fragments_get_the_latest_ports_of_their_key_and_a_reused_key_counts_as_new():
    reassembler = Reassembler()
    for key in range(MAX_PACKETS):
        reassembler.share_ports(key, (key, 1))
    for key in (0, MAX_PACKETS):
        assert reassembler.share_ports(key, (key, 2)) == (key, 2)
    assert [reassembler.share_ports(key, None) for key in (0, 1, 2)] == [(0, 2), None, (2, 1)]
