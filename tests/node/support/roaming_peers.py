"""One broker's sessions, or one device, whose peers are played by the test. Times are in seconds."""

from collections import Counter
from itertools import count
from types import SimpleNamespace

from roamcast.node import wire
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.parts.part import NodeServices
from roamcast.node.core.roaming.sessions import Sessions
from roamcast.node.filters import parse
from roamcast.node.layers.planned_stop.drain_sessions import SessionDrain
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.types import LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from tests.node.support.lone_node import LoneNode

BROKER = 0
DEVICE = 9
TOKEN = b"k" * 16
WANTED = parse('kind = "a"')


def event(sequence, size=0, **fields):
    """Return an event of host 7 that matches WANTED."""
    return wire.Event(7, 1, sequence, 0.0, 1, {"kind": "a"}, bytes(size))._replace(**fields)


class Outputs(LoneNode):
    """Collects the (destination, message) pairs that a node sends."""

    def __init__(self, **config):
        super().__init__(**config)
        self.sent = []

    def take(self, kind):
        """Remove and return the (destination, message) pairs of one message type."""
        taken = [(to, message) for to, message in self.sent if type(message) is kind]
        self.sent = [(to, message) for to, message in self.sent if type(message) is not kind]
        return taken

    def take_one(self, kind):
        ((_, message),) = self.take(kind)
        return message

    def recorded(self, kind, *names):
        """Remove the records of one kind, and return these fields of each."""
        found = [tuple(record[name] for name in names) for record in self.records if record["kind"] == kind]
        self.records = [record for record in self.records if record["kind"] != kind]
        return found


class IdealChannels(Outputs):
    """An endpoint whose channels send at once, and are acknowledged only by `acknowledge`."""

    def __init__(self, **config):
        super().__init__(**config)
        self.limiter = RateLimiter(self.env)
        self.drops = []
        self._sent_positions = Counter()
        self._acknowledged_positions = Counter()
        self._senders = {}  # by open link

    def dropped(self, reason):
        self.drops.append(reason)

    def send_once(self, destination, message):
        self.unicast(destination, message)

    def unicast(self, to, message):
        self.sent.append((to, message))

    reply = unicast

    def open(self, link, sender, owner=None):
        self._senders[link] = sender

    def close(self, link):
        del self._senders[link]

    def is_open(self, link):
        return link in self._senders

    def has_room(self, link):
        return True

    def send(self, links, message):
        for link in links:
            self._sent_positions[link] += 1
            self.sent.append((link.other_end(self.local.node), message))

    def enqueue(self, links, message):
        self.send(links, message)
        return SimpleNamespace(end=self._sent_positions[links[0]])

    def sent_position(self, link):
        return self._sent_positions[link]

    def acknowledged_position(self, link):
        return self._acknowledged_positions[link]

    def acknowledge(self, link):
        self._acknowledged_positions[link] = self._sent_positions[link]
        self._senders[link].acknowledged()


