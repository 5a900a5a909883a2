"""Finds the host that has each IP address. A capture also shows the packets that its host relays or overhears."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address

from roamcast.experiments.imported.sightings import HostCapture, Identity
from roamcast.experiments.imported.traffic import ExperimentError
from roamcast.util.phrases import abbreviate

UNSPECIFIED = ("0.0.0.0", "::")

type Captures = Mapping[str, HostCapture]  # by host
type Votes = defaultdict[str, Counter[str]]  # by address and host


def find_owners(captures: Captures, given: Mapping[str, Sequence[str]], has_one_clock: bool) -> dict[str, str]:
    """Return the host of each address. Raises ExperimentError for a wrong one among those `given`.

    The `given` addresses and a file's name come first, then the packets that a capture marks as outgoing. With one
    clock, a packet also comes from the host that saw it first.
    """
    owners = _elect(_earliest(captures)) if has_one_clock else {}
    owners |= _elect(_outgoing(captures))
    for host in captures:
        with suppress(ValueError):
            owners[str(ip_address(host))] = host
    for host, addresses in given.items():
        if host not in captures:
            raise ExperimentError(f"imported.addresses: found {host!r}; give one of {abbreviate(list(captures))}")
        try:
            owners |= {str(ip_address(address)): host for address in addresses}
        except ValueError as error:
            raise ExperimentError(f"imported.addresses: {error}; give one such as 10.0.0.1") from None
    return owners


def require_addresses(captures: Captures, owners: Mapping[str, str], stray: str, has_one_clock: bool) -> None:
    """Raise ExperimentError if a flow's address without an owner, `stray`, may be that of a captured host."""

    def kind(text: str) -> tuple[int, bool]:
        address = ip_address(text)
        return address.version, address.is_link_local

    known = {host for address, host in owners.items() if kind(address) == kind(stray)}
    if unknown := [host for host in captures if host not in known]:
        remedy = "give it with `addresses=` (imported.addresses)"
        if not has_one_clock:
            remedy += ', or use `clocks="shared"` if all captures come from one machine'
        raise ExperimentError(f"the captures do not show the IP address of {abbreviate(unknown)}; {remedy}")


def _outgoing(captures: Captures) -> Votes:
    """A relay has seen a packet come in before it goes out."""
    votes: Votes = defaultdict(Counter)
    for host, capture in captures.items():
        for identity, sightings in capture.packets.items():
            if sightings[0].is_own:
                votes[identity.source][host] += 1
    return votes


def _earliest(captures: Captures) -> Votes:
    first_times: defaultdict[Identity, list[tuple[float, str]]] = defaultdict(list)
    for host, capture in captures.items():
        for identity, sightings in capture.packets.items():
            first_times[identity].append((sightings[0].time, host))
    votes: Votes = defaultdict(Counter)
    for identity, times in first_times.items():
        if len(times) > 1:  # A packet in one capture alone may have come from anywhere.
            (first, host), (second, _), *_ = sorted(times)
            if first < second:
                votes[identity.source][host] += 1
    return votes


def _elect(votes: Votes) -> dict[str, str]:
    return {address: hosts.most_common(1)[0][0] for address, hosts in votes.items() if address not in UNSPECIFIED}
