"""Fixed hosts and groups: adding them to a scenario's hosts, and combining their movement with that of [mobility].

A "follower" is a host that moves according to [mobility], because it has neither a position nor a group's model.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from random import Random
from typing import Any

import numpy as np
from pydantic import TypeAdapter, ValidationError

from roamcast.mobility import Movement, Trajectory
from roamcast.mobility.models import MODELS
from roamcast.mobility.models.model import AreaOrBox, corners
from roamcast.topologies.scenario.schema.groups import MAX_GROUP_SIZE, Group
from roamcast.topologies.scenario.schema.mobility import Static, Trace, kind_of
from roamcast.topologies.scenario.schema.run import Hosts

type Table = dict[str, Any]


def subtables(table: object) -> dict[str, Table]:
    """Return the tables inside an unvalidated value, by name."""
    return {name: inner for name, inner in table.items() if isinstance(inner, dict)} if isinstance(table, dict) else {}


def rows_of(value: object) -> list[tuple[int, Table]]:
    """Return the tables in an unvalidated list, with their indexes. A single table counts as a list of one."""
    rows = value if isinstance(value, list) else [value]
    return [(index, row) for index, row in enumerate(rows) if isinstance(row, dict)]


def add_hosts(hosts: Table, groups: object, explicit: set[str]) -> None:
    """Append fixed hosts with new names, and the members of groups with a `count`, to an unvalidated [hosts].

    `explicit` has the keys that the user wrote in [hosts]. An explicit list of names is complete, so a table under
    another name remains an error, and so does an id beyond an explicit count.
    """
    count = hosts.get("count", 0)
    if type(count) is not int or not 0 <= count <= MAX_GROUP_SIZE or not isinstance(hosts.get("names", []), list):
        return  # the schema reports these
    names = list(hosts.get("names", map(str, range(count))))
    before = len(names)
    for name, table in subtables(hosts.get("each")).items():
        is_new = name == str(len(names)) and "count" not in explicit if name.isdecimal() else True
        if is_new and name not in names and "names" not in explicit and table.keys() & {"position", "location"}:
            names.append(name)
    for name, group in subtables(groups).items():
        if "hosts" not in group and type(size := group.get("count")) is int and 0 < size <= MAX_GROUP_SIZE:
            prefix = name if "names" in hosts else ""
            group["hosts"] = [f"{prefix}{host}" for host in range(len(names), len(names) + size)]
            names += group["hosts"]
    if len(names) > before:
        hosts.pop("count", None)
        is_named = "names" in hosts or names != [str(host) for host in range(len(names))]
        hosts.update({"names": names} if is_named else {"count": len(names)})


def name_trace_members(hosts: Table, name: str, group: Table, trace_names: Sequence[str]) -> None:
    """Add the hosts of a group's trace to an unvalidated [hosts] and to the group, unless it lists its members.

    If one of their names is in use, all get the group's name in front, as in "cars:0".
    """
    count = hosts.get("count", 0)
    size = group.get("count", len(trace_names))
    if "hosts" in group or type(size) is not int or type(count) is not int or not 0 <= count <= MAX_GROUP_SIZE:
        return
    if not isinstance(names := hosts.get("names", list(map(str, range(count)))), list) or size > len(trace_names):
        return  # the checks report these
    members = list(trace_names[:size])
    if not set(members).isdisjoint(map(str, names)):
        members = [f"{name}:{member}" for member in members]
    hosts.pop("count", None)
    hosts["names"] = names + members
    group["hosts"] = members


def names_beside_trace(hosts: Table, trace_names: Sequence[str], count: int) -> list[str]:
    """Return a trace's names, with the ids of fixed hosts inserted if `count` exceeds the size of the trace."""
    names = list(trace_names)
    if count > len(names) and names != [str(host) for host in range(len(names))]:
        fixed = [key for key, table in subtables(hosts.get("each")).items() if table.keys() & {"position", "location"}]
        for key in sorted(filter(str.isdecimal, fixed), key=int):
            names.insert(min(int(key), len(names)), f"host{key}" if key in names else key)
    return names


