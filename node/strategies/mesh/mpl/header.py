"""The data that travels with each event of `mpl` and `shortest_path`."""

from typing import NamedTuple


class Header(NamedTuple):
    """Tells the receiver why and for whom this copy was sent.

    Attributes:
        is_repair: Whether the copy answers a request. With targets, whether it is late for any reason.
        targets: The hosts to which a unicast of `shortest_path` must go on. A flooded copy has none.
        is_fallback: Whether the event is flooded for lack of a route, and thus counts as recovery.
    """

    is_repair: bool
    targets: tuple[int, ...] = ()
    is_fallback: bool = False
