"""The records that a node's shell adds to those of its broker."""

from __future__ import annotations

from collections.abc import Mapping

# record kinds that no input of a broker makes: the shell of a field node adds them (schema/records.toml)
OF_THE_SHELL = {
    "clock",
    "machine_clock",
    "settings",
    "interface",
    "datagram_sent",
    "datagram_heard",
    "continued",
    "joined",
    "checksum",
    "records_lost",
    "records_limited",
    "records_thinned",
    "slow_sync",
}
# ... and so do `refused` of what begins with these
CROWDED = "datagrams waiting for their turn"
RECORDS_OF = "bytes of records of "
PUBLISHING = RECORDS_OF + "publications, a second"
OF_THE_SOCKET = ("control connections", "events waiting for client", CROWDED, RECORDS_OF)


def of_the_shell(record: Mapping[str, object]) -> bool:
    """Whether a record is one that no replay makes."""
    return record.get("kind") in OF_THE_SHELL or (
        record.get("kind") == "refused" and str(record.get("what")).startswith(OF_THE_SOCKET)
    )
