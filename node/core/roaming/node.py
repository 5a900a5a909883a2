"""The client's side of moveOut and moveIn (cugola-murphy-picco-mobile-environment, section 4)."""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import auto
from typing import Any, cast

from roamcast.node import wire
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.core.base.component import HopHandlers, LinkHandlers
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.base.interfaces import Neighborhood
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.endpoint import Decode, Endpoint
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.link.unicast.relay import Relay
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.core.node import Node
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.parts.part import NodeServices
from roamcast.node.core.roaming.broker_selection import BrokerSelector
from roamcast.node.core.roaming.keepalive import Keepalive
from roamcast.node.core.roaming.previous_brokers import PreviousBroker
from roamcast.node.core.roaming.selection_part import BrokerSelection, SelectionTransport
from roamcast.node.core.roaming.solicitation import REPEAT_PAUSE, Solicitor
from roamcast.node.core.roaming.uplink import Uplink
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.core.routing.restart_filter import RestartFilter
from roamcast.node.environment import Environment
from roamcast.node.filters import Filter
from roamcast.node.filters.location.geometry import Position
from roamcast.node.schema.plugins import PluginCrash
from roamcast.node.types import Epoch, LinkId, NodeId, Peer, Route
from roamcast.node.util.fsm import State, Transitions, transition
from roamcast.node.wire.events import record_fields, unwrap_event

TOKEN_BYTES = 16
MAX_PREVIOUS_BROKERS = 8
ATTACH_TIMEOUTS = (0.05, 0.1, 0.2, 0.4)  # s, for each transmission
MOVE_OUT_TIMEOUTS = (0.05, 0.1, 0.1)
CHOICE_DELAY = 0.02  # Seconds for which a client without a broker waits for further answers after the first.


class Phase(State):
    """The progress of an attachment."""

    ATTACHING = auto()  # ATTACH sent
    ATTACHED = auto()  # the channel is open
    SERVED = auto()  # READY received
    LEAVING = auto()  # channel closed, MOVE_OUT sent
    CLOSED = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.ATTACHING: {Phase.ATTACHED, Phase.CLOSED},  # refused, unanswered, or moved out meanwhile
    Phase.ATTACHED: {Phase.SERVED, Phase.LEAVING, Phase.CLOSED},
    Phase.SERVED: {Phase.LEAVING, Phase.CLOSED},
    Phase.LEAVING: {Phase.CLOSED},
    Phase.CLOSED: set(),
}


@dataclass(slots=True, eq=False)
class RemoteSession:
    """A session at a broker that may still buffer events for this client."""

    broker: NodeId
    session: int
    last_serial: int = 0  # of the last event received
    path: Route = ()  # from the broker towards the root of its tree


class Attachment:
    """One stay at a broker, from ATTACH to MOVE_OUT."""

    def __init__(self, broker: Peer, sequence: int, link_token: int, link: LinkId, now: float) -> None:
        self.broker = broker
        self.sequence = sequence
        self.link_token = link_token
        self.link = link
        self.phase = Phase.ATTACHING
        self.remote = RemoteSession(broker.node, 0)  # replaced when ATTACHED arrives
        self.since = now

    def enter(self, phase: Phase) -> None:
        self.phase = transition(TRANSITIONS, self.phase, phase)

    @property
    def is_open(self) -> bool:
        """Whether the channel is open."""
        return self.phase in (Phase.ATTACHED, Phase.SERVED)


