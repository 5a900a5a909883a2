"""Transmissions from the packet captures of an emulation.

The worlds netns and hwsim also log the medium's decision on each attempt. Without that log, a frame counts as received
by the hosts whose captures hold it. Fragments do not name their event, so they are not found.
"""

import json
from collections.abc import Iterator
from typing import Any

import cbor2

from roamcast.analysis.captures.messages import Message, Unwrapper
from roamcast.analysis.captures.sent import Sent, find_sent
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.wire import wire_of
from roamcast.analysis.network.transmission import Transmission, radio_transmission

MEDIUM_LOG = "medium.jsonl"
TIME_TOLERANCE = 1e-5  # s between a frame's timestamps in its sender's capture and in the medium's log

type _Copy = tuple[Sent, Message]  # a datagram, and its message with the event


def captured_transmissions(run: Run, event: str) -> list[Transmission]:
    """Return the transmissions of an event that the hosts' captures hold. Raises OSError."""
    is_encrypted = run.scenario.get("node", {}).get("encryption")
    encoded_id = b"" if is_encrypted else b"".join(cbor2.dumps(int(number)) for number in event.split("."))
    candidates = find_sent(run, "captures", lambda payload: encoded_id in payload) or []
    unwrapper = Unwrapper(wire_of(run))
    copies = []
    for sent in sorted(candidates, key=lambda sent: sent.times):
        carriers = [message for message in unwrapper.unwrap(sent) if message.event == event]
        copies += [(sent, message) for message in carriers[:1]]
    if (run.path / "captures" / MEDIUM_LOG).is_file():
        return list(_logged_attempts(run, copies))
    return [_captured(sent, message) for sent, message in copies]


def _captured(sent: Sent, message: Message) -> Transmission:
    recipients = None if message.recipients is None else list(message.recipients)
    missed = [host for host in recipients or () if host not in sent.receivers]
    receivers = {outcome: hosts for outcome, hosts in (("received", sent.receivers), ("unconfirmed", missed)) if hosts}
    return Transmission(message.t, message.t, sent.sender, recipients, None, message.type, receivers, {})


def _logged_attempts(run: Run, copies: list[_Copy]) -> Iterator[Transmission]:
    """Yield the attempts of the frames. A capture holds only the first, and a radio finishes one frame at a time."""
    starts = [(t, message) for sent, message in copies for t in sent.times]
    current: dict[int, Message | None] = {}  # by sender
    with (run.path / "captures" / MEDIUM_LOG).open("rb") as file:
        for row in (json.loads(line) for line in file if line.endswith(b"\n")):
            t = row["t"]
            sender = row["from"]
            if row["try"] == 1:
                matches = (one for start, one in starts if one.sender == sender and abs(start - t) < TIME_TOLERANCE)
                current[sender] = next(matches, None)
            if not (message := current.get(sender)):
                continue
            named = None if message.recipients is None else list(message.recipients)
            recipients, attempt = (named, None) if row["to"] is None else ([row["to"]], row["try"])
            outcomes = _logged_outcomes(run.upgrade.attempt(row))
            yield radio_transmission(message.type, t, t, sender, recipients, attempt, *outcomes)


def _logged_outcomes(row: dict[str, Any]) -> tuple[list[int], list[int], list[int], list[int]]:
    """Return the hosts that received the frame, those where it collided, their interferers if known, and the rest."""
    noisy = [host for host, other in zip(row["collided"], row["interferers"], strict=False) if other < 0]
    collided = [host for host in row["collided"] if host not in noisy]
    interferers = [other for other in row["interferers"] if other >= 0]
    return row["delivered"], collided, interferers, row["lost"] + noisy
