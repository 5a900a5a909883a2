"""Mutants of node/roaming."""

from __future__ import annotations

from tests.mutants import listed

MUTANTS = listed(
    {
        "sessions": [
            ("filters withdrawn while away stay", "if key not in session.registered]", "if False]"),
            ("a resumed session resends received events", "last_serial(message, self._local, session.id)", "0"),
            ("any token is accepted", "if message.token != session.token:", "if False:"),
            ("a broker attaches as a device", "if sender.node in self._neighbors.two_way:", "if False:"),
            ("a stale ATTACH is accepted", "if not restarted and ", "if False and "),
            ("a device publishes under another id", "elif (event.source,", "elif False and (event.source,"),
            ("publications precede the handoff", " or not session.is_served:", ":"),
            ("a silent device stays attached", "(lapsed or self._is_silent(session))", "False"),
            ("sessions never expire", "now - session.away_since >= config.client_age", "False"),
            ("the newest absent session is evicted", "min(away,", "max(away,"),
            ("filters outlive their session", "self._unsubscribe(session, list(session.filters))", "pass"),
            (
                "a repeated ATTACH is refused",
                "(sender.node, message, session.id)",
                '(sender.node, message, 0, "moved")',
            ),
        ],
        "session": [
            ("merged events are not remembered", "in earlier[-MAX_RECENT:]:", "in ():"),
            ("duplicates enter a session", "version in self._recent or ", ""),
            ("a device receives its own events", " or event.source == self.device", ""),
            ("a delayed event is not marked", "late or published_at is not None)", "late)"),
        ],
        "handoff": [
            ("STOP with any token", " or known.token != message.token", ""),
            ("a stale FETCH discards events", " or stopped.attach_sequence != message.attach_sequence", ""),
            ("a stale STOP ends a session", "<= (known.epoch, known.attach_sequence)", "<= ()"),
            ("an unlisted buffer is kept", "if not listed:", "if False:"),
            ("received events are handed over", "last_serial(message, self._local, session.id)", "0"),
            ("a repeated batch counts twice", "if message.serial == transfer.serial:", "if True:"),
            ("unfetched events are discarded", "elif message.serial < len(stopped.events):", "elif False:"),
            ("events after the timeout are not marked", "late=True)", "late=False)"),
            ("STOP is repeated forever", "self._env.now() - handoff.started_at < self._config.client_age", "True"),
            ("STOP has no backoff", "min(2 * handoff.retry_delay, MAX_RETRY_DELAY)", "handoff.retry_delay"),
            ("a handoff has no timeout", "self._finish(handoff, bool(handoff.pending))", "pass"),
            ("a returning device loses its buffer", "return stopped.events\n", "return []\n"),
            ("STOP returns to its sender", " if link.other_end(self._local) != previous_hop]", "]"),
            ("STOP has no rate limit", 'self._endpoint.limiter.allow("handoff_requests", route[-1])', "True"),
            ("STOP is always flooded", "[] if handoff.requests else self._tree_paths(session)", "[]"),
            ("a repeated STOP is not flooded", "[] if handoff.requests else ", ""),
            ("a broken path is not reported", 'self._send_status(message, "astray")', "pass"),
            ("STOP may leave its path", " or path and path[: len(traveled)] != traveled", ""),
            ("SETTLED is not sent", "if session.link is not None:", "if False:"),
        ],
        "buffer": [
            ("the newest event is dropped", "[self._sent]\n        del self._entries[self._sent]", ".pop()"),
            ("events never expire", "now - self._entries[self._sent].since >= self._max_age", "False"),
            ("the last acknowledged event stays", ".end <= position", ".end < position"),
            ("the last received event stays", "entry.serial <= serial", "entry.serial < serial"),
            ("a merge does not sort", 'group.sort(key=attrgetter("version"), reverse=True)', "group.reverse()"),
            ("the window is unlimited", "self.bytes_in_flight >= WINDOW_BYTES", "False"),
        ],
        "device": [
            ("SERVED does not update the path", "            attachment.remote.path =", "            _ ="),
            ("SETTLED removes the current session", " or entry is attachment.remote", ""),
            ("serials are not tracked", "attachment.remote.last_serial = message.serial", "pass"),
            (
                "MOVE_OUT is not sent",
                "self.endpoint.unicast(attachment.broker.node, wire.MoveOut(attachment.link_token, False))",
                "pass",
            ),
            ("a broker's restart goes unnoticed", "elif incarnation != attachment.broker:", "elif False:"),
            ("previous brokers are unlimited", "[-MAX_PREVIOUS_BROKERS:]", ""),
            ("an unanswered ATTACH has no backoff", "TIMEOUTS):\n            self._selector.back_off", "TIMEOUTS): #"),
        ],
        "uplink": [
            ("publications in flight are not resent", "self._outbox.rewind()", "pass"),
            (
                "duplicates are delivered",
                "(*key_of(event), published_at):",
                "(*key_of(event), published_at) and False:",
            ),
            ("events from before a subscription are delivered", "if published_at is None or ", "if True or "),
        ],
        "broker_selection": [
            ("no margin", " + self._config.roam_margin", ""),
            ("no dwell time", "if now - self._better_since[1] < self._config.roam_dwell:", "if False:"),
            ("the backoff does not grow", "min(2 * candidate.backoff, MAX_BACKOFF)", "candidate.backoff"),
            ("replays are accepted", "(candidate.entry, counter)", "(candidate.entry, counter) or True"),
        ],
        "keepalive": [
            ("a lossy broker times out", " and self._is_unreachable(broker.node)", ""),
            ("a broker never times out", "self._is_unreachable(broker.node)", "False"),
            ("any SERVED counts", "self._target == (sender, message.link_token) and ", ""),
        ],
    },
    "node/roaming/",
)
