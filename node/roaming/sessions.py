"""The broker's side of devices: they attach, tell their filters, publish, fall silent, and are forgotten.

cugola-murphy-picco-mobile-environment, section 4. Everything that a device may ask is bounded, and what is
refused is counted (`traffic.dropped`) or recorded. docs/concepts/roaming.md has the protocol; what brokers tell each
other about a device that moved is in handoff.py.
"""

from __future__ import annotations

from roamcast.node import capacity, wire
from roamcast.node.auth.signatures import Signatures
from roamcast.node.filters import Filter
from roamcast.node.interfaces import FilterObserver, HopHandlers, LinkHandlers, Neighborhood, Radio, SessionRouter
from roamcast.node.link.channels import ChannelManager
from roamcast.node.link.neighbor import MAX_KEEPALIVE_INTERVALS
from roamcast.node.overlay import Tree
from roamcast.node.roaming import audit
from roamcast.node.roaming.buffer import Entry, record_dropped
from roamcast.node.roaming.handoff import Handoffs
from roamcast.node.roaming.keepalive import ALIVE_BEACONS
from roamcast.node.roaming.session import Phase, Session
from roamcast.node.types import LinkId, NodeId, Peer, Route

PATH = 16  # brokers of a path that a device is told (schema/messages.toml)
SILENT_ALIVES = 3.25  # ALIVEs missed, and jitter, until a device is away


