"""What a field of a record can hold, by its name, whatever the kind of the record: ranges of numbers, forms of texts.

records.toml has the types. Who reads logs that may be damaged or mixed up checks them by this: emulation/field/logs.py
line by line, as they came off a card, and analysis/records.py column by column. Both may know more, and refuse more.
No range may be narrower than what a hostile datagram can make a node write.
"""

from __future__ import annotations

import sys

LIFE = 1e8  # s, three years: longer than the datagrams of one life last, so no record of a life is of a later time
TABLE_POLL = 0.1  # s between two looks at a watched table, so a `table_changed` may be this late
ID, EPOCH = (0, 2**32 - 1), (1, 2**32 - 1)  # of a node, and of one of its lives; node/types.py
# of whole numbers that no range is for, as beyond 2**53 JSON's may be another's; of others
COUNT, NUMBER = (0, 2**53), (-1e15, 1e15)
OF_THE_WORLD = ("radio_", "host_")  # how the kinds begin that no node writes
# who they name
HOSTS = frozenset(
    ("from", "to", "host", "neighbor", "other", "leader", "parent", "giver", "broker", "device", "holder")
)
RANGES: dict[str, tuple[float, float]] = {
    **dict.fromkeys((*HOSTS, "counter", "turn", "crc"), ID),
    "epoch": EPOCH,
    "epochs": EPOCH,
    "hops": (0, 255),
    "depth": (0, 2**16),
    "wall": (0, 1e10),  # s of unix time: the year 2286
    **dict.fromkeys(("seconds", "away", "airtime"), (0, LIFE)),  # s
    # what others state: an attribute's number, an event's time, the estimates for a cycle
    **dict.fromkeys(("n", "published", "cost", "expected"), (-sys.float_info.max, sys.float_info.max)),
}

# The text forms of node/types.py, as far as a pattern tells; whole texts match. Of a node's own link the ids are in order
# besides; the links of TOLD are as a message named them.
_ID = r"(0|[1-9][0-9]{0,9})"
EVENT = rf"{_ID}\.([1-9][0-9]{{0,9}})\.(0|[1-9][0-9]{{0,15}})"
LINK = rf"{_ID}-{_ID}\.[0-9a-f]{{8}}"
HEX = r"([0-9a-f]{2})*"
TOLD = ("rid", "lost", "new")
FORMS = {"event": EVENT, "x": HEX, **dict.fromkeys(("link", "from", "to", *TOLD), LINK)}


def bounds(name: str, whole: bool) -> tuple[float, float]:
    """The least and the most that a number in a field of this name can be."""
    return RANGES.get(name) or (COUNT if whole else NUMBER)
