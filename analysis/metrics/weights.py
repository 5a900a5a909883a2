"""Message weights for the normalized cost: table II of cugola-frey-murphy-picco-dynamic-topology."""

from typing import NamedTuple


class Weight(NamedTuple):
    """The cost of a message, and of each filter or filter hash in it (the paper's "pattern")."""

    per_message: float = 0
    per_filter: float = 0


# By type in node/schema/messages.toml. The paper sends one SUB or UNSUB per filter.
PAPER_WEIGHTS = {
    "SUB": Weight(per_filter=1),
    "UNSUB": Weight(per_filter=1),
    "EVENT": Weight(per_message=1),  # if misrouted
    "FLUSH": Weight(per_message=0.1),
    "INFORMED_ACTIVATE": Weight(per_filter=1),  # the paper's ACTIVATE
    "REC": Weight(per_filter=1),
    "REC_ACK": Weight(per_message=0.1),
}
# Our own messages follow the paper's rule: a filter costs 1, and a message without filters 0.1.
WEIGHTS = {
    **PAPER_WEIGHTS,
    "SUB_FLUSH": Weight(per_message=0.1, per_filter=1),
    **dict.fromkeys(("RESERVE", "RESERVED", "BROKEN", "PATH_REFUSED", "LOC"), Weight(per_message=0.1)),
    **dict.fromkeys(("SNAPSHOT", "ADV", "UNADV", "ADV_SNAPSHOT"), Weight(per_filter=1)),
    "TAGGED_EVENT": PAPER_WEIGHTS["EVENT"],
}