class BaseRoamingNode(Node):
    """A client without layers. It has the inputs of a broker, plus `move_out`, `move_in` and `link_up`."""

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode,
        token: bytes,
        keys: Keyring | None,
    ) -> None:
        """`token` is the session token: 16 random bytes, kept across restarts, that tell two clients with the same id
        apart. It is not a secret. Raises ValueError for another length."""
        if len(token) != TOKEN_BYTES:
            raise ValueError(f"a session token has {TOKEN_BYTES} bytes, not {len(token)}")
        self.config = config
        self.endpoint = Endpoint(
            node, epoch, config, env, decode, keys, self.is_established, self._on_overheard_solicit
        )
        self.env = self.endpoint.env
        self.local = self.endpoint.local
        self._token = token
        self._suspended = False  # from `move_out` until `move_in`
        self._monitor = monitor = CongestionMonitor(self.endpoint.config.data_rate)
        self.load = load = ChannelLoad(self.endpoint, Neighborhood(), monitor)
        self.links = ChannelManager(self.endpoint, Neighborhood(), self, monitor)
        self.uplink = Uplink(self.endpoint, self.links, self)
        self.database = Database(env, node)
        self.clients = LocalClients(self.endpoint, self.uplink, None, RestartFilter(self.endpoint, self.database))
        self.on_denied: Callable[[str, Filter], object] = lambda client, subscription: None  # set by the host
        self._selector = BrokerSelector(self.endpoint)
        self._solicitor = Solicitor(self.endpoint, lambda: self._selector.has_alternative(self.broker))
        self._keepalive = Keepalive(
            self.endpoint,
            self._selector,
            self._solicitor,
            load,
            self._on_keepalive_timeout,
            self.uplink.digest,
            self._on_suspected,
        )
        self._attachment: Attachment | None = None
        self._attach_sequence = 0
        self._sessions: list[RemoteSession] = []  # earliest first
        self._left_at: float | None = None
        self._served_at = self.env.now()  # when a broker last confirmed that it serves this client
        self._preferred: NodeId | None = None  # for the next attachment
        transport = SelectionTransport(self.endpoint, self._selector)
        services = NodeServices(
            endpoint=self.endpoint,
            neighbors=self._selector,
            transport=transport,
            last_signal=self._selector.last_signal,
            load=load.share,
            waiting=lambda: self.links.waiting() + (transport.router.waiting() if transport.router else 0),
        )
        self.parts = PartHost(services)
        self.selection = self._create_selection()
        self._hop_handlers: HopHandlers = {
            **self.links.hop_handlers,
            **load.hop_handlers,
            wire.Hello: self._on_beacon,
            wire.News: self._on_beacon,
            wire.Beat: self._on_beacon,
            wire.Available: self._on_available,
            wire.StrategyControl: self.parts.overheard,
            wire.Attached: self._on_attached,
            wire.MovedOut: self._on_moved_out,
            wire.Served: self._on_served,
        }
        if self.selection.messages:
            relay = Relay(self.endpoint, self._selector, monitor)
            transport.router = SourceRouter(self.endpoint, relay, self.parts)
            relay.set_handlers(transport.router.relay_handlers)
            self._hop_handlers.update(relay.hop_handlers)
        self._layer_handlers: LinkHandlers = {}
        self._deciding_layers = self.endpoint.layers.with_hook("is_new_for")
        self._link_handlers: dict[type[wire.Message], Callable[[Attachment, Any], None]] = {
            wire.Ready: self._on_ready,
            wire.Settled: self._on_settled,
            wire.MoveOn: self._on_move_on,
            wire.Denied: lambda attachment, message: self.denied(message.filters),
            wire.HandOut: self._on_hand_out,
        }

    def install(self, *layers: Layer | None) -> None:
        """Add the layers. None stands for one that is turned off."""
        for layer in filter(None, layers):
            self.endpoint.layers.add(layer)
            self._hop_handlers.update(layer.hop_handlers)
            self._layer_handlers.update(layer.session_handlers)

    def _create_selection(self) -> BrokerSelection:
        selection = self.parts.allocate(implementations("broker_selection")[self.config.broker_selection], "handoff")
        selection._attach_node(self, self._selector)
        selection.__init__()
        return cast(BrokerSelection, selection)

    # ---- inputs
    def start(self) -> None:
        """Listen for beacons, and ask for brokers, since a host that wakes may sleep again before the next beacon."""
        self.endpoint.start()
        self.database.open()
        self.endpoint.traffic.start()
        self.parts.start()
        self.env.call_later(self.config.hello_interval * self.env.random.uniform(0.25, 0.5), self._poll)
        if self.config.is_active("greetings"):
            self.env.call_later(0.0, self._search)

    def stop(self) -> None:
        """Shut down, and notify the broker that the client will not return."""
        if not self.endpoint.running:
            return
        if self._attachment is not None and self._attachment.is_open:
            self.endpoint.unicast(self._attachment.broker.node, wire.MoveOut(self._attachment.link_token, True))
            self._leave(self._attachment, Phase.CLOSED, "stopped", announced=True)
        self.uplink.stop()
        self.database.close()
        self.endpoint.stop()

    def set_position(self, position: Position) -> None:
        self.clients.locator.update(position)
        if (point := self.clients.locator.point) is not None:
            self.parts.position_changed(*point)

    def datagram_received(self, datagram: bytes, signal: int | None = None, source: bytes = b"") -> bool:
        """Handle a datagram, and return whether it was accepted. Messages between brokers are ignored."""
        opened = self.endpoint.received(datagram, source, self._selector.accept)
        if opened is None:
            return False
        sender, _, messages = opened
        if signal is not None:
            self._selector.on_signal(sender, signal)
        for message in messages:
            handler = self._hop_handlers.get(type(message))
            if handler is not None:
                handler(sender, message)
        return True

    def link_up(self) -> None:
        """Look for a broker at once, because the interface has regained its carrier or joined another cell."""
        if not self.endpoint.running:
            return
        if self._attachment is not None and not self._attachment.is_open:
            self._end(self._attachment)
        self._selector.on_link_up(self.broker)
        if not self._suspended:
            self._solicitor.start_in_new_cell()
        self._keepalive.on_link_up()

    def is_established(self, node: NodeId) -> bool:
        """Return whether the client is attached or attaching to this node."""
        return self._attachment is not None and self._attachment.broker.node == node

    def move_out(self) -> None:
        """Detach until `move_in`. The broker buffers events meanwhile."""
        self._suspended = True
        self._solicitor.stop()
        if self._attachment is not None and self._attachment.is_open:
            self._announce_move(self._attachment, "requested")
        elif self._attachment is not None:
            self._end(self._attachment)

    def move_in(self) -> None:
        """Attach again, to the best broker in range."""
        self._suspended = False

    @property
    def broker(self) -> NodeId | None:
        """The broker that the client is attached to, or None."""
        if self._attachment is None or not self._attachment.is_open:
            return None
        return self._attachment.broker.node

    def filters(self) -> tuple[Filter, ...]:
        """Return the distinct filters of the local clients."""
        return tuple(dict.fromkeys(subscription for _, subscription in self.clients.subscriptions()))

    @property
    def unsent(self) -> int:
        """The number of publications that no broker has acknowledged."""
        return self.uplink.unsent

    # ---- callbacks of the channel and the uplink
    def link_message(self, link: LinkId, message: wire.Message) -> None:
        attachment = self._attachment
        if attachment is None or not attachment.is_open or attachment.link != link:
            self.endpoint.dropped("misplaced")
        elif handler := self._link_handlers.get(type(message)):
            handler(attachment, message)
        elif layer_handler := self._layer_handlers.get(type(message)):
            layer_handler(link, message)
        else:
            self.endpoint.dropped("misplaced")

    def link_failed(self, link: LinkId, reason: str) -> None:
        attachment = self._attachment
        if attachment is not None and attachment.is_open and attachment.link == link:
            if reason == "channel":
                self._selector.back_off(attachment.broker.node)
            self._leave(attachment, Phase.CLOSED, reason)

    def link_unanswered(self, link: LinkId, since: float) -> None:
        """Have the keepalive probe the broker, and decide when to leave."""
        self._keepalive.on_unanswered_data(since)

    def link_pending(self, link: LinkId) -> bool:
        """Return whether the channel is about to open. Its data can overtake ATTACHED."""
        attachment = self._attachment
        return attachment is not None and not attachment.is_open and link == attachment.link

    def confirm_pending_link(self, link: LinkId) -> None:
        """Ignore early data, which the broker retransmits."""

    def deliver(self, client: str, event: wire.Event, published_at: float | None, overtaken: bool) -> None:
        verdicts = [layer.is_new_for(client, event) for layer in self._deciding_layers] if event.options else []
        if False not in verdicts:
            self.clients.deliver(client, event, published_at, overtaken=overtaken, known_new=True in verdicts)

    def denied(self, keys: Iterable[bytes]) -> None:
        if self.broker is None:
            return
        denials = self.uplink.denied(keys)
        if denials:
            self.endpoint.limiter.limit_reached("filters_at_broker", self.uplink.requested, f"broker {self.broker}")
        for client, subscription in denials:
            self.on_denied(client, subscription)

    def is_congested(self) -> bool:
        """Return whether publishers should slow down, because events pile up here."""
        return self.links.is_congested()

    def send_to_broker(self, message: wire.Message) -> bool:
        """Send a layer's message over the channel. Return False unless that is open and has room."""
        attachment = self._attachment
        if attachment is None or not attachment.is_open or not self.links.accepts_control(attachment.link):
            return False
        self.links.send([attachment.link], message)
        return True

    # ---- attaching
    def _poll(self) -> None:
        """Check the current broker and look for a better one, twice per beacon interval."""
        self.env.call_later(self.config.hello_interval / 2, self._poll)
        self.uplink.expire()
        self.uplink.retry()
        attachment = self._attachment
        if attachment is not None and attachment.is_open:
            incarnation = self._selector.incarnation(attachment.broker.node)
            if incarnation is None:
                self._leave(attachment, Phase.CLOSED, "silent")
            elif incarnation != attachment.broker:
                self._leave(attachment, Phase.CLOSED, "restarted")
            else:
                self.selection.on_broker_check(attachment.broker.node)
                self._keepalive.poll()
        self._attach_to_best()
        if self.config.beacon_backoff and self._lacks_broker():
            self._solicitor.repeat(REPEAT_PAUSE * self.config.hello_interval)

    def _on_beacon(self, sender: Peer, beacon: wire.Hello | wire.News | wire.Beat) -> None:
        """Count a beacon. Without a broker, ask its sender to answer, since the contact may be brief."""
        if isinstance(beacon, wire.Hello):
            self._selector.on_hello(sender, beacon)
        else:
            self._selector.on_short_beacon(sender, beacon)
        if self._attachment is None and self._selector.is_unproven(sender.node) and self.config.is_active("greetings"):
            self._search()

    def _search(self) -> None:
        if self._lacks_broker():
            self._solicitor.start()

    def _lacks_broker(self) -> bool:
        """Return whether the client wants a broker, and has none to try."""
        return self._attachment is None and not self._suspended and not self._selector.eligible()

    def _on_overheard_solicit(self) -> None:
        self._solicitor.overheard()

    def _on_available(self, sender: Peer, message: wire.Available) -> None:
        self._selector.on_available(sender)
        if self._attachment is None:
            self.env.call_later(CHOICE_DELAY * self.env.random.uniform(0.5, 1.5), self._attach_to_best)
        else:
            self._keepalive.on_available()

    def _attach_to_best(self, exclude: NodeId | None = None) -> None:
        """Attach to the best broker, unless the client is attached or suspended."""
        if self._attachment is not None or self._suspended:
            return
        chosen = self._choose_broker(exclude)
        broker = None if chosen is None else self._selector.incarnation(chosen)
        if broker is not None:
            self._attach_to(broker)

    def _choose_broker(self, exclude: NodeId | None) -> NodeId | None:
        """Raises PluginCrash if the selection names a broker that it was not offered."""
        eligible = self._selector.eligible(exclude)
        offered = [broker.node for broker in eligible]
        preferred = self._preferred
        self._preferred = None
        if not offered:
            return None
        if preferred in offered:
            return preferred
        chosen = self.selection.choose_broker(eligible)
        if chosen is not None and chosen not in offered:
            name = type(self.selection).__name__
            raise PluginCrash(f"{name}.choose_broker returned {chosen!r}; expected None, or one of {offered}")
        return chosen

    def _attach_to(self, broker: Peer) -> None:
        """moveIn: tell the new broker which previous brokers may buffer events."""
        self._solicitor.stop()
        self._attach_sequence += 1
        link_token = self.env.random.getrandbits(32)
        link = LinkId.between(self.local.node, broker.node, link_token)
        self._attachment = Attachment(broker, self._attach_sequence, link_token, link, self.env.now())
        previous = tuple(PreviousBroker(entry.broker, entry.session, entry.last_serial) for entry in self._sessions)
        paths = tuple(entry.path for entry in self._sessions)
        request = wire.Attach(link_token, self._attach_sequence, self._token, previous, paths)
        self._send_attach(self._attachment, request, tries=0)

    def _send_attach(self, attachment: Attachment, request: wire.Attach, tries: int) -> None:
        if self._attachment is not attachment or attachment.phase is not Phase.ATTACHING:
            return
        if tries >= len(ATTACH_TIMEOUTS):
            self._selector.back_off(attachment.broker.node)
            self._end(attachment)
            return
        self.endpoint.unicast(attachment.broker.node, request)
        timeout = ATTACH_TIMEOUTS[tries] * self.env.random.uniform(0.85, 1.15)
        self.env.call_later(timeout, lambda: self._send_attach(attachment, request, tries + 1))

    def _match(self, sender: Peer, link_token: int) -> Attachment | None:
        """Return the current attachment, if a reply with this sender and token belongs to it."""
        current = self._attachment
        if current is None or current.broker != sender or current.link_token != link_token:
            return None
        return current

    def _find_session(self, broker: NodeId, session_id: int) -> RemoteSession | None:
        for entry in self._sessions:
            if entry.broker == broker and entry.session == session_id:
                return entry
        return None

    def _on_attached(self, sender: Peer, message: wire.Attached) -> None:
        attachment = self._match(sender, message.link_token)
        if attachment is None or attachment.phase is not Phase.ATTACHING:
            return  # a duplicate or stale reply
        if message.refused:
            self.endpoint.dropped("refused")
            self._selector.back_off(sender.node)
            self._end(attachment)
            return
        self._selector.reset_backoff(sender.node)
        resumed = self._find_session(sender.node, message.session)
        attachment.remote = resumed or RemoteSession(sender.node, message.session)
        attachment.remote.path = message.path
        others = [entry for entry in self._sessions if entry is not attachment.remote]
        # A broker has one session per client, which has taken over the events of any earlier one.
        kept = [entry for entry in others if entry.broker != sender.node]
        self._sessions = [*kept, attachment.remote][-MAX_PREVIOUS_BROKERS:]
        attachment.enter(Phase.ATTACHED)
        attachment.since = self.env.now()
        self.links.open(attachment.link, self.uplink)
        self._keepalive.start(attachment.broker, attachment.link_token)
        away = None if self._left_at is None else round(attachment.since - self._left_at, 6)
        brokers = [entry.broker for entry in others]
        self.env.record(
            "device_attached",
            broker=sender.node,
            attach_sequence=attachment.sequence,
            previous_brokers=brokers,
            detached_seconds=away,
        )
        self.uplink.open(attachment.link, self._served_at)
        self.selection.on_attached(sender.node)

    def _on_served(self, sender: Peer, message: wire.Served) -> None:
        attachment = self._match(sender, message.link_token)
        if attachment is not None and attachment.is_open:
            attachment.remote.path = message.path
            if attachment.phase is Phase.SERVED:
                self._served_at = self.env.now()
        self._keepalive.on_served(sender, message)

    def _on_ready(self, attachment: Attachment, message: wire.Ready) -> None:
        if attachment.phase is Phase.ATTACHED:
            attachment.enter(Phase.SERVED)
            self._served_at = self.env.now()
            broker = attachment.broker.node
            seconds = round(self.env.now() - attachment.since, 6)
            self.env.record(
                "device_admitted",
                broker=broker,
                attach_sequence=attachment.sequence,
                timed_out=message.waited,
                seconds=seconds,
            )
            absence = math.inf if self._left_at is None else attachment.since - self._left_at
            for layer in self.endpoint.layers:
                layer.admitted(absence)
            self.uplink.serve()

    def _on_settled(self, attachment: Attachment, message: wire.Settled) -> None:
        settled = self._find_session(message.broker, message.session)
        if settled is not None and settled is not attachment.remote:
            self._sessions.remove(settled)

    def _on_hand_out(self, attachment: Attachment, message: wire.HandOut) -> None:
        buffered = unwrap_event(message.event, self.env.now())
        if buffered is None:
            self.endpoint.dropped("misplaced")
            return
        attachment.remote.last_serial = message.serial
        if not self.endpoint.layers.admit(buffered.event, attachment.broker.node):
            return
        if not self.uplink.receive(buffered, message.late):
            self.env.record("duplicate", **record_fields(buffered.event), link=str(attachment.link))

    # ---- leaving
    def change_broker(self, to: NodeId | None, announce: bool) -> None:
        """Leave the present broker, if any; see `BrokerSelection.move`."""
        attachment = self._attachment
        if attachment is None or not attachment.is_open or to == attachment.broker.node:
            return
        self._preferred = to
        if announce:
            self._announce_move(attachment, "better_broker")
        else:
            self._leave(attachment, Phase.CLOSED, "better_broker")
            self._attach_to_best(exclude=attachment.broker.node)

    def _on_suspected(self, broker: NodeId) -> None:
        self.selection.on_broker_suspected(broker)

    def _on_move_on(self, attachment: Attachment, message: wire.MoveOn) -> None:
        broker = attachment.broker.node
        if message.session == attachment.remote.session and self._selector.eligible(exclude=broker):
            self._selector.back_off(broker)
            self._announce_move(attachment, "broker_stopping")

    def _leave(self, attachment: Attachment, phase: Phase, reason: str, announced: bool = False) -> None:
        """Close the channel, and record the move."""
        attachment.enter(phase)
        self._attachment = None if phase is Phase.CLOSED else attachment
        self._keepalive.stop()
        self.links.close(attachment.link)
        self.uplink.close()
        self._left_at = self.env.now()
        self.env.record(
            "device_detached",
            broker=attachment.broker.node,
            attach_sequence=attachment.sequence,
            reason=reason,
            announced=announced,
        )
        self.selection.on_detached(attachment.broker.node, reason)

    def _end(self, attachment: Attachment) -> None:
        """End an attachment that has no channel."""
        attachment.enter(Phase.CLOSED)
        self._attachment = None

    def _on_keepalive_timeout(self) -> None:
        if self._attachment is not None:
            self._leave(self._attachment, Phase.CLOSED, "unanswered")
        self._attach_to_best()
        self._search()  # the answers to an earlier search may have expired while the client kept probing

    def _announce_move(self, attachment: Attachment, reason: str) -> None:
        """moveOut: ask the broker to buffer events, and wait briefly for its confirmation."""
        self._leave(attachment, Phase.LEAVING, reason, announced=True)
        self._send_move_out(attachment, 0)

    def _send_move_out(self, attachment: Attachment, tries: int) -> None:
        if self._attachment is not attachment:
            return
        if tries >= len(MOVE_OUT_TIMEOUTS):
            self._finish_move_out(attachment)
            return
        self.endpoint.unicast(attachment.broker.node, wire.MoveOut(attachment.link_token, False))
        self.env.call_later(MOVE_OUT_TIMEOUTS[tries], lambda: self._send_move_out(attachment, tries + 1))

    def _on_moved_out(self, sender: Peer, message: wire.MovedOut) -> None:
        attachment = self._match(sender, message.link_token)
        if attachment is not None and attachment.phase is Phase.LEAVING:
            self._finish_move_out(attachment)

    def _finish_move_out(self, attachment: Attachment) -> None:
        self._end(attachment)
        self._attach_to_best(exclude=attachment.broker.node)