class LoneSessions(IdealChannels):
    """The sessions of BROKER, which is the root of its tree and has the children 1 and 2."""

    def __init__(self, **config):
        super().__init__(strategy="subscription", **config)
        self.tree_links = {neighbor: LinkId.between(BROKER, neighbor, 1) for neighbor in (1, 2)}
        self.two_way = dict.fromkeys(self.tree_links)
        self.subscribed = set()  # (hop, hash)
        parts = PartHost(NodeServices(endpoint=self, neighbors=self))
        self.sessions = Sessions(self, self, self, self, self, None, None, parts)
        self.drain = SessionDrain(self, self, self, None, self.synchronized_links, self.sessions)
        self._attach_sequences = count(1)

    # ---- the routing, the tree and the neighbors
    def subscribe_all(self, hop, filters):
        self.subscribed |= {(hop, one.hash) for one in filters}

    def unsubscribe_all(self, hop, keys):
        self.subscribed -= {(hop, key) for key in keys}

    def session_missed(self, hop, since):
        pass

    def synchronized_links(self):
        return list(self.tree_links.values())

    def after_announcements(self, action):
        action()

    def path_to_root(self):
        return (BROKER,)

    def etx(self, node):
        return 1.0

    # ---- the peers
    def from_device(self, message, device=DEVICE):
        if type(message) in self.sessions.hop_handlers:
            self.sessions.hop_handlers[type(message)](Peer(device, 1), message)
        else:
            self.sessions.link_message(self.sessions.link_of(device), message)

    def from_broker(self, neighbor, message):
        handlers = self.sessions.link_handlers | self.drain.link_handlers
        handlers[type(message)](self.tree_links[neighbor], message)

    def attach(self, previous=(), paths=(), filters=(WANTED,), device=DEVICE):
        """Attach a device with its filters, and return its session. The link's token is the attach sequence."""
        sequence = next(self._attach_sequences)
        self.from_device(wire.Attach(sequence, sequence, TOKEN, tuple(previous), tuple(paths)), device)
        self.from_device(wire.Want(tuple(filters)), device)
        self.from_device(wire.MoveIn(len(filters), 0), device)
        return self.sessions.by_client[device]

    def move_out(self, session, leave=False):
        self.from_device(wire.MoveOut(session.link_token, leave), session.client)

    def stop_message(self, session, last_serial=0):
        """Return the STOP with which broker 1 asks for a session, after its device has attached there."""
        sequence = next(self._attach_sequences)
        return wire.Stop(session.client, 1, sequence, sequence, TOKEN, ((BROKER, session.id, last_serial),), (1,), ())

    def stay(self, session, seconds):
        """Let time pass while the device sends an ALIVE without a digest each second."""
        for _ in range(seconds):
            self.run(1)
            self.from_device(wire.Alive(session.link_token, b""), session.client)

    def handed_out(self):
        """Remove and return the sequence numbers of the events that were sent to devices."""
        events = [message.event for _, message in self.take(wire.HandOut)]
        return [one.event.sequence if type(one) is wire.Late else one.sequence for one in events]


class LoneDevice(Outputs):
    """The whole device DEVICE, whose client has subscribed to WANTED.

    The brokers in `in_range` send a beacon every `hello_interval`. Unless they are in `deaf`, they answer ALIVE and
    acknowledge the device's data. The test sends all other replies.
    """

    def __init__(self, **config):
        super().__init__(**config)
        self.in_range = set()
        self.deaf = set()
        self.signals = {}  # dBm, by broker
        self.delivered = []
        self._counters = Counter()
        self._beacons = count(1)
        self._positions = Counter()  # of the brokers' channels, by link token
        self.env.unicast = self._transmit
        self.env.broadcast = lambda datagram: None
        self.device = RoamingNode(DEVICE, 1, self.config, self.env, token=TOKEN)
        self.device.start()
        self.device.attach("app", lambda received: self.delivered.append(received.sequence))
        self.device.subscribe("app", WANTED)
        self._send_beacons()

    def _send_beacons(self):
        self.call_later(self.config.hello_interval, self._send_beacons)
        sequence = next(self._beacons)
        for broker in sorted(self.in_range):
            self.receive(broker, wire.Hello(sequence, 500, (), 0, 0, 0, False, ()))

    def _transmit(self, to, datagram):
        for message in wire.decode(datagram).messages:
            answer = None
            if type(message) is wire.Alive:
                answer = wire.Served(message.link_token, (to,))
            elif type(message) is wire.Data:
                ((_, link_token, sequence),) = message.recipients
                answer = wire.Ack(DEVICE, link_token, sequence + 1, 0, 0)
            self.sent.append((to, message.message if type(message) is wire.Data else message))
            if answer is not None and to in self.in_range - self.deaf:
                self.call_later(0.001, lambda answer=answer: self.receive(to, answer))

    def receive(self, broker, message):
        self._counters[broker] += 1
        datagram = wire.encode(Peer(broker, 1), self._counters[broker], [message])
        self.device.datagram_received(datagram, self.signals.get(broker))

    def receive_on_channel(self, message):
        """Receive the next message of the channel that `accept` has opened last."""
        broker, link_token = self._channel
        self.receive(broker, wire.Data(((DEVICE, link_token, self._positions[link_token]),), message))
        self._positions[link_token] += 1

    def wait_for(self, kind, within=40.0):
        """Run until the device sends a message of this type, and return its destination and the message."""
        deadline = self.time + within
        self.take(kind)
        while not (taken := self.take(kind)):
            assert self.advance(deadline), f"no {kind.name} was sent"
        return taken[0]

    def accept(self, session, after=0.0):
        """Wait for ATTACH, and accept it after a delay. Return the broker and the ATTACH."""
        broker, attach = self.wait_for(wire.Attach)
        self.run(after)
        self.receive(broker, wire.Attached(attach.link_token, session, "", (broker, 20)))
        self._channel = broker, attach.link_token
        return broker, attach
