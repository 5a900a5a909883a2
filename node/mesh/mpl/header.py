"""The data that travels with each event of `mpl` and `shortest_path`."""

from __future__ import annotations

from typing import NamedTuple


class Header(NamedTuple):
    is_repair: bool  # or, with targets, any late copy
    targets: tuple[int, ...] = ()  # of a unicast of the strategy `shortest_path`
    is_fallback: bool = False  # flooded for lack of a route, and thus recovery
