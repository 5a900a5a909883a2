"""The words that the enumerated fields of records may hold, and the search for others."""

from collections.abc import Collection
from functools import cache

from roamcast.node.schema.record_values import (
    DROPPED,
    GAP_REASONS,
    LEFT_TREE,
    LINK_LOST,
    PURPOSES,
    REJECTIONS,
    message_families,
    schema_type,
)

# A reason for closing a channel or dropping a neighbor also appears in the records of its users.
_CHANNEL = "channel reset overflow malformed out_of_sync"
_NEIGHBOR = "silent one_way restarted channel idle"
_FALLBACK = "link_lost timeout overflow"
_SESSION = "stopped left idle expired restarted unclaimed evicted"
_STATE = "up down gone"


@cache
def enumerations() -> dict[str, dict[str, frozenset[str]]]:
    """Return the allowed values by record kind and field. `a.b` is the field b of each item in the list a."""
    allowed: dict[str, dict[str, str | Collection[str]]] = {
        "event_dropped": {"reason": "link_lost overflow congestion hops"},
        "event_rejected": {"reason": REJECTIONS},
        "gap": {"reason": GAP_REASONS},
        "neighbor_down": {"reason": _NEIGHBOR},
        "mode_changed": {"mode": "broadcast", "cause": LEFT_TREE},
        "link_lost": {"reason": LINK_LOST},
        "link_replaced": {"role": "old_near old_far new_near new_far on_path"},
        "repair_started": {"cause": "repair merge"},
        "repair_ended": {"cause": "repair merge", "outcome": "joined elected refused timeout"},
        "adopted": {"procedure": "local global root merge"},
        "link_fading": {"cause": "signal beacons retries parent"},
        "unsubscriptions_processed": {"cause": "timer flush rec abandoned broken"},
        "link_activated": {"cause": "informed shared no_path timeout refused broken"},
        "path_refused": {"reason": "busy gone unknown no_path large timeout broken late"},
        "path_broken": {"reason": "link neighbor timeout"},
        "exchange_ended": {"outcome": f"done busy no_path refused {_FALLBACK}"},
        "ordering_abandoned": {"reason": f"queue_full {_FALLBACK}"},
        "device_detached": {
            "reason": f"unanswered silent restarted better_broker broker_stopping requested stopped {_CHANNEL}"
        },
        "publication_dropped": {"reason": "bytes age stopped"},
        "session_suspended": {"reason": f"device_detached silent digest superseded broker_stopping {_CHANNEL}"},
        "session_closed": {"reason": _SESSION},
        "handoff": {"outcome": "fetched unknown abandoned"},
        "buffer_dropped": {"reason": f"bytes age broker_stopped {_SESSION}"},
        "part_declared": {"what": "message record"},
        "part_phase": {"part": PURPOSES},
        "corrupted": {"what": "tables clients flags clocks messages restart"},
        "queue_overflow": {"message": message_families()},
        "traffic": {"sent.type": message_families(), "received.type": message_families(), "dropped.reason": DROPPED},
        "interface": {"state": _STATE},
        "host_down": {"cause": "stop crash died unknown"},
        "host_interface": {"state": _STATE},
        "radio_transmissions": {"message": message_families()},
        "radio_dropped": {"reason": "overflow host_down"},
    }
    return {
        kind: {name: frozenset(known.split() if isinstance(known, str) else known) for name, known in fields.items()}
        for kind, fields in allowed.items()
    }


def unknown_values(record):
    """Yield a description of each unknown enumerated value in a well-formed record."""
    for field, known in enumerations().get(record["kind"], {}).items():
        outer, _, inner = field.partition(".")
        found = [item[inner] for item in record[outer]] if inner else [record[outer]]
        if inner == "type":
            found = list(map(schema_type, found))
        yield from (f"{record['kind']}.{field} {value[:16]!a}" for value in found if value not in known)
