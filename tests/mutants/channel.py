"""Mutants of the reliable channels."""

from __future__ import annotations

from tests.mutants import Mutant, listed

_STALLED = "now - self.progress_at >= self._give_up + grace - 1e-9"
MUTANTS = listed(
    {
        "link/channel": [
            ("cumulative ACK off by one", "if n < cumulative_ack or", "if n <= cumulative_ack or"),
            ("selective ACK off by one", "(n - cumulative_ack - 1)", "(n - cumulative_ack)"),
            ("an ACK of unsent segments counts", "+ 1) > self.next_sequence:", "+ 1) < 0:"),
            (
                "send window off by one",
                ">= self._window:\n            return None",
                "> self._window:\n            return None",
            ),
            ("Karn's rule is ignored", "if sent.tries == 1:", "if True:"),
            ("no backoff", "self.timeout = min(self.timeout * 2, self._max)", "pass"),
            ("RTT variation is ignored", "4 * self.variation", "0.0"),
            ("no fast retransmission", "sent.last_transmission < self._newest_acked", "False"),
            ("every ACK causes retransmissions", "< self._newest_acked", "!= self._newest_acked"),
            ("a link fails despite progress", _STALLED, "True"),
            ("a link fails after too few tries", " and oldest.tries >= self._tries_before_failure()", ""),
            ("a dead link never fails", _STALLED, "False"),
            ("ACKs do not count as progress", "self.progress_at = now\n        # A", "now\n        # A"),
            ("acknowledged bytes stay queued", "self.queued_bytes -= segment.size", "pass"),
            ("selectively acknowledged events count as delivered", "self._sacked_events | ", ""),
            ("sent counts as acknowledged", "next(iter(self.in_flight)) if self.in_flight else ", ""),
            ("receive window off by one", "0 < ahead < MAX_WINDOW", "0 < ahead <= MAX_WINDOW"),
            ("duplicates are buffered", "0 < ahead < MAX_WINDOW", "ahead < MAX_WINDOW"),
            ("nothing is buffered", "0 < ahead < MAX_WINDOW", "False"),
            ("no ACK threshold", "self.unacknowledged >= ACK_THRESHOLD or ", ""),
            ("reassembly is unbounded", "len(self.reassembly) + len(content.data) > wire.MAX_MESSAGE", "False"),
            ("the reassembly buffer is not cleared", "self.reassembly.clear()", "pass"),
            ("DATA between fragments is accepted", "if self.reassembly:", "if False:"),
            ("the next segment gets a SACK bit", "if sequence > self.next_expected:", "if True:"),
        ],
        "link/channels": [
            ("RESET is ignored", 'self._fail(channel, "reset")', "pass"),
            ("RESETs are unlimited", "now - self._resets.get(key, -math.inf) >= RESET_INTERVAL", "True"),
            ("an ACK for another node counts", "if ack.recipient != self._local:", "if False:"),
            ("no delayed ACK", "if channel.unacknowledged and not channel.closed:", "if False:"),
            ("control messages have the events' limit", "max(capacity.CONTROL_BYTES, ", "max(0, "),
            ("a link survives a dropped control message", "type(message) not in DROPPABLE or ", ""),
            ("a dropped event fails the link", "type(message) not in DROPPABLE or ", "True or "),
            ("ONCE carries control messages", "if type(message.message) not in DROPPABLE:", "if False:"),
            ("a broadcast has any number of recipients", "return min(MAX_R", "return count or min(MAX_R"),
            ("datagrams are too large", "if size > free_bytes:", "if False:"),
            ("events lost with a link have no record", "in channel.undelivered_events():", "in ():"),
            (
                "a link fails twice",
                "if not channel.closed:\n            channel.cl",
                "if True:\n            channel.cl",
            ),
            ("a pending link is reset", "if self._listener.link_pending(link):", "if False:"),
        ],
    }
) + [
    Mutant(
        "delayed ACK of a duplicate",
        "node/link/channel.py",
        "if not in_order or",
        "if ahead > 0 or",
        "a duplicate waits for the ACK timer",
        "the ACK still arrives within the sender's timeout",
    ),
    Mutant(
        "delivery after close",
        "node/link/channels.py",
        "while not channel.closed and (",
        "while (",
        "buffered messages are delivered after the channel has closed",
        "closing empties the reorder buffer",
    ),
]
