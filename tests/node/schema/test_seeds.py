"""The setting `seeds`."""

import pytest

from roamcast.node.schema import seeds


def test_seeds_keep_their_order_get_the_default_port_and_count_once():
    addresses = seeds.parse(seeds.join(["192.0.2.9:258", "192.0.2.1", "192.0.2.9 192.0.2.1:4710"]), default_port=4710)
    assert list(map(seeds.unpack, addresses)) == [("192.0.2.9", 258), ("192.0.2.1", 4710), ("192.0.2.9", 4710)]
    assert addresses[0] == bytes([192, 0, 2, 9, 1, 2])


@pytest.mark.parametrize("seed", ["example.org", "192.0.2.1:", "192.0.2.1:65536", "192.0.2.1:-1", "::1"])
def test_the_error_is_the_invalid_seed(seed):
    with pytest.raises(ValueError, match=f'^"{seed}"$'):
        seeds.parse(f"192.0.2.7, {seed}", 4710)


def test_there_are_at_most_32_seeds():
    hosts = [f"192.0.2.{number}" for number in range(33)]
    assert len(seeds.parse(seeds.join(hosts[:32]), 4710)) == 32
    with pytest.raises(ValueError, match="^33 addresses$"):
        seeds.parse(seeds.join(hosts), 4710)
