"""The words that a field of a record can hold, for each field that holds one of a few.

`collect` and the analysis name any other word: what counts by it would be counted wrongly, or not at all. A test holds
this list against records.toml and the node's code.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from functools import cache
from typing import Any

from roamcast.node.schema import messages
from roamcast.node.schema.codes import DROPPED, LINK_LOST

SHOWN = 16  # characters of an unknown word
# What ends a channel or a neighbor also ends whatever uses it.
_CHANNEL = "channel reset overflow malformed out_of_sync forged"
_NEIGHBOR = "silent one_way restarted channel"
_FALLBACK = "link_lost timeout overflow"
_SESSION = "stopped left idle expired restarted unclaimed room"
_STATE = "up down gone"
REJECTIONS = ("unsigned", "signed_elsewhere", "unknown_signer", "unchecked", "bad_signature")  # among DROPPED
FLOOD_RATE = "flood_rate"  # `name` of the `limit_reached` that the analysis tells apart


@cache
def words() -> dict[str, dict[str, frozenset[str]]]:
    """Kind -> field -> its words. `a.b` is the field b of each item in the list a."""
    told: dict[str, dict[str, str | Collection[str]]] = {
        "event_dropped": {"reason": "link_lost overflow hops"},
        "event_rejected": {"reason": REJECTIONS},
        "neighbor_down": {"reason": _NEIGHBOR},
        "link_lost": {"reason": LINK_LOST},
        "link_replaced": {"role": "old_near old_far new_near new_far on_path"},
        "repair_started": {"cause": "repair merge"},
        "repair_ended": {"cause": "repair merge", "outcome": "joined elected refused timeout"},
        "link_fading": {"cause": "signal beacons retries parent"},
        "unsubscriptions_processed": {"cause": "timer flush rec abandoned broken"},
        "link_activated": {"cause": "informed shared no_path timeout refused broken"},
        "path_refused": {"reason": "busy gone unknown no_path large timeout broken late"},
        "path_broken": {"reason": "link told timeout"},
        "exchange_ended": {"outcome": f"done busy no_path refused {_FALLBACK}"},
        "order_given_up": {"reason": f"queue_full {_FALLBACK}"},
        "moved_out": {"reason": f"unanswered silent restarted better asked stopped {_CHANNEL}"},
        "publication_dropped": {"reason": "bytes age stopped"},
        "session_away": {"reason": f"moved_out silent digest superseded {_CHANNEL}"},
        "session_closed": {"reason": _SESSION},
        "handoff": {"outcome": "fetched unknown abandoned"},
        "buffer_dropped": {"reason": f"bytes age broker_stopped {_SESSION}"},
        "corrupted": {"what": "tables clients flags clocks messages restart"},
        "queue_overflow": {"message": messages()},
        "traffic": {"sent.type": messages(), "received.type": messages(), "dropped.reason": DROPPED},
        "interface": {"state": _STATE},
        "host_down": {"how": "stop crash died"},
        "host_interface": {"state": _STATE},
    }
    return {
        kind: {name: frozenset(known.split() if isinstance(known, str) else known) for name, known in fields.items()}
        for kind, fields in told.items()
    }


def named(kind: str, field: str, word: str) -> str:
    """An unknown word, for a note."""
    return f"{kind}.{field} {word[:SHOWN]!a}"


def unknown(record: Mapping[str, Any]) -> Iterator[str]:
    """The unknown words, `named`, in a record that has the fields of its kind."""
    for field, known in words().get(record["kind"], {}).items():
        outer, _, inner = field.partition(".")
        found = [item[inner] for item in record[outer]] if inner else [record[outer]]
        yield from (named(record["kind"], field, word) for word in found if word not in known)
