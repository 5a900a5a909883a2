"""The conditions under which an event may have a hop limit (docs/how-to/simulate/location.md).

Such an event is for the hosts that are near at its publication. So no log keeps it, and no host carries it.
"""

from typing import Final

from roamcast.node.config import NodeConfig

# The event's attributes and payload take at most this many bytes. They travel in broadcasts, and a receiver rarely gets
# more than four fragments in a row.
MAX_LIMITED_BYTES: Final = 4096


def why_refused(config: NodeConfig, size: int, is_retained: bool) -> str | None:
    """Return why an event with `size` bytes of attributes and payload cannot have a hop limit, and the remedy."""
    if key := config.supplier_of("unlimited"):
        return (
            f'found it with node.{key} = "{getattr(config, key)}", which reaches hosts beyond any limit; '
            f"leave it out, or choose another {key}"
        )
    if is_retained:
        return "found it for a retained value, which every node keeps; leave out one of the two"
    if size > MAX_LIMITED_BYTES:
        return (
            f"found it for {size} bytes of attributes and payload; expected at most {MAX_LIMITED_BYTES}, so split the "
            "event or leave the limit out"
        )
    return None
