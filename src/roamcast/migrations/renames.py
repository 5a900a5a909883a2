"""What each format of runs has renamed, as data. `runs.py` applies it.

A table's key lists places, separated by spaces and under their new names. Its value maps old names to new ones.
"""

from collections.abc import Mapping
from typing import NamedTuple

type Names = Mapping[str, str]  # new by old


class Renames(NamedTuple):
    """The renames of one format. What it adds or removes needs no entry, except for a removed setting."""

    kinds: Names = {}  # of records
    fields: Mapping[str, Names] = {}  # by kinds
    values: Mapping[str, Names] = {}  # by "kind.field", or "kind.list.field"
    messages: Names = {}  # these are also renamed as values, in MESSAGE_VALUES
    message_fields: Mapping[str, Names] = {}  # by messages
    settings: Mapping[str, Mapping[str, str | None]] = {}  # by tables of a scenario; None: removed
    choices: Mapping[str, Names] = {}  # by "table.setting"


MESSAGE_VALUES = "traffic.sent.type traffic.received.type queue_overflow.message radio_transmissions.message"

_RECONFIGURATION_RECORDS = (
    "link_replaced link_abandoned repair_started repair_ended unsubscriptions_deferred unsubscriptions_processed "
    "link_activated path_reserved path_refused path_done path_broken"
)
_RECONFIGURATION_MESSAGES = (
    "ACTIVATE BROKEN FLUSH INFORMED_ACTIVATE JOIN PATH_REFUSED REC REC_ACK REPLACED RESERVE RESERVED RREQ SUB_FLUSH"
)
_LINK_MESSAGES = (
    "ABORT ACK ACTIVATE ALIVE ASK_PLACE ATTACH ATTACHED BEGIN END FADING GRANT GRAY LEAVE LOCK MOVED_OUT MOVE_OUT "
    "POINTER PROBE PROPOSE PROPOSED RELAYED RESET SEPARATOR SERVED TURN UNLOCK"
)

# By the first format with the new names.
RENAMES = {
    1: Renames(
        kinds={
            "continued": "segment_started",
            "handoff_waited": "handoff_wait_ended",
            "let_in": "device_admitted",
            "moved_in": "device_attached",
            "moved_out": "device_detached",
            "order_given_up": "ordering_abandoned",
            "records_limited": "records_lost",
            "refused": "limit_reached",
            "replayed": "backfilled",
            "session_away": "session_suspended",
            "table_healed": "table_resynced",
            "zone_cut": "zone_truncated",
        },
        fields={
            _RECONFIGURATION_RECORDS: {"rid": "reconfiguration_id"},
            "identity_conflict seed_reached datagram_heard contact_up contact_down": {"other": "peer"},
            "position clock": {"wall": "unix_time"},
            "machine_clock": {"zero": "monotonic_start"},
            "event_recovered event_carried event_rejected": {"giver": "received_from"},
            "tree_state": {"seeking": "repairing"},
            "link_replaced": {"lost": "lost_link", "new": "new_link"},
            "link_activated": {"held": "held_filters"},
            "exchange_started exchange_ended ordering_abandoned": {"new": "new_link", "old": "old_link_index"},
            "device_attached device_admitted device_detached session_opened session_closed handoff_wait_ended": {
                "turn": "attach_sequence",
                "holders": "previous_brokers",
                "away": "detached_seconds",
                "waited": "timed_out",
            },
            "handoff": {"holder": "previous_broker", "asked": "stop_requests"},
            "backfilled": {"left": "skipped"},
            "limit_reached": {"what": "name"},
            "settings_differ": {"setting": "key"},
            "segment_started": {"piece": "segment", "carried": "repeated_lines"},
            "host_down": {"how": "cause"},
        },
        values={
            "link_lost.reason": {"far_end": "peer_repairing", "other_end": "peer_repairing"},
            "path_broken.reason": {"told": "neighbor"},
            "device_detached.reason": {"better": "better_broker", "asked": "requested"},
            "session_suspended.reason": {"moved_out": "device_detached"},
            "session_closed.reason buffer_dropped.reason": {"room": "evicted"},
            "limit_reached.name": {"flooded events to repeat, a second": "flood_rate"},
            "event_rejected.reason traffic.dropped.reason": {"signed_elsewhere": "unknown_group_key"},
            "traffic.dropped.reason": {
                "flooded": "recovery_limit",
                "intricate_zone": "zone_too_complex",
                "many_places": "place_rate_limit",
                "many_scouts": "scout_rate_limit",
                "not_its_own": "wrong_publisher",
                "out_of_turn": "unexpected_exchange_step",
                "too_much": "handoff_too_large",
                "too_often": "handoff_rate_limit",
                "unasked": "unsolicited",
                "unproven": "unverified_sender",
            },
        },
        messages={
            "BACKFILL_REQUEST": "EVENT_REQUEST",
            "EVENT_FRAGMENT": "CHANNEL_EVENT_FRAGMENT",
            "FRAGMENT": "CHANNEL_FRAGMENT",
            "PART": "ROUTED_FRAGMENT",
            "STRATEGY_FRAGMENT": "BROADCAST_FRAGMENT",
        },
        message_fields={
            _RECONFIGURATION_MESSAGES: {"rid": "reconfiguration_id"},
            _LINK_MESSAGES: {"nonce": "link_token"},
            "HELLO": {"hearing": "heard_count"},
            "BEAT NEWS": {"check": "checksum", "standing": "tree_state"},
            "DATA ONCE CHANNEL_FRAGMENT": {"addressees": "recipients"},
            "CHANNEL_FRAGMENT ROUTED_FRAGMENT": {"piece": "data"},
            "SNAPSHOT ADV_SNAPSHOT INFORMED_ACTIVATE ROUTED_FRAGMENT": {"part": "index", "parts": "count"},
            "ACK": {"to": "recipient", "expected": "cumulative_ack", "beyond": "sack"},
            "EVENT TAGGED_EVENT PROPOSED": {"hops": "hop_count"},
            "RREQ RREP OFFER": {"hops": "route", "far": "neighbor"},
            "ATTACH STOP": {"turn": "attach_sequence", "holders": "previous_brokers", "way": "tree_path"},
            "SETTLED": {"holder": "broker"},
        },
        settings={
            "run": {"capture_most": "capture_limit"},
            "mobility": {"unsorted": None},
            "node": {"replay_window": "backfill_window", "flood_beacons": "force_beacons"},
        },
        choices={"mobility.model": {"outside": "plugin"}},
    ),
}


def successor_of_setting(table: str, key: str) -> str | None:
    """Return today's name of a key of a scenario's table, or None if no release has renamed it."""
    for renames in RENAMES.values():
        if successor := renames.settings.get(table, {}).get(key):
            return successor
    return None
