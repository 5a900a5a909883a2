"""The options --area and --position of `pub` and `sub`."""

from __future__ import annotations

import argparse
from functools import partial
from typing import TYPE_CHECKING

from roamcast.cli.console import warn
from roamcast.cli.errors import UserError
from roamcast.cli.hosts import NodeArguments

if TYPE_CHECKING:
    from roamcast.node.client import Client


class LocationArguments(NodeArguments):
    area: tuple[float, ...] | None = None
    position: tuple[float, float] | None = None


def add_location_options(parser: argparse.ArgumentParser, area_help: str) -> None:
    """Add --area and --position."""
    parser.add_argument(
        "--area", type=partial(_parse, "area"), metavar="XMIN,YMIN,XMAX,YMAX", help=f"{area_help}, in meters"
    )
    parser.add_argument(
        "--position", type=partial(_parse, "position"), metavar="X,Y", help="first set the node's position, in meters"
    )


def _parse(option: str, text: str) -> tuple[float, ...]:
    from roamcast.node.filters import FilterError
    from roamcast.node.filters.location.attributes import parse_area, parse_point

    try:
        return parse_area(text) if option == "area" else parse_point(text)
    except FilterError as error:
        raise UserError(f"--{error}") from None


def apply_location(client: Client, args: LocationArguments) -> None:
    """Set the node's position, if given. Warn about an area in an emulation without positions. Raises ClientError."""
    if args.position is not None:
        client.set_position(*args.position)
    elif args.area is not None and args.live is not None and client.status()["position"] is None:
        warn("the nodes of this run have no positions, so none is in the area; run with --set workload.positions=true")
