"""Reads an experiment's tables of publications, receptions and subscriptions. All functions raise TraceError."""

import math
from collections.abc import Callable, Sequence
from itertools import repeat
from pathlib import Path

import numpy as np

from roamcast.experiments.imported.traffic import CLIENT, Publication, Reception, Subscription, Traffic
from roamcast.mobility import TraceError
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import TableOptions
from roamcast.mobility.io.tables.accounting import read_accounted
from roamcast.mobility.io.tables.column import MISSING, Column
from roamcast.mobility.io.tables.headings import DATE_HEADINGS, HOST_HEADINGS, TIME_HEADINGS, roles_by_heading
from roamcast.mobility.io.tables.table import Kind, Table, read_table
from roamcast.mobility.io.tables.times import read_moments
from roamcast.mobility.io.values import quote
from roamcast.node.filters import Constraint, Filter, FilterError, Value, parse
from roamcast.topologies.scenario.inputs import publications as logs
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.schema.imported import Imported

MAX_ROWS = 5_000_000
MAX_PAYLOAD = 2**40  # bytes
# Other tables take `id`, `sensor` and `name` for hosts too. Here they belong to the message.
_HOSTS = " ".join(heading for heading in HOST_HEADINGS.split() if heading.startswith(("host", "node", "station")))
_IDS = "id messageid msgid eventid packetid pktid uid uuid seq seqno seqnum sequence message msg event packet"
_SENDERS = "publisher sender source src from origin"
_RECEIVERS = "subscriber receiver destination dst dest to"
_SIZE_UNITS = {"b": 1.0, "byte": 1.0, "bytes": 1.0}
_SENT = "sent sentat sendtime txtime published publishedat"
_FLOWS = "flow flowid stream"

type Key = tuple[str, ...]  # the cells that identify a message


def _requiring(*roles: str) -> Callable[[dict[str, int], Sequence[str]], dict[str, int]]:
    return lambda index, headings: index if index.keys() >= set(roles) else {}


def _select_publications(index: dict[str, int], headings: Sequence[str]) -> dict[str, int]:
    return logs.KIND.select(index, headings) if "id" in index else {}


_PUBLICATIONS = Kind(
    roles=roles_by_heading(
        {
            "time": f"{_SENT} {TIME_HEADINGS}",
            "date": DATE_HEADINGS,
            "host": f"{_HOSTS} {_SENDERS} device",
            "id": _IDS,
            "destination": _RECEIVERS,
            "bytes": "bytes size length payloadbytes payloadsize",
            "flow": _FLOWS,
            "topic": "topic",
        }
    ),
    select=_select_publications,
    missing="named time, host and id",
    hint="expected a header such as time,host,id,destination,bytes",
    optional=("destination",),
    may_have_totals=False,
    max_rows=MAX_ROWS,
)
_RECEPTIONS = Kind(
    roles=roles_by_heading(
        {
            "time": f"received receivedat receivetime recvtime rxtime delivered arrival {TIME_HEADINGS}",
            "date": DATE_HEADINGS,
            "host": f"{_HOSTS} {_RECEIVERS} device",
            "id": _IDS,
            "source": _SENDERS,
            "flow": _FLOWS,
            "topic": "topic",
            "client": "client",
            "sent": _SENT,  # known, and taken from the publications
        }
    ),
    select=_requiring("time", "host", "id"),
    missing="named time, host and id",
    hint="expected a header such as time,host,id,source",
    optional=("time", "sent"),
    may_have_totals=False,
    max_rows=MAX_ROWS,
)
_SUBSCRIPTIONS = Kind(
    roles=roles_by_heading(
        {
            "host": f"{_HOSTS} subscriber receiver device",
            "filter": "filter",
            "topic": "topic",
            "client": "client",
            "start": f"start starttime begin since from subscribed up {TIME_HEADINGS}",
            "end": "end endtime stop until to unsubscribed down",
        }
    ),
    select=_requiring("host"),
    missing="for a host and what it wanted",
    hint="expected a header such as host,topic or host,filter,start,end",
    optional=("start", "end"),
)


def read_traffic(imported: Imported) -> Traffic:
    """Return the publications and receptions of two tables."""
    assert imported.publications
    assert imported.receptions
    sent = _read(imported.publications, imported.publications_options, _PUBLICATIONS)
    received = _read(imported.receptions, imported.receptions_options, _RECEPTIONS)
    if not sent.lines:
        raise TraceError(sent.path, None, "found no publication; add rows below the header")
    traffic = Traffic()
    _add_publications(traffic, sent, imported.filter or "")
    _add_receptions(traffic, received, _find_publications(sent, received))
    _check_destinations(traffic, sent)
    _describe(traffic, sent, "publications")
    _describe(traffic, received, "receptions")
    return traffic


