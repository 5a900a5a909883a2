"""The log captures/medium.jsonl, with one line per transmission attempt.

Fields: t (start), from, to (null for a broadcast), bytes, try, and the host lists delivered, lost, collided and
out_of_range. The last appears only for unicasts; for a broadcast, every unlisted host was out of range.
`interferers` has for each host in collided the sender of the other frame, as in `Transmission.collided`.
"""

import json
from collections.abc import Sequence
from pathlib import Path

from roamcast.emulation.radio.frame import Transmission
from roamcast.emulation.records import AppendOnlyFile


class FrameLog:
    """Writes the log. The medium calls `tried` after each attempt."""

    def __init__(self, path: Path) -> None:
        self.file = AppendOnlyFile(path)

    def tried(self, transmission: Transmission, arrived: Sequence[int]) -> None:
        frame = transmission.frame
        to = frame.destination
        receivers = transmission.receivers
        collided = transmission.collided or {}
        addressed = receivers if to is None else (to,) if to in receivers else ()
        failed = [host for host in addressed if host not in arrived] if len(arrived) < len(addressed) else ()
        line = {
            "t": round(transmission.start, 9),
            "from": frame.sender,
            "to": to,
            "bytes": len(frame.payload),
            "try": frame.tries,
            "delivered": arrived,
            "lost": [host for host in failed if host not in collided],
            "collided": [host for host in failed if host in collided],
            "interferers": [collided[host] for host in failed if host in collided],
        }
        if to is not None and not addressed:
            line["out_of_range"] = [to]
        self.file.append(json.dumps(line, separators=(",", ":")).encode() + b"\n")
