"""Reassembly of fragmented IP packets (RFC 791, section 3.2; RFC 8200, section 4.5)."""

from collections.abc import Hashable

from roamcast.analysis.captures.transport import Ports

MAX_PACKETS = 64  # incomplete packets; the oldest is evicted
MAX_FRAGMENTS = 128  # per packet


class Reassembler:
    """Collects the fragments of one capture, in any order."""

    def __init__(self) -> None:
        self._pending: dict[Hashable, dict[int, tuple[bytes, bool]]] = {}
        self._ports: dict[Hashable, Ports] = {}

    def share_ports(self, key: Hashable, ports: Ports | None) -> Ports | None:
        """Remember the `ports` that only the first fragment of packet `key` has, and return them for later ones."""
        if ports is None:
            return self._ports.get(key)
        self._ports.pop(key, None)  # a reused key counts as new
        self._ports[key] = ports
        if len(self._ports) > MAX_PACKETS:
            del self._ports[next(iter(self._ports))]
        return ports

    def add(self, key: Hashable, offset: int, more: bool, data: bytes) -> bytes | None:
        """Add the fragment at byte `offset` of packet `key`. Return the packet's payload once it is complete."""
        fragments = self._pending.setdefault(key, {})
        if data and len(fragments) < MAX_FRAGMENTS:
            fragments[offset] = data, more
        if len(self._pending) > MAX_PACKETS:
            del self._pending[next(iter(self._pending))]
        payload = b""
        while len(payload) in fragments:
            data, more = fragments[len(payload)]
            payload += data
            if not more:
                del self._pending[key]
                return payload
        return None