def add_subscriptions(traffic: Traffic, imported: Imported) -> None:
    """Add the rows of the table of subscriptions. Clients count only if the receptions name them too."""
    assert imported.subscriptions
    path = Path(imported.subscriptions)
    options = (imported.subscriptions_options or TableOptions()).for_table()
    table = read_table(path, Source(path, (path,), options), _SUBSCRIPTIONS)
    if table.unused and not options.columns:
        found = f"found the column {quote(next(iter(table.unused.values())))}, which could say what a host wanted"
        raise table.error(f"{found}; write that as filter, start and end, or set it aside with {table.columns_key()}")
    has_clients = "client" in table.columns and any(row.client != CLIENT for row in traffic.receptions)
    clients = table.columns["client"].cells if has_clients else repeat(CLIENT)
    hosts = _hosts(traffic, table.columns["host"])
    starts = _edges(table, "start", -math.inf)
    ends = _edges(table, "end", math.inf)
    if "end" in table.columns:
        table.columns["end"].refuse(ends < starts, "expected a time after the start")
    filters = _filters(table, traffic.publications)
    traffic.subscriptions += map(Subscription, hosts, filters, starts.tolist(), ends.tolist(), clients)
    _describe(traffic, table, "subscriptions")


def _read(name: str, options: TableOptions | None, kind: Kind) -> Table:
    path = Path(name)
    return read_accounted(path, Source(path, (path,), (options or TableOptions()).for_table()), kind)


def _describe(traffic: Traffic, table: Table, rows: str) -> None:
    traffic.notes.append("; ".join([f"{table.path.name}: {len(table.lines):,} {rows}", *table.source.phrases()]))
    traffic.warnings += table.source.warnings


def _hosts(traffic: Traffic, column: Column, is_optional: bool = False) -> list[str]:
    """Return a column's names, with "" for a missing one, and note the new ones."""
    names = ["" if cell in MISSING else _whole(cell) for cell in column.cells]
    if not is_optional:
        column.refuse(np.array([not name for name in names]), "expected a host")
    first_lines = dict(zip(reversed(names), reversed(column.lines)))
    for name, line in first_lines.items():
        if name:
            traffic.hosts.setdefault(name, f"{column.path}:{line}")
    return names


def _whole(cell: str) -> str:
    """Return a cell without the ".0" that pandas adds to the integers of a column with gaps."""
    return cell[:-2] if cell.endswith(".0") and cell[:-2].isdecimal() else cell


def _moments(traffic: Traffic, table: Table, hosts: Sequence[str]) -> np.ndarray:
    times = read_moments(table, "time", hosts)
    traffic.is_dated |= times.is_dated
    traffic.is_clock |= times.is_clock
    return times.seconds


def _add_publications(traffic: Traffic, table: Table, filters: str) -> None:
    columns = table.columns
    hosts = _hosts(traffic, columns["host"])
    times = columns["time"].require(_moments(traffic, table, hosts))
    payloads = np.zeros(len(hosts))
    if "bytes" in columns:
        payloads = columns["bytes"].require(table.measures(columns["bytes"], _SIZE_UNITS))
        columns["bytes"].refuse((payloads < 0) | (payloads > MAX_PAYLOAD) | (payloads % 1 > 0), "expected a size")
    else:
        traffic.unmeasured.add("payloads")
    destinations = [""] * len(hosts)
    if "destination" in columns:
        destinations = _hosts(traffic, columns["destination"], is_optional=True)
    attributes = _attributes(table, filters)
    rows = zip(times.tolist(), hosts, payloads.astype(int).tolist(), destinations, *attributes.values())
    for time, host, payload, destination, *values in rows:
        event = {name: value for name, value in zip(attributes, values) if value is not None}
        traffic.publications.append(Publication(time, host, event, payload, (destination,) if destination else None))


def _attributes(table: Table, filters: str) -> dict[str, Sequence[Value | None]]:
    """Return the values of each attribute in all rows. The id and the topic are text, whatever they look like."""
    attributes: dict[str, Sequence[Value | None]] = {}
    for role in ("id", "topic"):
        if role in table.columns:
            attributes[role] = list(map(_whole, table.columns[role].cells))
    if typed := [column for role, column in table.columns.items() if role.isdecimal() or role in ("flow", "bytes")]:
        try:
            attributes.update(logs.read_attributes(table, typed, filters))
        except InputError as error:
            raise table.error(f"found {error}") from None
    return attributes


