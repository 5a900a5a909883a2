"""Reads an experiment's traffic from a capture for each host. Each UDP datagram is a publication."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from ipaddress import ip_address
from pathlib import Path

from roamcast.analysis.captures.files import list_captures
from roamcast.analysis.captures.headers import TO_HOST, TO_OTHER
from roamcast.analysis.captures.pcap import format_error
from roamcast.analysis.errors import file_errors
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.experiments.imported.addresses import UNSPECIFIED, Captures, find_owners, require_addresses
from roamcast.experiments.imported.multicast import memberships
from roamcast.experiments.imported.sightings import HostCapture, Identity, Sighting, read_capture
from roamcast.experiments.imported.traffic import ExperimentError, Publication, Reception, Traffic
from roamcast.mobility.io.tables.times import MIN_UNIX_TIME
from roamcast.node.filters import Value
from roamcast.topologies.scenario.schema.imported import Imported
from roamcast.util.phrases import abbreviate

# IANA's ports of DNS, DHCP, NTP, NetBIOS, DHCPv6, SSDP, mDNS and LLMNR, and of the routing protocols of RFC 5498, RIP,
# AODV, OLSR, B.A.T.M.A.N. and Babel.
SERVICE_PORTS = frozenset({53, 67, 68, 123, 137, 138, 546, 547, 1900, 5353, 5355, 269, 520, 521, 654, 698, 4305, 6696})
SAME_TRANSMISSION = 0.01  # s within which stacked interfaces, such as a bridge and its port, show one packet

type Stations = Mapping[str, Collection[str | None]]  # the MAC addresses of each host


def read_traffic(imported: Imported) -> Traffic:
    """Return the datagrams between the hosts of a folder of captures. Raises ExperimentError or AnalysisError."""
    assert imported.captures
    folder = Path(imported.captures)
    traffic = Traffic(unmeasured={"repeats", "unwanted"})  # A capture shows copies that no program gets.
    with file_errors(folder):
        captures = _read_folder(folder, traffic)
    first_packets = [next(iter(capture.packets.values())) for capture in captures.values() if capture.packets]
    traffic.is_dated = any(sightings[0].time >= MIN_UNIX_TIME for sightings in first_packets)
    has_one_clock = imported.clocks == "shared" or (imported.clocks is None and not traffic.is_dated)
    owners = find_owners(captures, imported.addresses, has_one_clock)
    has_services = imported.filter is not None
    for stray in _stray_addresses(captures, owners, has_services):
        require_addresses(captures, owners, stray, has_one_clock)
    stations = {host: _stations(host, capture, owners) for host, capture in captures.items()}
    for host, capture in captures.items():
        own = [(frame.time, report) for frame, report in capture.reports if frame.station in stations[host]]
        traffic.memberships += memberships(host, own)
        addresses = [address for address, owner in owners.items() if owner == host]
        traffic.notes.append(f"{host}: {len(capture.packets):,} packets; address {abbreviate(addresses) or 'unknown'}")
    _add_packets(traffic, captures, owners, stations, has_services)
    if not traffic.publications:
        reasons = "".join(f", and {warning.message}" for warning in traffic.warnings[:1])
        hint = "capture the flows at their senders and at their receivers"
        raise ExperimentError(f"{folder}: found no UDP flow between these hosts{reasons}; {hint}")
    return traffic


def _read_folder(folder: Path, traffic: Traffic) -> dict[str, HostCapture]:
    files, skipped = list_captures(folder)
    paths: defaultdict[str, list[AnyPath]] = defaultdict(list)
    for file in files:
        if problem := format_error(file.path):
            raise ExperimentError(f"{file.path}: {problem}; give pcap or pcapng files")
        paths[file.name].append(file.path)
    if len(paths) < 2:
        found = f"{len(paths)} captures" if folder.is_dir() else "no folder"
        raise ExperimentError(f"{folder}: found {found}; give a folder with a file for each host, such as ann.pcap")
    if skipped:
        traffic.warn(f"files that repeat a capture, or cannot be read, are left out: {abbreviate(skipped)}")
    captures = {host: read_capture(own) for host, own in paths.items()}
    cuts = [capture.shortest_cut for capture in captures.values() if capture.shortest_cut is not None]
    for host, capture in captures.items():
        traffic.hosts[host] = str(paths[host][0])
        if capture.defects:
            traffic.warn(f"{capture.defects[0]}; the missing packets count as lost, or as never sent")
        if cuts:
            capture.shorten(min(cuts))
    return captures


def _stray_addresses(captures: Captures, owners: Mapping[str, str], has_services: bool) -> list[str]:
    """Return the sources and the unicast destinations of datagrams that belong to no known host."""
    addresses = set()
    for capture in captures.values():
        for identity, frames in capture.packets.items():
            if _is_datagram(identity, has_services):
                addresses.add(identity.source)
                if not _is_for_group(identity, frames[0]):
                    addresses.add(identity.destination)
    return sorted(addresses - owners.keys() - {*UNSPECIFIED})


def _is_for_group(identity: Identity, frame: Sighting) -> bool:
    return frame.is_broadcast or _is_multicast(identity.destination)


@cache
def _is_multicast(address: str) -> bool:
    return ip_address(address).is_multicast


def _stations(host: str, capture: HostCapture, owners: Mapping[str, str]) -> set[str | None]:
    """Return the MAC addresses from which a host has sent."""
    return {frames[0].station for identity, frames in capture.packets.items() if owners.get(identity.source) == host}


def _add_packets(
    traffic: Traffic, captures: Captures, owners: Mapping[str, str], stations: Stations, has_services: bool
) -> None:
    """Add the datagrams, and the transits of all packets. With `has_services`, SERVICE_PORTS count too."""
    arrivals: defaultdict[Identity, list[tuple[str, list[Sighting]]]] = defaultdict(list)
    for host, capture in captures.items():
        for identity, frames in capture.packets.items():
            if owners.get(identity.source) != host:
                arrivals[identity].append((host, frames))
    repeating = set()  # flows
    outside = Counter[str]()  # datagrams by flow
    for sender, identity, frames in _sent_packets(captures, owners):
        sent = frames[0]
        is_repeated = _is_repeated(frames)
        heard = arrivals.pop(identity, [])
        if not is_repeated:
            traffic.transits += [(sender, host, sent.time, others[0].time) for host, others in heard]
        if not _is_datagram(identity, has_services):
            continue
        receiver = owners.get(identity.destination)
        if receiver is None and not _is_for_group(identity, sent):
            outside[_flow(identity)] += 1
            continue
        if is_repeated:
            repeating.add(_flow(identity))
        for host, others in heard:
            if arrival := next((frame for frame in others if _is_for(frame, stations[host])), None):
                traffic.receptions.append(Reception(arrival.time, host, len(traffic.publications)))
        receivers = None if receiver is None else (receiver,)
        traffic.publications.append(
            Publication(sent.time, sender, _attributes(identity), identity.size or 0, receivers)
        )

    unsent = [identity for identity in arrivals if _is_datagram(identity, has_services)]
    outside.update(_flow(identity) for identity in unsent if identity.source not in owners)
    if repeating:
        traffic.keep([publication.attributes["kind"] not in repeating for publication in traffic.publications])
        message = f"flows whose datagrams cannot be told apart are left out: {abbreviate(sorted(repeating))}"
        traffic.warn(message, "put a sequence number into each payload, and capture it")
    if outside:
        message = f"flows from or to an address without a capture are left out: {abbreviate(list(outside))}"
        traffic.warn(message, "if the address is one of a captured host, give it with `addresses=`")
    if missed := sum(identity.source in owners for identity in unsent):
        traffic.warn(f"{missed:,} datagrams are missing from their sender's capture, and are left out")


def _sent_packets(captures: Captures, owners: Mapping[str, str]) -> Iterator[tuple[str, Identity, list[Sighting]]]:
    for host, capture in captures.items():
        for identity, frames in capture.packets.items():
            if owners.get(identity.source) == host:
                yield host, identity, frames


def _is_datagram(identity: Identity, has_services: bool) -> bool:
    return identity.size is not None and (has_services or SERVICE_PORTS.isdisjoint(identity.ports or ()))


def _is_repeated(frames: Sequence[Sighting]) -> bool:
    """Return whether the sender has sent several packets with one identity. It may also overhear a relay's copy."""
    first = frames[0]
    later = (frame for frame in frames if frame.time > first.time + SAME_TRANSMISSION)
    return any(frame.station == first.station and not frame.is_retry for frame in later)


def _is_for(frame: Sighting, stations: Collection[str | None]) -> bool:
    """Return whether a host with these MAC addresses has received a frame, and not only overheard or relayed it."""
    if frame.is_own or frame.target == TO_OTHER:
        return False
    return frame.is_broadcast or frame.target == TO_HOST or frame.target in stations or not stations


def _flow(identity: Identity) -> str:
    source_port, port = identity.ports or (0, 0)
    return f"{identity.source}.{source_port} > {identity.destination}.{port}"  # as tcpdump writes it


def _attributes(identity: Identity) -> dict[str, Value]:
    source_port, port = identity.ports or (0, 0)
    return {
        "kind": _flow(identity),
        "source": identity.source,
        "source_port": source_port,
        "destination": identity.destination,
        "port": port,
        "bytes": identity.size or 0,
    }
