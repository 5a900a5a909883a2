"""The purposes of the messages that a disruption takes. Each has the columns PURPOSE_messages and PURPOSE_bytes."""

# What the messages of each purpose did.
PURPOSES = {
    "control": "tested the old link, found and opened the new one, or moved a client's buffer",
    "reconciliation": "updated the routing tables",
    "backfill": "offered, requested or carried the missed events",
}
