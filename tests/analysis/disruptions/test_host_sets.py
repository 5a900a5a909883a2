"""Sets of hosts beyond one byte and one machine word."""

import pytest

from roamcast.analysis.disruptions.host_sets import as_mask, holds, members, set_of


@pytest.mark.parametrize("count", [71, 72])
def test_a_set_has_the_same_hosts_in_every_form(count):
    ids = [0, 7, 8, 70]
    hosts = set_of(reversed(ids))
    assert list(members(hosts)) == [host for host in range(count) if holds(hosts, host)] == ids
    assert as_mask(hosts, count).tolist() == [host in ids for host in range(count)]
