"""The records that the host adds to those of its broker."""

from collections.abc import Mapping

HOST_KINDS = {
    "clock",
    "machine_clock",
    "settings",
    "interface",
    "wifi_state",
    "datagram_sent",
    "datagram_heard",
    "contact_up",
    "beacons_heard",
    "contact_down",
    "schedule_loaded",
    "segment_started",
    "checksum",
    "records_lost",
    "records_thinned",
    "slow_sync",
}
# Names in the `limit_reached` records that the host writes.
RECEIVE_QUEUE = "receive_queue"
CONTROL_CONNECTIONS = "control_connections"
CLIENT_QUEUE_BYTES = "client_queue_bytes"


def is_host_record(record: Mapping[str, object]) -> bool:
    """Return whether a record comes from the host, so that a journal replay does not reproduce it."""
    return record.get("kind") in HOST_KINDS or (
        record.get("kind") == "limit_reached"
        and record.get("name") in (RECEIVE_QUEUE, CONTROL_CONNECTIONS, CLIENT_QUEUE_BYTES)
    )
