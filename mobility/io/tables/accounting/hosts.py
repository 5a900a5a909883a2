"""Accounts for the columns that could say whose row it is."""

from collections.abc import Callable
from typing import NoReturn

from roamcast.mobility.io.tables.accounting.evidence import determines, doubt, first_times, is_unique, varies
from roamcast.mobility.io.tables.column import Column
from roamcast.mobility.io.tables.headings import HOST_HEADINGS, name_in, words_in
from roamcast.mobility.io.tables.table import Table
from roamcast.mobility.io.values import quote

type HostOf = Callable[[str], int | None]  # the scenario's host with a name or an id, if there is one

HEADINGS = HOST_HEADINGS.split()
RUNS = "run runid trial seed replication repetition experiment scenario".split()
_PARTS = ("interface", "iface", "port", "service", "process")
_CERTAIN = {"host", "hostname", "node", "nodename", "publisher"}  # within a heading, unlike "sensor" or "device"
_ORIGINS = {"source", "src", "sender", "from", "origin"}
_LABELS = ("id", "uid", "name")  # these headings may stand above the labels of rows as well as above hosts


def settle(table: Table, host_of: HostOf | None) -> None:
    """Choose among the columns that could name the hosts. Raises TraceError."""
    role = next((role for role in ("node", "host") if role in table.columns), None)
    if role is None or first_times(table) is None:
        return
    for position, rival in list(table.spare.items()):
        hosts = table.columns[role]
        has_heading = bool(name_in(rival.heading, HEADINGS))
        labels_rows = bool(name_in(hosts.heading, _LABELS)) and is_unique(hosts)
        if host_of and not (has_heading or labels_rows) and _could_replace(hosts, rival, host_of):
            _refuse_rival(table, position, role)
        if not (has_heading or labels_rows) or not rival.shapes:
            continue
        if host_of is None:  # the table itself names the hosts, so it only matters which rows belong together
            if has_heading and labels_rows and not is_unique(rival) and _has_one_row_at_a_time(table, rival):
                table.use(position, role)
            continue
        pairs = set(zip(hosts.cells, rival.cells))
        if all(host_of(host) == host_of(name) is not None for host, name in pairs):
            continue
        are_names = any(host_of(name) is not None and not name.isdecimal() for _, name in pairs)
        are_numbers = all(host.isdecimal() for host, _ in pairs)
        are_aliases = are_numbers and are_names and has_heading and determines(hosts, rival)
        is_second_host = has_heading and are_names and not are_numbers and not table.roles[position]
        if are_aliases and labels_rows:
            table.use(position, role)
        elif (
            are_aliases
            or is_second_host
            or (labels_rows and are_numbers and (are_names or (has_heading and not is_unique(rival))))
        ):
            doubt(table, position, f"name the hosts in place of {quote(hosts.heading)}", {role: "that"})


def _could_replace(hosts: Column, rival: Column, host_of: HostOf) -> bool:
    """Return whether each cell of `rival` is a host's name, while `hosts` may as well be the parts of a host."""
    if words_in(hosts.heading) & _CERTAIN or not rival.is_complete:
        return False
    if not (words_in(rival.heading) & _ORIGINS or all(map(str.isdecimal, hosts.shapes))):
        return False
    if any(name.isdecimal() or host_of(name) is None for name in rival.cells):
        return False
    return any(host_of(host) != host_of(name) for host, name in set(zip(hosts.cells, rival.cells)))


def _refuse_rival(table: Table, position: int, role: str) -> NoReturn:
    """Refuse a second column of hosts. In a log, both choices keep the other column as an attribute."""
    hosts = table.columns[role]
    meaning = f"name the hosts in place of {quote(hosts.heading)}"
    if not table.roles[position]:
        doubt(table, position, meaning, {role: "that"})
    found = f"found the column {quote(table.spare[position].heading)}, which could {meaning}"
    replaced = table.columns_key({position: role, role: hosts.heading})
    raise table.error(f"{found}; use {replaced} for that, or {table.columns_key()} if it is an attribute")


def _has_one_row_at_a_time(table: Table, hosts: Column) -> bool:
    times = first_times(table)
    return times is None or len(set(zip(hosts.cells, times.cells))) == len(table.lines)


def settle_runs(table: Table, position: int) -> None:
    """Refuse a table that has the same hosts in several experiments, or states of their parts. Raises TraceError."""
    column = table.spare[position]
    has_states = table.columns.keys() >= {"node", "state"}
    if has_states and name_in(column.heading, _PARTS) and not determines(table.columns["node"], column):
        doubt(table, position, "tell a host's parts apart", advice="keep the rows of one")
    if name_in(column.heading, RUNS) and varies(column):
        doubt(table, position, "tell several experiments apart", advice="keep the rows of one")