def _find_publications(sent: Table, received: Table) -> list[int | None]:
    """Return the row of each reception's publication. A message is known by its id and all that both tables say."""
    shared = [role for role in ("id", "flow", "topic") if role in sent.columns and role in received.columns]
    sent_roles = [*shared, "host"] if "source" in received.columns else shared
    received_roles = [*shared, "source"] if "source" in received.columns else shared
    keys = _keys(sent, sent_roles)
    if len(set(keys)) < len(keys) and "destination" in sent.columns:  # Each flow numbers its own messages.
        keys = _keys(sent, [*sent_roles, "destination"])
        received_roles = [*received_roles, "host"]
    rows: dict[Key, int] = {}
    for row, key in enumerate(keys):
        if (first := rows.setdefault(key, row)) != row:
            remedy = "give each message its own id, or add the columns source and flow to tell them apart"
            raise sent.columns["id"].error_in(row, f"line {sent.lines[first]} has the same message, so {remedy}")
    return list(map(rows.get, _keys(received, received_roles)))


def _keys(table: Table, roles: Sequence[str]) -> list[Key]:
    return list(zip(*(map(_whole, table.columns[role].cells) for role in roles)))


def _add_receptions(traffic: Traffic, table: Table, publications: Sequence[int | None]) -> None:
    hosts = _hosts(traffic, table.columns["host"])
    times = _moments(traffic, table, hosts).tolist() if hosts else []
    clients = table.columns["client"].cells if "client" in table.columns else repeat(CLIENT)
    unknown = []
    for row, (time, host, index, client) in enumerate(zip(times, hosts, publications, clients)):
        if math.isnan(time):
            table.source.count("rows without a time read as losses")
        elif index is None:
            unknown.append(row)
        else:
            publication = traffic.publications[index]
            traffic.receptions.append(Reception(time, host, index, client))
            traffic.transits.append((publication.host, host, publication.time, time))
    if unknown and not traffic.receptions:
        hint = "no reception has a publication, so write the ids, sources and flows of both tables in one way"
        raise table.columns["id"].error_in(unknown[0], hint)
    if unknown:
        first = f"{table.path.name}:{table.lines[unknown[0]]}"
        traffic.warn(f"{len(unknown):,} receptions have no publication, and are left out; the first is {first}")


def _check_destinations(traffic: Traffic, table: Table) -> None:
    """Refuse a destination such as an address or `broadcast`, all of whose messages would count as lost."""
    hosts = {row.host for row in traffic.publications} | {row.host for row in traffic.receptions}
    for reception in traffic.receptions:
        receivers = traffic.publications[reception.publication].receivers
        if receivers and receivers[0] not in hosts:
            problem = f"no such host has any row, but {quote(reception.host)} received the message"
            remedy = "write the name of a host, or nothing for a broadcast"
            raise table.columns["destination"].error_in(reception.publication, f"{problem}, so {remedy}")


def _edges(table: Table, role: str, default: float) -> np.ndarray:
    if role not in table.columns or not table.columns[role].shapes:
        return np.full(len(table.lines), default)
    seconds = read_moments(table, role).seconds
    return np.where(np.isnan(seconds), default, seconds)


def _filters(table: Table, publications: Sequence[Publication]) -> list[Filter]:
    """Return the filter of each row, from its columns `filter` and `topic`."""
    texts = table.columns["filter"].cells if "filter" in table.columns else repeat("", len(table.lines))
    topics = table.columns["topic"].cells if "topic" in table.columns else repeat("")
    if "topic" in table.columns and "topic" not in publications[0].attributes:
        raise table.error('found topics, but the publications have none; write a filter such as kind = "temp"')
    known = list(dict.fromkeys(name for publication in publications for name in publication.attributes))
    filters = []
    for row, (text, topic) in enumerate(zip(texts, topics)):
        if {"#", "+"} & set(topic.split("/")):
            raise table.columns["topic"].error_in(
                row, 'in place of a wildcard, write a filter such as topic prefix "a/"'
            )
        try:
            constraints = parse(text).constraints if text else ()
        except FilterError as error:
            raise table.columns["filter"].error_in(row, str(error)) from None
        if unknown := [one.name for one in constraints if one.name not in known]:
            choices = ", ".join(map(quote, known))
            raise table.columns["filter"].error_in(row, f"no publication has {quote(unknown[0])}; use one of {choices}")
        on_topic = [Constraint("topic", "=", (_whole(topic),))] if topic else []
        filters.append(Filter([*constraints, *on_topic]))
    return filters
