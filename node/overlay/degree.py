"""The limit on a broker's tree links (`max_links`; the papers have none). It bounds the memory of tables and queues."""

from __future__ import annotations

from roamcast.node.interfaces import LocalNode


def can_add_link(host: LocalNode, links: int) -> bool:
    """Return whether a broker with this many links may open another, and record a refusal."""
    if links < host.config.max_links:
        return True
    host.limiter.limit_reached("max_links", host.config.max_links)
    return False