def inherit_area(groups: object, mobility: object) -> None:
    """Give the area of [mobility] to each group's model that has none. Both tables are unvalidated.

    If only the groups have areas, [mobility] first gets the rectangle around them. A model that cannot fly gets the
    rectangle below a box.
    """
    if isinstance(mobility, dict) and "area" not in mobility and kind_of(mobility) in MODELS:
        if area := _enclosing_area(groups):
            mobility["area"] = area
    if isinstance(mobility, dict) and "area" in mobility:
        for group in subtables(groups).values():
            if model := MODELS.get(kind_of(group.get("mobility")) or ""):
                inherited = mobility["area"] if model.may_fly else _footprint(mobility["area"])
                group["mobility"].setdefault("area", inherited)


def _footprint(area: object) -> object:
    """Return the rectangle below an unvalidated box. Any other value stays as it is."""
    match area:
        case [x, y, _]:
            return [x, y]
        case [x_min, y_min, _, x_max, y_max, _]:
            return [x_min, y_min, x_max, y_max]
    return area


def _enclosing_area(groups: object) -> list[float] | None:
    """Return the rectangle around the valid areas of unvalidated groups, or None if there are none."""
    rectangles = []
    for group in subtables(groups).values():
        with suppress(ValidationError):  # the schema reports it
            area = TypeAdapter(AreaOrBox).validate_python(subtables(group).get("mobility", {}).get("area"))
            lowest, highest = corners(area)
            rectangles.append((*lowest[:2], *highest[:2]))
    if not rectangles:
        return None
    x_min, y_min, x_max, y_max = zip(*rectangles)
    return [min(x_min), min(y_min), max(x_max), max(y_max)]


def followers(count: int, hosts: Hosts, groups: Mapping[str, Group]) -> list[int]:
    """Return the ids of the hosts that move according to [mobility], in ascending order."""
    others = {int(host) for host, table in hosts.each.items() if table.position or table.location}
    others.update(*(group.hosts for group in groups.values() if group.mobility))
    return [host for host in range(count) if host not in others]


def assign_nodes(followers: Sequence[int], nodes: int) -> dict[int, int]:
    """Map each follower to one of the `nodes` of a trace, a model or a list of positions.

    Host k follows node k, so fixing one host does not move the others. If there are too few nodes for that, the
    followers take the nodes in order.
    """
    return dict(zip(followers, followers if max(followers, default=0) < nodes else range(nodes)))


def combine(
    base: Movement,
    names: Sequence[str],
    hosts: Hosts,
    groups: Mapping[str, Group],
    seed: int,
    traced: Mapping[int, Trajectory],
) -> Movement:
    """Return the movement of all hosts of a valid scenario, given that of [mobility] and those of the groups' traces.

    If any host has a height, the hosts without one are at z = 0.
    """
    nodes = assign_nodes(followers(len(names), hosts, groups), len(base))
    if len(nodes) == len(names):
        return base.first(len(names), names)
    paths = {host: base.trajectories[node] for host, node in nodes.items()} | dict(traced)
    for name, group in groups.items():
        if isinstance(group.mobility, Static):
            paths.update(zip(group.hosts, map(Trajectory.fixed, group.mobility.positions)))
        elif group.mobility and not isinstance(group.mobility, Trace):
            group_seed = Random(f"{seed}/group/{name}").getrandbits(63)
            movement = group.mobility.movement(len(group.hosts), base.duration, group_seed)
            paths.update(zip(group.hosts, movement.trajectories))
    for host, table in hosts.each.items():
        if table.position:
            paths[int(host)] = Trajectory.fixed(table.position)
        elif table.location and base.origin:
            paths[int(host)] = Trajectory.fixed(base.origin.to_meters(*np.array([table.location]).T)[0])
    dimensions = max(path.points.shape[1] for path in paths.values())
    trajectories = [paths[host].padded(dimensions) for host in range(len(names))]
    links = base.link_table and base.link_table.renumbered({node: host for host, node in nodes.items()})
    return base.replace(names=names, trajectories=trajectories, link_table=links)
