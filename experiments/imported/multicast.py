"""The multicast groups that a host has joined, from its reports.

Sources: IGMP (RFC 2236, section 2; RFC 3376, section 4.2) and MLD (RFC 2710, section 3; RFC 3810, section 5.2).
"""

import math
from collections.abc import Iterable, Iterator
from ipaddress import ip_address
from typing import NamedTuple

from roamcast.experiments.imported.traffic import Membership

IGMP, ICMPV6 = 2, 58
# By IP protocol and message type: where the group's address lies, and whether the host joins.
_SINGLE_GROUPS = {
    (IGMP, 0x12): (slice(4, 8), True),
    (IGMP, 0x16): (slice(4, 8), True),
    (IGMP, 0x17): (slice(4, 8), False),
    (ICMPV6, 131): (slice(8, 24), True),
    (ICMPV6, 132): (slice(8, 24), False),
}
_ADDRESS_BYTES = {(IGMP, 0x22): 4, (ICMPV6, 143): 16}  # of the messages that list several groups
IS_INCLUDE, IS_EXCLUDE, TO_INCLUDE, TO_EXCLUDE, ALLOW, BLOCK = range(1, 7)  # the types of their records


class Report(NamedTuple):
    group: str
    is_member: bool
    was_member: bool  # It has left, or it answers a query.


def read_reports(protocol: int | None, message: bytes) -> Iterator[Report]:
    """Yield the joins and leaves in the content of an IP packet. A join for single sources counts for all."""
    if not message or protocol is None:
        return
    if single := _SINGLE_GROUPS.get((protocol, message[0])):
        place, joins = single
        if len(message) >= place.stop:
            yield Report(str(ip_address(message[place])), joins, not joins)
    if size := _ADDRESS_BYTES.get((protocol, message[0])):
        records = message[8:]
        while len(records) >= 4 + size:
            kind, auxiliary_words = records[:2]
            sources = int.from_bytes(records[2:4], "big")
            is_member = kind in (IS_EXCLUDE, TO_EXCLUDE) or (kind != BLOCK and sources > 0)
            was_member = kind in (IS_INCLUDE, IS_EXCLUDE) or not is_member
            yield Report(str(ip_address(records[4 : 4 + size])), is_member, was_member)
            records = records[4 + size * (1 + sources) + 4 * auxiliary_words :]


def memberships(host: str, reports: Iterable[tuple[float, Report]]) -> Iterator[Membership]:
    """Yield a host's periods in each group, given its reports with their times (s)."""
    joined: dict[str, float | None] = {}
    for time, (group, is_member, was_member) in sorted(reports):
        since = joined.get(group, -math.inf if was_member else None)
        if is_member:
            joined[group] = time if since is None else since
            continue
        if since is not None:
            yield Membership(host, group, since, time)
        joined[group] = None
    yield from (Membership(host, group, since, math.inf) for group, since in joined.items() if since is not None)
