"""Brokers among themselves: a new broker stops the old ones of a device and fetches what they hold.

cugola-murphy-picco-mobile-environment, section 4 (JEDI's moveIn): "B2 re-propagates the subscriptions, buffers what
they bring, asks B1 to stop buffering, to remove the subscriptions and to forward the buffered messages". STOP goes
along the tree in its channels, behind the subscriptions that it fences; so do the answers, back along the route that it
took. What follows from that for order and loss is in docs/concepts/roaming.md. The way to a former broker follows from
where both are in the tree; the device was told so by the one and tells the other. STOP goes through the whole tree
where that is not known, has changed, or nothing has come back.

A former broker keeps what it holds until the new one has all of it (FETCH behind the last), so a device that
moves on in the midst of it finds everything at one of the two. Both ends of every step are repeated by the new
broker's STOP, which each holder answers from the beginning; nothing here fails a tree link.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

from roamcast.node import wire
from roamcast.node.auth.signatures import Signatures
from roamcast.node.interfaces import LinkHandlers, Radio, SessionRouter
from roamcast.node.link.channels import ChannelManager
from roamcast.node.overlay import Tree
from roamcast.node.roaming.buffer import Entry, record_dropped
from roamcast.node.roaming.fetching import Handoff, Holder
from roamcast.node.roaming.session import Session
from roamcast.node.types import LinkId, NodeId, Peer, Route, is_valid_route_record, route_index, tree_path
from roamcast.node.util.containers import BoundedDict, SeenSet
from roamcast.node.wire.events import unwrap_event

PART_BYTES, PART_EVENTS = 16384, 64  # of events in one HANDED; a larger event goes alone
LONGEST_ROUTE = 64  # brokers, schema/messages.toml
REMEMBERED = 1024  # STOPs that came before
MIN_BUFFERS = 64  # in transit to this broker, and from it; `max_devices` if that is more
AGAIN_LAST = 16.0  # s between two STOPs of one handoff, at most


class Stopped:
    """What a former broker holds for a device, until the new one has taken it."""

    def __init__(self, session: Session, epoch: int, turn: int, events: list[Entry], now: float, age: float) -> None:
        self.token = session.token
        self.epoch, self.turn = epoch, turn  # of the STOP
        self.events = events
        self.until = now + age  # s


class Owner(Protocol):
    """All sessions of this broker."""

    @property
    def by_device(self) -> Mapping[NodeId, Session]: ...
    def serve(self, session: Session, waited: bool) -> None: ...
    def end(self, session: Session, reason: str) -> None: ...
    def release(self, session: Session, reason: str) -> list[Entry]: ...


class Handoffs:
    """All handoffs of a broker, on either side."""

    def __init__(
        self,
        endpoint: Radio,
        channels: ChannelManager,
        routing: SessionRouter,
        tree: Tree,
        sessions: Owner,
        verifier: Signatures | None = None,
    ) -> None:
        self._endpoint = endpoint
        self._env, self._config = endpoint.env, endpoint.config
        self._channels = channels
        self._routing = routing
        self._tree = tree
        self._sessions = sessions
        self._verifier = verifier
        self._local = endpoint.local.node
        self._open: dict[NodeId, Handoff] = {}
        self._max_buffers = max(self._config.max_devices, MIN_BUFFERS)
        self._stopped: BoundedDict[NodeId, Stopped] = BoundedDict(self._max_buffers)
        self._came: SeenSet[wire.Stop] = SeenSet(REMEMBERED)
        # of the latest STOP; drawn at the first, or all that is drawn would be another
        self._request: int | None = None
        self.link_handlers: LinkHandlers = {wire.Stop: self._stop, wire.Handed: self._handed, wire.Fetch: self._fetch}

    # ---- the new broker ---------------------------------------------------------------------------
    def begin(self, session: Session) -> None:
        """The device is here with all its filters: stop whoever held it before."""
        self.forget(session)
        if session.resumed and not session.holders:
            self._sessions.serve(session, False)
            return
        config = self._config
        handoff = self._open[session.device] = Handoff(session, self._env.now(), config.handoff_wait / 2)
        self._ask(handoff)
        if not handoff.holders:
            self._sessions.serve(session, False)
        else:
            self._env.call_later(config.handoff_wait, lambda: self._waited(handoff))

    def forget(self, session: Session) -> None:
        """The session ends, or begins another handoff: what was fetched in part is still where it was."""
        if (handoff := self._open.pop(session.device, None)) is not None:
            handoff.give_up()

    def _ask(self, handoff: Handoff) -> None:
        """Now, and again after a while."""
        self._stop_others(handoff)
        if handoff.holders:
            self._env.call_later(handoff.pause, lambda: self._again(handoff))
            handoff.pause = min(2 * handoff.pause, AGAIN_LAST)

    def _stop_others(self, handoff: Handoff) -> None:
        """STOP: along the tree to each former broker the first time, if all are known; else to everybody."""
        session = handoff.session
        if self._request is None:
            self._request = self._env.random.getrandbits(32)
        self._request = self._request + 1 & 0xFFFFFFFF
        ways = [] if handoff.requests else self._ways(session)
        handoff.requests.append(self._request)
        message = handoff.stop._replace(request=self._request, route=(self._local,))
        if not ways:
            handoff.asked_all = True
            self._routing.after_announcements(lambda: self._channels.send(self._routing.synchronized_links(), message))
        for way in ways:
            self._send_on(message._replace(tree_path=way), 0)

    def _ways(self, session: Session) -> list[Route]:
        """To each former broker along the tree; none where one of them is not known."""
        ways = [
            tree_path(self._tree.root_path, session.paths.get(node, ()))
            for node in dict.fromkeys(one[0] for one in session.holders)
        ]
        return ways if all(1 < len(way) <= LONGEST_ROUTE and self._next(way[1]) is not None for way in ways) else []

    def _next(self, node: NodeId) -> LinkId | None:
        """The link to a tree neighbor, if all has been told over it."""
        return next((link for link in self._routing.synchronized_links() if link.other_end(self._local) == node), None)

    def _send_on(self, message: wire.Stop, at: int) -> bool:
        """From this broker, at this place of its way, to the next one; False where there is no link to it."""
        link = self._next(message.tree_path[at + 1])
        if link is not None:
            self._relay([link], message)
        return link is not None

    def _again(self, handoff: Handoff) -> None:
        """Some holder has not answered wholly: ask again, or give up once it must have dropped everything."""
        if self._open.get(handoff.session.device) is not handoff or not handoff.open:
            return
        if self._env.now() - handoff.began < self._config.client_age:
            self._ask(handoff)
            return
        for holder in handoff.open:
            self._settle(handoff, holder, "abandoned")

    def _waited(self, handoff: Handoff) -> None:
        if self._is_waiting(handoff):
            handoff.session.merge([])  # a replay may have upset the order
            self._finish(handoff, bool(handoff.open))

    def _is_waiting(self, handoff: Handoff) -> bool:
        return self._open.get(handoff.session.device) is handoff and not handoff.session.is_served

    def _handed(self, link: LinkId, message: wire.Handed) -> None:
        if any(unwrap_event(one, 0.0) is None for one in message.events):  # it may be nested too deep for the next link
            self._endpoint.dropped("misplaced")
            return
        if not self._along(link, message):
            return
        handoff = self._open.get(message.device)
        if handoff is None or message.request not in handoff.requests:
            self._endpoint.dropped("unasked")
            return
        holder = handoff.holders.get(message.route[0])
        if message.status == "astray":
            if not handoff.asked_all and handoff.open:
                self._stop_others(handoff)
        elif holder is None or holder.outcome:
            self._endpoint.dropped("unasked")
        elif message.status == "unknown":
            self._settle(handoff, holder, "unknown")
        else:
            self._take(handoff, holder, message)

    def _take(self, handoff: Handoff, holder: Holder, message: wire.Handed) -> None:
        """A part of what the holder has; ask for the next, or tell that it was the last."""
        whole = False
        if message.serial == holder.serial:
            now = self._env.now()
            valid = [
                event
                for event in message.events
                if self._verifier is None or self._verifier.verify(event, holder.broker)
            ]
            entries = [Entry(one) for event in valid if (one := unwrap_event(event, now)) is not None]
            size = sum(entry.size for entry in entries)
            if not self._has_capacity(holder, size):
                self._endpoint.dropped("too_much")
                self._settle(handoff, holder, "unknown")
                return
            holder.events += entries
            holder.serial += len(message.events)
            holder.bytes += size
            whole = message.last
        route = tuple(reversed(message.route))
        self._pass_on(
            wire.Fetch(message.device, handoff.stop.attach_sequence, message.request, holder.serial, route), 0
        )
        if whole:
            self._settle(handoff, holder, "fetched")

    def _has_capacity(self, holder: Holder, size: int) -> bool:
        """Return whether `size` more bytes of fetched events fit, and record the limit if they do not."""
        total = sum(one.bytes for handoff in self._open.values() for one in handoff.open)
        for used, buffers in ((holder.bytes, 2), (total, self._max_buffers)):
            if used + size > (limit := buffers * self._config.client_buffer):
                self._endpoint.limiter.limit_reached("handoff_bytes", limit, f"broker {holder.broker}")
                return False
        return True

    def _settle(self, handoff: Handoff, holder: Holder, outcome: str) -> None:
        """Move the events of a former broker into the session. No more are expected from that broker."""
        session, holder.outcome = handoff.session, outcome
        if late := session.is_served:  # too late to put them before the events from the new routes
            duplicates = sum(not session.deliver(*entry.held, late=True) for entry in holder.events)
        else:
            duplicates = session.merge(holder.events)
        self._record(handoff, holder, duplicates, late)
        holder.events = []
        if session.link is not None:
            self._channels.send([session.link], wire.Settled(holder.broker, holder.session))
        if not handoff.open:
            self._finish(handoff, False)

    def _finish(self, handoff: Handoff, waited: bool) -> None:
        """Serve the device."""
        session = handoff.session
        if not self._is_waiting(handoff):
            return
        self._env.record(
            "handoff_waited",
            device=session.device,
            seconds=round(self._env.now() - handoff.began, 6),
            waited=waited,
            holders=len(handoff.holders),
            events=len(session.buffer),
        )
        self._sessions.serve(session, waited)

    def _record(self, handoff: Handoff, holder: Holder, duplicates: int, late: bool) -> None:
        self._env.record(
            "handoff",
            device=handoff.session.device,
            holder=holder.broker,
            outcome=holder.outcome,
            events=len(holder.events),
            bytes=holder.bytes,
            duplicates=duplicates,
            late=late,
            asked=len(handoff.requests),
            seconds=round(self._env.now() - handoff.began, 6),
        )

    # ---- every broker: STOP along the tree, or through all of it ---------------------------------------------
    def _stop(self, link: LinkId, message: wire.Stop) -> None:
        route = message.route
        if (
            not is_valid_route_record(route, self._local, link.other_end(self._local)) or len(route) == LONGEST_ROUTE
        ):  # no room to answer
            self._endpoint.dropped("bad_route")
            return
        way, here = message.tree_path, (*route, self._local)
        if way and way[: len(here)] != here:
            self._endpoint.dropped("bad_route")
            return
        question = message._replace(route=route[:1], tree_path=way[-1:])
        if question in self._came:
            return
        if not self._endpoint.limiter.allow("handoff_requests", route[-1]):
            self._endpoint.dropped("too_often")
            return
        self._came.add_if_new(question)
        if way:
            if way == here:
                self._asked(message)
            elif not self._send_on(message._replace(route=here), len(route)):
                self._answer(message, "astray")
            return
        if len(here) < LONGEST_ROUTE:
            self._relay(
                [other for other in self._routing.synchronized_links() if other != link], message._replace(route=here)
            )
        self._asked(message)

    # ---- the former broker --------------------------------------------------------------------------
    def _asked(self, message: wire.Stop) -> None:
        """What a STOP means for what is held here."""
        session, stopped = self._sessions.by_device.get(message.device), self._stopped.get(message.device)
        named = [(held, had) for node, held, had in message.previous_brokers if node == self._local]
        known = session or stopped
        if known is None or known.token != message.token:
            if session is not None and session.link is not None:
                self._endpoint.limiter.limit_reached("devices_per_id", 1, f"device {message.device}")
            if named:
                self._answer(message, "unknown")
        elif self._is_late(message, known, bool(named)):
            self._endpoint.dropped("late")  # the device has moved on to this broker meanwhile
        else:
            if session is not None:
                self._freeze(session, message, named)
            self._hand(message, named)

    def _is_late(self, message: wire.Stop, known: Session | Stopped, named: bool) -> bool:
        if self._endpoint.keyed and message.epoch != known.epoch:
            return named  # random epochs have no order, but a life that names us was here before the one we know
        if isinstance(known, Session):
            return (message.epoch, message.attach_sequence) <= (known.epoch, known.turn)
        return (message.epoch, message.attach_sequence) < (known.epoch, known.turn)

    def _freeze(self, session: Session, message: wire.Stop, named: list[tuple[int, int]]) -> None:
        """The device is elsewhere: its subscriptions go, and what it has not had is held for its new broker."""
        if message.epoch != session.epoch:
            self._sessions.end(session, "restarted")
            return
        if not named:  # it attached elsewhere as if it had never been here
            self._sessions.end(session, "unclaimed")
            return
        session.buffer.trim(next((had for held, had in named if held == session.id), 0))
        session.buffer.expire(self._env.now())
        events = self._sessions.release(session, "stopped")
        stopped = Stopped(
            session, message.epoch, message.attach_sequence, events, self._env.now(), self._config.client_age
        )
        forgotten = self._stopped.put(session.device, stopped)
        if forgotten is not None:
            self._drop(*forgotten, "room")
        self._env.call_later(self._config.client_age, self._expire)

    def _hand(self, message: wire.Stop, named: list[tuple[int, int]]) -> None:
        stopped = self._stopped.get(message.device)
        if stopped is not None and named:
            stopped.epoch, stopped.turn = message.epoch, message.attach_sequence
            self._part(stopped, message.device, message.request, 0, (*message.route, self._local))
        elif named:
            self._answer(message, "unknown")
        elif stopped is not None:
            self._drop(message.device, self._stopped.pop(message.device), "unclaimed")

    def _part(self, stopped: Stopped, device: NodeId, request: int, serial: int, route: tuple[NodeId, ...]) -> None:
        """Hand over a part, along the route reversed."""
        events: list[wire.Event | wire.Late] = []
        size, now = 0, self._env.now()
        for one in stopped.events[serial : serial + PART_EVENTS]:
            event = one.held.to_message(now)
            size += len(wire.encode_message(event))
            if events and size > PART_BYTES:
                break
            events.append(event)
        last = serial + len(events) >= len(stopped.events)
        self._pass_on(wire.Handed(device, request, "events", serial, last, tuple(events), tuple(reversed(route))), 0)

    def _answer(self, message: wire.Stop, status: str) -> None:
        route = self._local, *reversed(message.route)
        self._pass_on(wire.Handed(message.device, message.request, status, 0, True, (), route), 0)

    def _fetch(self, link: LinkId, message: wire.Fetch) -> None:
        if not self._along(link, message):
            return
        stopped, new = self._stopped.get(message.device), message.route[0]
        if stopped is None or stopped.turn != message.attach_sequence:
            self._endpoint.dropped("unasked")
        elif message.serial < len(stopped.events):
            self._part(stopped, message.device, message.request, message.serial, message.route)
        else:
            del self._stopped[message.device]
            self._env.record("handed_over", device=message.device, to=new, events=len(stopped.events))

    def take_back(self, sender: Peer, message: wire.Attach) -> list[Entry]:
        """The device is back before its new broker took what is held here."""
        stopped = self._stopped.pop(sender.node, None)
        if stopped is None:
            return []
        if (stopped.epoch, stopped.token) != (sender.epoch, message.token):
            self._drop(sender.node, stopped, "restarted")
            return []
        return stopped.events

    def stop(self) -> None:
        """The broker ends its life in order."""
        for device, stopped in self._stopped.items():
            self._drop(device, stopped, "broker_stopped")

    def _expire(self) -> None:
        now = self._env.now()
        for device in [device for device, stopped in self._stopped.items() if stopped.until <= now + 1e-9]:
            self._drop(device, self._stopped.pop(device), "expired")

    def _drop(self, device: NodeId, stopped: Stopped, reason: str) -> None:
        record_dropped(self._env, device, stopped.events, reason)

    # ---- along a route through the tree -------------------------------------------------------------------
    def _along(self, link: LinkId, message: wire.Handed | wire.Fetch) -> bool:
        """Whether a message is for this broker, the last of its route; pass it on if it is not."""
        route = message.route
        at = route_index(route, self._local, link.other_end(self._local))
        if not at:
            self._endpoint.dropped("bad_route")
            return False
        if at + 1 < len(route):
            self._pass_on(message, at)
        return at + 1 == len(route)

    def _pass_on(self, message: wire.Handed | wire.Fetch, at: int) -> None:
        self._relay([self._next(message.route[at + 1]) if at + 1 < len(message.route) else None], message)

    def _relay(self, links: Sequence[LinkId | None], message: wire.Message) -> None:
        """Over the links that exist and have room. On the others it is lost, and asked for again."""
        onward = [link for link in links if link is not None and self._channels.has_room(link)]
        if len(onward) < len(links):
            self._endpoint.dropped("not_relayed")
        if onward and type(message) is wire.Stop:
            self._routing.after_announcements(lambda: self._channels.send(onward, message))
        elif onward:
            self._channels.send(onward, message)
