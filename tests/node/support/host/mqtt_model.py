"""A model of an MQTT broker, and of the connections to it, in trio's virtual time."""

import heapq
import math
from collections import deque
from functools import partial
from itertools import count

import trio

from roamcast.extensions.deployment.mqtt import statistics
from roamcast.extensions.deployment.mqtt.connection import KEEPALIVE, WATERMARK, matches
from roamcast.extensions.deployment.mqtt.gateways.election import CLAIM_INTERVAL
from roamcast.extensions.deployment.mqtt.message import Message

LATENCY = 0.005  # s per packet between a bridge and its broker
WATERMARK_INTERVAL = 0.9 * CLAIM_INTERVAL  # s; longer than a real connection's, to spare the tests' time
_numbers = count()


class Wires:
    """Runs the arrivals of all packets in one task."""

    def __init__(self):
        self._actions = []
        self._sleep = trio.CancelScope()

    def at(self, time, action):
        heapq.heappush(self._actions, (time, next(_numbers), action))
        self._sleep.deadline = min(self._sleep.deadline, time)

    async def run(self):
        while True:
            while self._actions and self._actions[0][0] <= trio.current_time():
                heapq.heappop(self._actions)[2]()
            with trio.move_on_at(self._actions[0][0] if self._actions else math.inf) as self._sleep:
                await trio.sleep_forever()


class Uplink:
    """A host's way to a broker. Each connection gets `rate` bytes per second, or with `is_shared` all of them together.

    Packets wait until `down_until` (s), and the keep-alive ends a connection that waits too long.
    """

    def __init__(self):
        self.rate = math.inf
        self.is_shared = False
        self.down_until = -math.inf
        self.busy_until = [0.0, 0.0]  # s, towards the broker and from it


class ModelBroker:
    """Retained messages, and the bridges' session.

    Attributes:
        seen: The messages that a subscriber would get.
        repeated: The payloads that the session has given to more than one connection.
        sessions: The number of connections to the session so far.
    """

    def __init__(self):
        self.up = True
        self.stored = {}
        self.patterns = None  # of the session
        self.queue = {}  # unacknowledged messages
        self.saved = {}, None, {}
        self.connections = []
        self.seen = []
        self.sent = set()  # the keys in `queue` that a connection has got
        self.repeated = set()
        self.sessions = 0
        self.relays = []  # functions that get each message, and its QoS
        self.status = {statistics.VERSION: b"mosquitto", statistics.STORED: b"0"}  # the topics under $SYS
        self.max_answer = None  # retained messages per pattern

    def publish(self, message, qos=1, sender=None):
        for relay in self.relays if "roamcast/" not in message.topic else ():
            relay(message, qos)
        if "roamcast/" not in message.topic or message.topic.endswith("/gap"):
            self.seen.append(message)
        if message.retain and message.payload:
            self.stored[message.topic] = message
        elif message.retain:
            self.stored.pop(message.topic, None)
        others = [connection for connection in self.connections if connection is not sender]
        for connection in others:
            connection.notify(message, qos)
        if not (sender and sender.is_persistent) and matches(self.patterns or (), message.topic):
            number = next(_numbers) if qos else None
            if qos:
                self.queue[number] = message
            for connection in others:
                connection.deliver(number, message)

    def report(self, **numbers):
        """Publish Mosquitto's statistics, such as STORED=5."""
        for name, number in {"UPTIME": 1, **numbers}.items():
            topic = getattr(statistics, name)
            self.status[topic] = b"%d" % number
            for connection in self.connections:
                connection.notify(Message(topic, self.status[topic], retain=False), 0)

    def save(self):
        self.saved = dict(self.stored), self.patterns, dict(self.queue)

    def crash(self):
        """Stop, and return to the latest save."""
        self.up = False
        while self.connections:
            self.connections.pop().scope.cancel()
        self.stored, self.patterns, self.queue = self.saved
        self.save()