class Sessions:
    """All sessions of a broker."""

    def __init__(
        self,
        endpoint: Radio,
        neighbors: Neighborhood,
        channels: ChannelManager,
        routing: SessionRouter,
        tree: Tree,
        verifier: Signatures | None = None,
    ) -> None:
        self._endpoint = endpoint
        self._env, self._config = endpoint.env, endpoint.config
        self._local = endpoint.local.node
        self._neighbors = neighbors
        self._channels = channels
        self._routing = routing
        self._tree = tree
        self._verifier = verifier
        self._quota = capacity.FilterQuota(capacity.DEVICE_FILTERS)
        self.by_device: dict[NodeId, Session] = {}
        self.links: dict[LinkId, Session] = {}
        self.hops: dict[str, Session] = {}
        self._sweeping = False
        self._watcher: FilterObserver = lambda *_: None
        self.handoffs = Handoffs(endpoint, channels, routing, tree, self, verifier)
        self.hop_handlers: HopHandlers = {
            wire.Attach: self._attach,
            wire.Alive: self._alive,
            wire.MoveOut: self._move_out,
        }
        self.device_handlers: LinkHandlers = {
            wire.Want: self._want,
            wire.Unwant: self._unwant,
            wire.MoveIn: self._move_in,
            wire.Publish: self._publish,
        }
        self.link_handlers = self.handoffs.link_handlers

    def stop(self) -> None:
        """The broker ends its life in order: attached devices are told, and what it holds for any is lost."""
        for link, session in self.links.items():
            self._endpoint.unicast(session.device, wire.Reset(link.link_token))
        for session in self.by_device.values():
            record_dropped(self._env, session.device, session.buffer.clear(), "broker_stopped")
        self.handoffs.stop()

    def is_attached(self, device: Peer) -> bool:
        session = self.by_device.get(device.node)
        return session is not None and session.link is not None and session.epoch == device.epoch

    # ---- attaching ------------------------------------------------------------------------------
    def _attach(self, sender: Peer, message: wire.Attach) -> None:
        device = sender.node
        session = self.by_device.get(device)
        if (
            session is not None
            and (session.epoch, session.turn, session.link_token)
            == (sender.epoch, message.attach_sequence, message.link_token)
            and session.link is not None
        ):
            # our answer was lost
            self._answer(device, message, session.id)
            return
        if not self._endpoint.limiter.allow("attachments"):
            return
        refused = self._refusal(sender, message, session)
        if refused:
            self._endpoint.dropped(f"attach_{refused}")
            self._answer(device, message, 0, refused)
            return
        if session is not None and (sender.epoch, message.token) != (session.epoch, session.token):
            self.end(session, "restarted")
            session = None
        if session is None:
            held = self.handoffs.take_back(sender, message)
            session = self._begin(sender, message.token)
            session.merge(held)
        else:
            self._begin_again(session, message)
        self._open(session, message)

    def _begin(self, device: Peer, token: bytes) -> Session:
        session = Session(self._endpoint, self._channels, device.node, device.epoch, token)
        self.by_device[device.node] = self.hops[session.hop] = session
        return session

    def _answer(self, device: NodeId, message: wire.Attach, session: int, refused: str = "") -> None:
        self._endpoint.unicast(
            device, wire.Attached(message.link_token, session, refused, () if refused else self._path())
        )

    def _refusal(self, sender: Peer, message: wire.Attach, session: Session | None) -> str:
        """Return the reason why a device may not attach, or "" if it may."""
        if self._endpoint.config.advertisements == "on":  # a handoff does not carry them
            return "advertisements"
        if sender.node in self._neighbors.two_way:
            return "identity"
        link = LinkId.between(self._local, sender.node, message.link_token)
        if link not in self.links and self._channels.is_open(link):  # for the tree or an exchange
            return "identity"
        if session is None:
            return "" if len(self.by_device) < self._config.max_devices or self._make_room() else "full"
        if self._is_silent(session):  # a stale or forged session must not lock the device out
            return ""
        if message.token != session.token:
            return "identity"
        restarted = (
            self._endpoint.keyed and sender.epoch != session.epoch
        )  # a challenge has shown which life is current
        if not restarted and (sender.epoch, message.attach_sequence) <= (session.epoch, session.turn):
            return "moved"
        return ""

    def _make_room(self) -> bool:
        """End the session that is away for longest; False, and a record, when all are attached."""
        away = [session for session in self.by_device.values() if session.link is None]
        if away:
            self.end(min(away, key=lambda session: session.away_since), "room")
            return True
        self._endpoint.limiter.limit_reached("max_devices", self._config.max_devices)
        return False

    def _begin_again(self, session: Session, message: wire.Attach) -> None:
        """The device is back at the broker that holds its session."""
        self._close_channel(session)
        had = next(
            (had for node, held, had in message.previous_brokers if (node, held) == (self._local, session.id)), 0
        )
        session.buffer.trim(had)
        session.resumed = True

    def _open(self, session: Session, message: wire.Attach) -> None:
        local = self._local
        session.turn, session.link_token = message.attach_sequence, message.link_token
        session.holders = tuple(one for one in message.previous_brokers if one[0] != local)
        session.paths = {one[0]: path for one, path in zip(message.previous_brokers, message.paths)}
        session.heard_at = session.alive_at = session.attached_at = self._env.now()
        session.enter(Phase.TELLING)
        session.told = set()
        session.audit = audit.Audit()
        session.link = LinkId.between(local, session.device, message.link_token)
        self.links[session.link] = session
        self._channels.open(session.link, session, owner=self)
        self._env.record(
            "session_opened",
            device=session.device,
            epoch=session.epoch,
            turn=session.turn,
            resumed=session.resumed,
            holders=[node for node, _, _ in session.holders],
        )
        self._answer(session.device, message, session.id)
        for node, held, _ in message.previous_brokers:
            if node == local and held != session.id:
                self._channels.send([session.link], wire.Settled(node, held))
        if not self._sweeping:
            self._sweeping = True
            self._env.call_later(self._config.hello_interval, self._sweep)

    def _path(self) -> Route:
        """Where this broker is in the tree, for the device to tell its next broker."""
        return self._tree.root_path[:PATH]

    def _move_in(self, link: LinkId, message: wire.MoveIn) -> None:
        """All filters have been told, and the routing has told them on: now the former brokers may stop."""
        session = self.links[link]
        if not session.is_telling:
            self._endpoint.dropped("misplaced")
            return
        self._take_back(session, [key for key in session.filters if key not in session.told])
        session.enter(Phase.SERVED if session.is_served else Phase.FETCHING)
        self.handoffs.begin(session)

    def serve(self, session: Session, waited: bool) -> None:
        """The handoff is over, or has been waited for: from here on events flow and publications come."""
        if not session.is_served:
            session.enter(Phase.EARLY if session.is_telling else Phase.SERVED)
            if session.link is not None:
                self._channels.send([session.link], wire.Ready(waited))
                session.audit.position = self._channels.sent_position(session.link)
            session.pump()

    # ---- filters and publications -------------------------------------------------------------------
    def subscriptions(self) -> list[tuple[str, Filter]]:
        """Every (hop, filter), including those of devices that are away, whose sessions still collect events."""
        return [(hop, wanted) for hop, session in self.hops.items() for wanted in session.filters.values()]

    def watch(self, watcher: FilterObserver) -> None:
        self._watcher = watcher
        for hop, wanted in self.subscriptions():
            watcher(hop, wanted, True)

    def _want(self, link: LinkId, message: wire.Want) -> None:
        session = self.links[link]
        fresh = [wanted for wanted in message.filters if wanted.hash not in session.filters]
        admitted, denied = [], []
        for wanted in {wanted.hash: wanted for wanted in fresh}.values():
            if not self._admits(session, wanted):
                denied.append(wanted.hash)
                continue
            session.filters[wanted.hash] = wanted
            session.filter_bytes += len(wanted.key)
            self._quota.add(wanted)
            admitted.append(wanted)
        if admitted:
            self._routing.subscribe_all(session.hop, admitted)
        for wanted in admitted:
            self._watcher(session.hop, wanted, True)
        if session.is_telling:
            session.told.update(wanted.hash for wanted in message.filters if wanted.hash in session.filters)
        if denied:
            self._endpoint.dropped("too_many_filters")
            self._channels.send([link], wire.Denied(tuple(denied)))
            session.audit.position = self._channels.sent_position(link)

    def _admits(self, session: Session, wanted: Filter) -> bool:
        """Return whether one more filter fits. At the broker's limits, larger sessions of absent devices give way."""
        if len(session.filters) >= capacity.FILTERS_PER_CLIENT:
            self._endpoint.limiter.limit_reached(
                "device_filters", capacity.FILTERS_PER_CLIENT, f"device {session.device}"
            )
            return False
        while exceeded := self._quota.exceeded_by(wanted):
            unit, limit = exceeded
            self._endpoint.limiter.limit_reached("session_filters", limit, f"{unit}, device {session.device}")
            away = (one for one in self.by_device.values() if one.link is None)
            largest = max([session, *away], key=lambda one: one.filter_bytes)
            if largest is session:
                return False
            self.end(largest, "room")
        return True

    def _unwant(self, link: LinkId, message: wire.Unwant) -> None:
        self._take_back(self.links[link], list(message.filters))

    def _take_back(self, session: Session, keys: list[bytes]) -> None:
        gone = {key: session.filters.pop(key) for key in keys if key in session.filters}
        if gone:
            self._routing.unsubscribe_all(session.hop, list(gone))
        for key, wanted in gone.items():
            session.told.discard(key)
            session.filter_bytes -= len(wanted.key)
            self._quota.remove(wanted)
            self._watcher(session.hop, wanted, False)

    def _publish(self, link: LinkId, message: wire.Publish) -> None:
        session, event = self.links[link], message.event
        if type(event) is not wire.Event or not session.is_served:
            self._endpoint.dropped("misplaced")
        elif (event.source, event.epoch, event.hop_count) != (session.device, session.epoch, 0):
            self._endpoint.dropped("not_its_own")
        else:
            self._routing.publish(event)

    # ---- absence ----------------------------------------------------------------------------------
    def _alive(self, sender: Peer, message: wire.Alive) -> None:
        session = self.by_device.get(sender.node)
        if (
            session is None
            or session.link is None
            or session.link_token != message.link_token
            or session.epoch != sender.epoch
        ):
            self._endpoint.reply(sender.node, wire.Reset(message.link_token))
        elif message.digest and self._disagrees(session, session.link, message.digest):
            self._endpoint.unicast(sender.node, wire.Reset(message.link_token))
            self._away(session, "digest")
        else:
            session.heard_at = session.alive_at = self._env.now()
            self._endpoint.unicast(sender.node, wire.Served(message.link_token, self._path()))

    def _disagrees(self, session: Session, link: LinkId, digest: bytes) -> bool:
        """Whether the device must attach again. Repetitions of one ALIVE neither count nor cost a digest."""
        now, state = self._env.now(), session.audit
        soon = now - state.compared_at < 0.75 * ALIVE_BEACONS * self._config.hello_interval
        if soon or self._channels.acknowledged_position(link) < state.position:
            return False
        return state.fails(not session.is_telling and digest == audit.digest(session.filters, session.is_served), now)

    def _move_out(self, sender: Peer, message: wire.MoveOut) -> None:
        session = self.by_device.get(sender.node)
        if session is not None and (session.link_token, session.epoch) == (message.link_token, sender.epoch):
            if message.leave:
                self.end(session, "left")
            else:
                self._away(session, "moved_out")
        self._endpoint.reply(sender.node, wire.MovedOut(message.link_token))

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """Handle a message from the channel of a device."""
        if self._verifier is not None and not self._verifier.verify(message, link.other_end(self._local)):
            return
        if handler := self.device_handlers.get(type(message)):
            handler(link, message)
        else:
            self._endpoint.dropped("misplaced")

    def link_unanswered(self, link: LinkId, since: float) -> None:
        """Ignore retransmissions: keepalives decide whether a device is away."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """The channel to a device gave up, or the device reset it."""
        self._away(self.links[link], reason)

    def _away(self, session: Session, reason: str) -> None:
        """Keep what comes for the device, until it is back or asks for it elsewhere."""
        if session.link is None:
            return
        self._close_channel(session)
        session.away_since = self._env.now()
        self._env.record("session_away", device=session.device, reason=reason, events=len(session.buffer))
        if not session.filters and not session.buffer:
            self.end(session, "idle")

    def _close_channel(self, session: Session) -> None:
        if session.link is not None:
            del self.links[session.link]
            self._channels.close(session.link)
            session.link = None
        session.buffer.rewind()

    def _is_silent(self, session: Session) -> bool:
        return self._env.now() - session.heard_at > SILENT_ALIVES * ALIVE_BEACONS * self._config.hello_interval

    def _sweep(self) -> None:
        """Every beacon interval while there are sessions: who is silent, and whom to forget."""
        now, config = self._env.now(), self._config
        for session in list(self.by_device.values()):
            session.buffer.expire(now)
            lapsed = now - session.alive_at > MAX_KEEPALIVE_INTERVALS * config.hello_interval
            if session.link is not None and (lapsed or self._is_silent(session)):
                self._away(session, "silent")
            elif session.link is not None and not self._channels.is_open(session.link):
                self._away(session, "superseded")  # a former owner of the link's id has closed it late
            elif session.link is None and now - session.away_since >= config.client_age:
                self.end(session, "expired")
        self._sweeping = bool(self.by_device)
        if self._sweeping:
            self._env.call_later(config.hello_interval, self._sweep)

    # ---- the end of a session -------------------------------------------------------------------------
    def end(self, session: Session, reason: str) -> None:
        """Forget a device; what waited for it is dropped."""
        record_dropped(self._env, session.device, self.release(session, reason), reason)

    def release(self, session: Session, reason: str) -> list[Entry]:
        """End a session and give out what waited for the device."""
        linked = session.link
        self._close_channel(session)
        if linked is not None and reason != "left":
            self._endpoint.unicast(session.device, wire.Reset(linked.link_token))
        self._take_back(session, list(session.filters))
        del self.by_device[session.device], self.hops[session.hop]
        self.handoffs.forget(session)
        self._env.record(
            "session_closed", device=session.device, turn=session.turn, reason=reason, events=len(session.buffer)
        )
        return session.buffer.clear()
