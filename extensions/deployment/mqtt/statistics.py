"""What Mosquitto reports about itself under $SYS (mosquitto(8), "Broker Status"). No I/O; times are in seconds."""

import math
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.message import Message

VERSION = "$SYS/broker/version"
UPTIME = "$SYS/broker/uptime"  # begins each report, which otherwise has only the numbers that have changed
STORED = "$SYS/broker/store/messages/count"
RETAINED = "$SYS/broker/retained messages/count"
DROPPED = "$SYS/broker/publish/messages/dropped"
UPLINKS = "$SYS/broker/connection/+/state"  # one for each of Mosquitto's own bridges, at both of its ends
STATISTICS = (VERSION, UPTIME, STORED, RETAINED, DROPPED, UPLINKS)
REPORT_TIME = 0.1  # Seconds after its first message by which a report is complete.


class Report(NamedTuple):
    queued: int  # messages that some subscriber has yet to take
    dropped: int | None  # messages since the previous report, or None for the retained one that a connection finds


class Statistics:
    """The state of one connection's broker. Reports come every `sys_interval`, by default 10 s."""

    def __init__(self) -> None:
        self.is_mosquitto = False
        self.has_uplink = False
        self.has_reports = False
        self._numbers = dict.fromkeys((STORED, RETAINED, DROPPED), 0)
        self._dropped: int | None = None  # at the previous report
        self._complete_at = math.inf

    def on_message(self, message: Message, now: float) -> None:
        """Note a message that matches one of STATISTICS."""
        if message.topic == VERSION:
            self.is_mosquitto = message.payload.startswith(b"mosquitto")
        elif message.topic == UPTIME:
            self._complete_at = now + REPORT_TIME
        elif message.topic not in self._numbers:
            self.has_uplink = True
        elif message.payload.isdigit():
            self._numbers[message.topic] = int(message.payload)
            self.has_reports |= message.topic == STORED

    def take_report(self, now: float) -> Report | None:
        """Return each report once."""
        if now < self._complete_at or not self.has_reports:
            return None
        self._complete_at = math.inf
        dropped = None if self._dropped is None else self._numbers[DROPPED] - self._dropped
        self._dropped = self._numbers[DROPPED]
        return Report(max(self._numbers[STORED] - self._numbers[RETAINED], 0), dropped)