class ModelConnection:
    """A `Connection` to a `ModelBroker`. Packets keep their order, and are lost with the connection."""

    def __init__(self, broker, wires, uplink, session, client_id, is_local):
        self.broker = broker
        self.session = session
        self.client_id = session.client_id if session else client_id
        self.is_persistent = bool(session and session.will)
        self.is_local = is_local
        self.watermark = -math.inf
        self.in_flight = {}
        self.scope = trio.CancelScope()
        self._wires = wires
        self._uplink = uplink
        self._watchers = []
        self._busy_until = [0.0, 0.0]
        self._packets = deque(), deque()
        self._error = ConnectionError("closed")
        self._flushing = trio.lowlevel.ParkingLot()

    def _send(self, action, size=0, direction=0):
        uplink = self._uplink
        busy_until = uplink.busy_until if uplink.is_shared else self._busy_until
        now = trio.current_time()
        busy_until[direction] = max(now, busy_until[direction], uplink.down_until) + size / uplink.rate
        self._packets[direction].append(action)
        self._wires.at(busy_until[direction] + LATENCY, partial(self._arrive, direction))
        if uplink.down_until > now + KEEPALIVE:
            self._wires.at(now + KEEPALIVE, self.scope.cancel)

    def _answer(self, action, size=0):
        self._send(action, size, direction=1)

    def _arrive(self, direction):
        action = self._packets[direction].popleft()
        try:
            if self in self.broker.connections:
                action()
        except Exception as error:
            self._error = error
            self.scope.cancel()

    async def run(self, task_status):
        broker = self.broker
        if not broker.up or trio.current_time() < self._uplink.down_until:
            raise OSError(111, "refused")
        for other in [one for one in broker.connections if one.client_id == self.client_id]:
            other._end()
            other._answer_end()
        broker.connections.append(self)
        self.session_present = broker.patterns is not None
        self.watermark = trio.current_time()
        if self.is_persistent:
            broker.patterns = self.session.patterns
            broker.sessions += 1
            if not self.is_local:
                self._send_watermark()
        for number, message in broker.queue.items():
            self.deliver(number, message)
        task_status.started()
        try:
            with self.scope:
                await trio.sleep_forever()
            raise self._error
        finally:
            self._end()
            self._flushing.unpark_all()

    def _end(self):
        if self in self.broker.connections:
            self.broker.connections.remove(self)
            if self.is_persistent:
                self.broker.publish(self.session.will)

    def _answer_end(self):
        """Let the client learn that the broker has closed the connection."""
        self._wires.at(max(trio.current_time(), self._uplink.down_until) + LATENCY, self.scope.cancel)

    def _send_watermark(self):
        if self in self.broker.connections:
            now = trio.current_time()
            watermark = Message(WATERMARK, self.session.claim(), retain=False)
            self._send(partial(self._pass_on, watermark, 0, partial(setattr, self, "watermark", now)))
            self._wires.at(now + WATERMARK_INTERVAL, self._send_watermark)

    def _pass_on(self, message, qos, on_answer):
        self.broker.publish(message, qos, self)
        if on_answer:
            self._answer(on_answer)

    def deliver(self, number, message):
        """Send a message of the bridges' session."""
        if self.is_persistent:
            if number is not None and number in self.broker.sent:
                self.broker.repeated.add(message.payload)
            self.broker.sent.add(number)
            acknowledge = None if number is None else partial(self._send, lambda: self.broker.queue.pop(number, None))
            self._answer(partial(self.session.on_message, message, acknowledge), len(message.payload))

    def notify(self, message, qos):
        """Send a message to the watchers, or to a relay's session."""
        for patterns, on_message in self._watchers:
            if matches(patterns, message.topic):
                self._answer(partial(on_message, message), len(message.payload))
        if self.session and not self.is_persistent and matches(self.session.patterns, message.topic):
            acknowledge = (lambda: None) if qos else None
            self._answer(partial(self.session.on_message, message, acknowledge), len(message.payload))

    def publish(self, message, qos=1):
        on_answer = None
        if qos:
            self.in_flight[number := next(_numbers)] = message
            on_answer = partial(self._on_puback, number)
        self._send(partial(self._pass_on, _on_the_wire(message), qos, on_answer), len(message.payload))

    def _on_puback(self, number):
        del self.in_flight[number]
        self._flushing.unpark_all()

    async def flush(self):
        while self.in_flight and self in self.broker.connections:
            await self._flushing.park()

    async def barrier(self):
        self._send(partial(self._answer, (replied := trio.Event()).set))
        await replied.wait()

    async def listen(self, seconds):
        heard = []
        watcher = [WATERMARK], lambda message: heard.append(message.payload)
        self._watchers.append(watcher)
        await self.barrier()
        if not self.is_local:
            await trio.sleep(max(seconds, WATERMARK_INTERVAL))
        self._watchers.remove(watcher)
        return heard

    def watch(self, patterns, on_message):
        def subscribe():
            self._watchers.append((patterns, on_message))
            status = {statistics.UPTIME: b"1", **self.broker.status}
            for message in (*(Message(*item, retain=True) for item in status.items()), *self.broker.stored.values()):
                if matches(patterns, message.topic):
                    self._answer(partial(on_message, message), len(message.payload))

        self._send(subscribe)

    def subscribe(self, pattern):
        """Only the probe has such a pattern, and this broker drops nothing that the probe could reveal."""

    async def unsubscribe(self, patterns):
        await self.barrier()  # the session's patterns have already replaced the broker's

    async def read(self, patterns):
        def subscribe():
            for pattern in patterns:
                matching = [item for item in self.broker.stored.items() if matches([pattern], item[0])]
                answer.update(matching[: None if pattern.startswith("$") else self.broker.max_answer])
            self._answer(replied.set, sum(len(message.payload) for message in answer.values()))

        answer = {}
        replied = trio.Event()
        self._send(subscribe)
        await replied.wait()
        return answer


def _on_the_wire(message):
    """Return a message without the fields that only one bridge knows."""
    return message._replace(run=None, numbered_at=math.inf, is_hidden=False)
