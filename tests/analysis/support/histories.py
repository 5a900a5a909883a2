"""Hand-written tables of an analysed run, with a repair, a handoff and their messages, for `analysis.sequences`."""

from collections.abc import Sequence
from pathlib import Path

import pyarrow as pa

from roamcast.analysis.captures.messages import Message, Unwrapper
from roamcast.analysis.io.run import read
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.sequences.replacements import History, Replacement
from roamcast.node.schema.description import current_wire
from tests.analysis.support.rundirs import Log

END = 60.0  # s; the run's duration
DEADLINE = 10.0  # s
WINDOW = (5.0, END - DEADLINE)
OLD_LINK = "2-4.0000001f"
NEW_LINK = "3-4.00000020"

_TIMES = {"lost": 8.0, "noticed": 8.5, "restored": 9.0, "since": 7.9}
REPAIR = Replacement(
    "repair", number=1, host=4, old_peer=2, new_link=(4, 3), old_link_id=OLD_LINK, new_link_id=NEW_LINK, **_TIMES
)
HANDOFF = Replacement("handoff", number=1, host=5, old_peer=0, new_link=(5, 2), attached=8.75, until=12.0, **_TIMES)


def make_history(folder: Path, node: dict | None = None, roam: Sequence[int] = (), **tables: list[dict]) -> History:
    """Return the history of the hosts h0 to h6, with these rows by table. Omitted columns are null."""
    log = Log(7, END, warm_up=WINDOW[0], deadline=DEADLINE)
    log.scenario["node"] |= node or {}
    log.scenario["workload"] = {"roam": list(roam)}
    run = read(log.write(folder / "run"))
    stored = RunTables(run.tables, "made")
    for name, rows in tables.items():
        stored.write(name, pa.Table.from_pylist(rows, arrow_schema(name)))
    return History(run, stored, run.window)


def rows(columns: str, *values: tuple) -> list[dict]:
    """Return a row for each tuple, which has the values of the named columns."""
    return [dict(zip(columns.split(), row, strict=True)) for row in values]


def sent(t: float, sender: int, to: int | None, name: str, **fields: object) -> Message:
    """Return the first transmission of a message, which its recipient gets. Nobody gets a broadcast (`to` is None)."""
    recipients = None if to is None else (to,)
    event = Unwrapper(current_wire()).event(fields)
    return Message(t, sender, recipients, recipients or (), name, fields, first_sent=t, event=event)


def lost(message: Message) -> Message:
    return message._replace(received=())


def repeated(message: Message, t: float) -> Message:
    return message._replace(t=t)
