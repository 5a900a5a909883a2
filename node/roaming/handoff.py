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
from itertools import chain
from typing import Protocol

from roamcast.node import wire
from roamcast.node.allowance import BREATH
from roamcast.node.bucket import Bucket
from roamcast.node.event import held, size_of
from roamcast.node.footprint import footprint_of
from roamcast.node.ids import LinkId, NodeId, Peer
from roamcast.node.intake import Intake
from roamcast.node.memory import Memory, Once
from roamcast.node.quota import Quota
from roamcast.node.roaming import identity, proofs
from roamcast.node.roaming.buffer import OWN_FOOTPRINT, Entry, Plan, most_footprint, pieces
from roamcast.node.roaming.drops import Drops
from roamcast.node.roaming.fetching import Handoff, Holder
from roamcast.node.roaming.session import Session
from roamcast.node.routes import Route, between, has_come, place
from roamcast.node.routing.backlog import STEPS, Budget, Job, Unlimited
from roamcast.node.seams import DeviceChannels, FencedRouter, LinkMessages, Placed, Radio, Verifier
from roamcast.node.turnstile import Turnstile

PART_BYTES, PART_EVENTS = 16384, 64  # of events in one HANDED; a larger event goes alone
LONGEST_ROUTE = 64  # brokers, schema/messages.toml
REMEMBERED = 1024  # STOPs that came before, and devices that were refused
STOPS, STOPS_A_SECOND = 64, 16.0  # that a broker takes over any route, at least: at once, and on and on
SIGNATURES, SIGNATURES_A_SECOND = 4, 4  # that it checks for one neighbor, likewise; each takes milliseconds
ALL_SIGNATURES = 32, 16  # for all neighbors together, because an id costs nothing
ROUTES = 1024  # whose rates are remembered
STOPPED = 256  # devices for which events are held that the new broker has not taken
HANDINGS, HANDED_A_SECOND = 4, 8192  # times that held events may be handed over; then bytes, as in `_effort`
EVENT = 256  # bytes that each counts more, for the work
STEP = 12  # such bytes that make one step of the intake when events are handed over; moving a whole event takes one
AT_ONCE = 2048  # events; a longer merge takes several inputs
AGAIN_LAST = 16.0  # s between two STOPs of one handoff, at most


def _effort(events: Sequence[Entry]) -> int:
    return sum([EVENT + size_of(one.event) for one in events])


class Stopped:
    """What a former broker holds for a device, until the new one has taken it."""

    def __init__(self, session: Session, epoch: int, turn: int, events: list[Entry], now: float, age: float) -> None:
        self.key, self.signer = session.key, session.signer
        self.ticket = b""  # of the latest STOP
        self.id = session.id
        self.epoch, self.turn = epoch, turn  # of the STOP
        self.events = events
        self.until = now + age  # s
        # a short STOP or FETCH causes a long answer, and the owner of the device can prove any number of them
        self.allowed = Bucket(HANDINGS * _effort(events), HANDED_A_SECOND, now)
        self.footprint = 0  # of the events


class Owner(Protocol):
    """All sessions of this broker."""

    @property
    def of(self) -> Mapping[NodeId, Session]: ...
    @property
    def drops(self) -> Drops: ...
    def serve(self, session: Session, waited: bool) -> None: ...
    def end(self, session: Session, reason: str) -> None: ...
    def release(self, session: Session, reason: str) -> list[Entry]: ...
    def refuse(self, session: Session) -> None: ...


class Handoffs:
    """All handoffs of a broker, on either side."""

    def __init__(
        self,
        station: Radio,
        channels: DeviceChannels,
        intake: Intake,
        routing: FencedRouter,
        tree: Placed,
        sessions: Owner,
        holds: proofs.Holds,
        verifier: Verifier | None = None,
    ) -> None:
        self._station = station
        self._env, self._config = station.env, station.config
        self._channels, self._intake = channels, intake
        self._routing = routing
        self._tree = tree
        self._sessions = sessions
        self._verifier = verifier
        self._holds = holds
        self._me = station.me.node
        self._open: dict[NodeId, Handoff] = {}
        self._stopped: Memory[NodeId, Stopped] = Memory(STOPPED)
        self._turned_out: Once[NodeId] = Once(REMEMBERED)  # devices that a former broker has refused
        self._came: Once[wire.Stop] = Once(REMEMBERED)
        # of the latest STOP; drawn at the first, or all that is drawn would be another
        self._request: int | None = None
        self._passes: Memory[Route, Bucket] = Memory(ROUTES)  # of STOPs, by the last brokers that they have passed
        self._checking = Quota(self._env, "signatures of devices from neighbor {}", SIGNATURES, SIGNATURES_A_SECOND)
        self._checking_all = Quota(self._env, "signatures of devices", *ALL_SIGNATURES)
        self._timers = Turnstile(self._env)
        self.link_messages: LinkMessages = {wire.Stop: self._stop, wire.Handed: self._handed, wire.Fetch: self._fetch}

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
            self._timers.call_later(config.handoff_wait, lambda: self._waited(handoff))

    def forget(self, session: Session) -> None:
        """The session ends, or begins another handoff: what was fetched in part is still where it was."""
        if (handoff := self._open.pop(session.device, None)) is not None:
            handoff.give_up()

    def _ask(self, handoff: Handoff) -> None:
        """Now, and again after a while."""
        self._stop_others(handoff)
        if handoff.holders:
            self._timers.call_later(handoff.pause, lambda: self._again(handoff))
            handoff.pause = min(2 * handoff.pause, AGAIN_LAST)

    def _stop_others(self, handoff: Handoff) -> None:
        """STOP: along the tree to each former broker the first time, if all are known; else to everybody."""
        session = handoff.session
        if self._request is None:
            self._request = self._env.random.getrandbits(32)
        self._request = self._request + 1 & 0xFFFFFFFF
        ways = handoff.requests[self._request] = [] if handoff.requests else self._ways(session)
        proved = tuple(proofs.of_stop(handoff.holders[one[0]].ticket, self._request) for one in handoff.stop.holders)
        message = handoff.stop._replace(request=self._request, proofs=proved, route=(self._me,))
        if not ways:
            handoff.asked_all = True
            self._channels.send(self._routing.told_links(), message)
        for way in ways:
            self._send_on(message._replace(way=way), 0)

    def _ways(self, session: Session) -> list[Route]:
        """To each former broker along the tree; none where one of them is not known."""
        ways = [
            between(self._tree.root_path, session.paths.get(node, ()))
            for node in dict.fromkeys(one[0] for one in session.holders)
        ]
        return ways if all(1 < len(way) <= LONGEST_ROUTE and self._next(way[1]) is not None for way in ways) else []

    def _next(self, node: NodeId) -> LinkId | None:
        """The link to a tree neighbor, if all has been told over it."""
        return next((link for link in self._routing.told_links() if link.far_end(self._me) == node), None)

    def _send_on(self, message: wire.Stop, at: int) -> bool:
        """From this broker, at this place of its way, to the next one; False where there is no link to it."""
        link = self._next(message.way[at + 1])
        if link is not None:
            (self._relay if at else self._channels.send)([link], message)
        return link is not None

    def _again(self, handoff: Handoff) -> None:
        """Some holder has not answered wholly: ask again, or give up once it must have dropped everything."""
        if self._open.get(handoff.session.device) is not handoff or not handoff.open:
            return
        if self._env.now() - handoff.began < self._config.client_age:
            self._ask(handoff)
            return
        for holder in handoff.open:
            if self._intake.is_spent:
                self._timers.call_later(BREATH, lambda: self._again(handoff))
                return
            self._settle(handoff, holder, "abandoned")

    def _waited(self, handoff: Handoff) -> None:
        if self._is_waiting(handoff):
            self._begin_merge(handoff, None, self._sorting(handoff.session))  # a replay may have upset the order
            self._finish(handoff, bool(handoff.open))

    def _is_waiting(self, handoff: Handoff) -> bool:
        return self._open.get(handoff.session.device) is handoff and not handoff.session.is_served

    def _handed(self, link: LinkId, message: wire.Handed) -> None:
        if any(held(one, 0.0) is None for one in message.events):  # it may be nested too deep for the next link
            self._station.dropped("misplaced")
            return
        if not self._along(link, message):
            return
        handoff = self._open.get(message.device)
        if handoff is None or not handoff.expects(message):
            self._station.dropped("unasked")
            return
        holder = handoff.holders.get(message.route[0])
        if message.status == "astray":
            if not handoff.asked_all and handoff.open:
                self._stop_others(handoff)
        elif message.status == "refused":
            self._refused(handoff, holder, message.route[0])
        elif holder is None or holder.outcome:
            self._station.dropped("unasked")
        elif message.status == "unknown":
            self._settle(handoff, holder, "unknown")
        elif not self._holds(
            message.proof,
            proofs.of_handed(
                holder.ticket,
                message.device,
                message.request,
                message.serial,
                message.last,
                message.events,
                message.route[0],
                self._me,
            ),
        ):
            self._station.dropped("bad_proof")
        else:
            self._take(handoff, holder, message)

    def _refused(self, handoff: Handoff, holder: Holder | None, broker: NodeId) -> None:
        """A broker has another key for this id, so it can prove nothing. It ends the session only if the device named
        it as a former broker, and it has neither answered nor shown that it knows the key. It does so once: the
        impostor may be the one there, and the true device would name that broker at every attempt."""
        if holder is not None and not holder.outcome and not holder.serial:
            if self._turned_out.first_time(handoff.session.device):
                self._sessions.refuse(handoff.session)
            else:
                self._settle(handoff, holder, "unknown")
            return
        self._station.dropped("unasked")
        if holder is None and not handoff.disputed:  # two devices may share an id by mistake
            handoff.disputed = True
            what = f"a second device {handoff.session.device}, which broker {broker} reports; this one stays"
            self._env.record("refused", what=what, limit=1)

    def _take(self, handoff: Handoff, holder: Holder, message: wire.Handed) -> None:
        """A part of what the holder has; ask for the next, or tell that it was the last."""
        whole = False
        if message.serial == holder.serial:
            now = self._env.now()
            valid = [
                event
                for event in message.events
                if self._verifier is None or self._verifier.admits(event, holder.broker, "handoff")
            ]
            entries = [Entry(one) for event in valid if (one := held(event, now)) is not None]
            self._intake.spend(_effort(entries) // STEP)
            holder.events += entries
            holder.serial += len(message.events)
            holder.bytes += sum(len(wire.encode_message(event)) for event in message.events)
            holder.footprint += footprint_of(message.events)
            whole = message.last
            if holder.bytes > 2 * self._config.client_buffer or self._is_crowded(handoff):  # more than it can have
                self._station.dropped("too_much")
                self._settle(handoff, holder, "unknown")
                return
        serial, session = holder.serial, handoff.session
        proof = proofs.of_fetch(holder.ticket, session.device, message.request, serial, self._me, holder.broker)
        fetch = wire.Fetch(session.device, message.request, serial, proof, tuple(reversed(message.route)))
        if whole:
            self._settle(handoff, holder, "fetched", fetch)
        else:
            self._pass_on(fetch, 0)

    def _is_crowded(self, handoff: Handoff) -> bool:
        """Whether all fetched events take too much memory, and those of this handoff more than their share."""

        def taken(one: Handoff) -> int:
            return sum(holder.footprint for holder in one.holders.values() if holder.events)

        most = most_footprint(self._config.client_buffer)
        return taken(handoff) > OWN_FOOTPRINT and sum(map(taken, self._open.values())) > most

    def _settle(self, handoff: Handoff, holder: Holder, outcome: str, fetch: wire.Fetch | None = None) -> None:
        """Nothing more will come of this holder. `fetch` tells it so."""
        holder.outcome = outcome
        self._begin_merge(handoff, holder, self._entering(handoff, holder, fetch))
        if not handoff.open:
            self._finish(handoff, False)

    def _entering(self, handoff: Handoff, holder: Holder, fetch: wire.Fetch | None) -> Job:
        """The holder discards its events on `fetch`. So that leaves in the input in which the last of them enter the
        session: the handoff may be forgotten at any other time."""
        session, duplicates = handoff.session, 0
        if late := session.is_served:  # too late to put it before what the new routes brought
            *first, last = list(pieces(holder.events, AT_ONCE)) or [()]
            for some in first:
                duplicates += self._deliver(session, some)
                yield STEPS
        else:
            yield from self._planning(session, holder.events, plan := Plan())
        if fetch is not None:
            self._pass_on(fetch, 0)
        duplicates += self._deliver(session, last) if late else self._merge(session, holder.events, plan)
        self._record(handoff, holder, duplicates, late)
        holder.events = []
        if session.link is not None:
            self._channels.send([session.link], wire.Settled(holder.broker, holder.session))

    def _sorting(self, session: Session) -> Job:
        yield from self._planning(session, [], plan := Plan())
        self._merge(session, [], plan)

    def _planning(self, session: Session, earlier: list[Entry], plan: Plan) -> Job:
        """A long merge begins and ends in inputs of its own; a short one does not pause."""
        job = session.buffer.planning(earlier, self._env.now(), plan)
        if len(earlier) + len(session.buffer) <= AT_ONCE:
            Unlimited(self._env).run(job)
        else:
            yield from chain([STEPS], job, [STEPS])

    def _merge(self, session: Session, earlier: list[Entry], plan: Plan) -> int:
        self._intake.spend(len(earlier) + len(session.buffer))
        return session.merge(earlier, plan)

    def _deliver(self, session: Session, events: Sequence[Entry]) -> int:
        self._intake.spend(len(events))
        return session.deliver_all(events, late=True)

    def _begin_merge(self, handoff: Handoff, holder: Holder | None, job: Job) -> None:
        handoff.merges.queue(holder, job)
        if len(handoff.merges) == 1:
            self._advance(handoff)

    def _advance(self, handoff: Handoff) -> None:
        """One slice of one merge."""
        handoff.merges.advance_first(Budget(self._env))
        if handoff.merges:
            self._timers.call_later(BREATH, lambda: self._advance(handoff))

    def _finish(self, handoff: Handoff, waited: bool) -> None:
        """Serve the device. That sends many events, so after a long merge it gets an input of its own."""
        session = handoff.session
        if not self._is_waiting(handoff):
            return
        if self._intake.is_spent or handoff.merges:
            self._timers.call_later(BREATH, lambda: self._finish(handoff, waited))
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
        if not has_come(route, self._me, link.far_end(self._me)) or len(route) == LONGEST_ROUTE:  # no room to answer
            self._station.dropped("bad_route")
            return
        way, here = message.way, (*route, self._me)
        if way and way[: len(here)] != here:
            self._station.dropped("bad_route")
            return
        # with the proof, or a forger could claim the next requests in advance
        question = message._replace(route=route[:1], way=way[-1:])
        if question in self._came:
            return
        if not self._may_bring(route):
            self._station.dropped("too_often")
            return
        self._came.first_time(question)
        if way:
            if way == here:
                self._asked(message)
            elif not self._send_on(message._replace(route=here), len(route)):
                self._answer(message, "astray")
            return
        if len(here) < LONGEST_ROUTE:
            self._relay([other for other in self._routing.told_links() if other != link], message._replace(route=here))
        self._asked(message)

    def _may_bring(self, route: Route) -> bool:
        """Whether the route keeps to the rate of STOPs. Its last broker has a rate, its last two have a lower one, and
        so on. A member can make up only what lies behind itself, so each broker that passes on its STOPs has some of
        its own rate left for others."""
        now, buckets = self._env.now(), {}
        for hops in range(1, len(route) + 1):
            end, share = route[-hops:], 1 + 0.5 / hops
            bucket = buckets[end] = self._passes.get(end) or Bucket(int(share * STOPS), share * STOPS_A_SECOND, now)
            if not bucket.holds(1, now):
                return False
        for end, bucket in buckets.items():
            bucket.charge(1, now)
            self._passes.remember(end, bucket)
        return True

    # ---- the former broker --------------------------------------------------------------------------
    def _asked(self, message: wire.Stop) -> None:
        """What a STOP means for what is held here."""
        session, stopped = self._sessions.of.get(message.device), self._stopped.get(message.device)
        named = [(held, had) for node, held, had in message.holders if node == self._me]
        known = session or stopped
        if known is None:
            if named:
                self._answer(message, "unknown")
            return
        move = proofs.move(Peer(message.device, message.epoch), message.turn, message.holders, message.route[0])
        ticket = proofs.ticket(known.key, move)
        proof = next((proof for one, proof in zip(message.holders, message.proofs) if one[0] == self._me), b"")
        if not named or not self._holds(proof, proofs.of_stop(ticket, message.request)):
            if not self._is_signed(message, known.signer, move):
                return
            if named:  # the same device, but its ticket is for an earlier life of this broker
                self._answer(message, "unknown")
                return
        if self._is_late(message, known, bool(named)):
            self._station.dropped("late")  # the device has moved on to this broker meanwhile
        else:
            if session is not None:
                self._freeze(session, message, named)
            self._hand(message, named, ticket)

    def _is_signed(self, message: wire.Stop, signer: bytes, move: bytes) -> bool:
        """Whether the device that is known here has made this move. If not, the STOP is dropped."""
        if not self._checking.allows(message.route[-1]) or not self._checking_all.allows(self._me):
            self._station.dropped("too_often")
            return False
        if identity.verifies(signer, move, message.signature):
            return True
        self._station.dropped("bad_proof")
        self._answer(message, "refused")
        return False

    def _is_late(self, message: wire.Stop, known: Session | Stopped, named: bool) -> bool:
        if self._station.keyed and message.epoch != known.epoch:
            return named  # random epochs have no order, but a life that names us was here before the one we know
        if isinstance(known, Session):
            return (message.epoch, message.turn) <= (known.epoch, known.turn)
        return (message.epoch, message.turn) < (known.epoch, known.turn)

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
        footprint = session.buffer.footprint
        events = self._sessions.release(session, "stopped")
        stopped = Stopped(session, message.epoch, message.turn, events, self._env.now(), self._config.client_age)
        stopped.footprint = footprint
        self._intake.spend(len(events))
        while sum(one.footprint for one in self._stopped.values()) > most_footprint(self._config.client_buffer):
            self._drop(*self._stopped.popitem(last=False), "room")
        forgotten = self._stopped.remember(session.device, stopped)
        if forgotten is not None:
            self._drop(*forgotten, "room")
        self._env.call_later(self._config.client_age, self._expire)

    def _hand(self, message: wire.Stop, named: list[tuple[int, int]], ticket: bytes) -> None:
        stopped = self._stopped.get(message.device)
        if stopped is not None and named:
            stopped.epoch, stopped.turn, stopped.ticket = message.epoch, message.turn, ticket
            self._part(stopped, message.device, message.request, 0, (*message.route, self._me))
        elif named:
            self._answer(message, "unknown")
        elif stopped is not None:
            self._drop(message.device, self._stopped.pop(message.device), "unclaimed")

    def _part(self, stopped: Stopped, device: NodeId, request: int, serial: int, route: tuple[NodeId, ...]) -> None:
        """Hand over a part, along the route reversed."""
        events: list[wire.Event | wire.Late] = []
        size, now = 0, self._env.now()
        if stopped.allowed.wait(now):
            self._station.dropped("too_often")
            return
        for one in stopped.events[serial : serial + PART_EVENTS]:
            event = one.held.carried(now)
            size += len(wire.encode_message(event))
            if events and size > PART_BYTES:
                break
            events.append(event)
        effort = _effort(stopped.events[serial : serial + len(events)])
        stopped.allowed.charge(effort, now)
        self._intake.spend(effort // STEP)
        last = serial + len(events) >= len(stopped.events)
        proof = proofs.of_handed(stopped.ticket, device, request, serial, last, tuple(events), self._me, route[0])
        self._pass_on(
            wire.Handed(device, request, "events", serial, last, tuple(events), proof, tuple(reversed(route))), 0
        )

    def _answer(self, message: wire.Stop, status: str) -> None:
        self._pass_on(
            wire.Handed(
                message.device, message.request, status, 0, True, (), b"", (self._me, *reversed(message.route))
            ),
            0,
        )

    def _fetch(self, link: LinkId, message: wire.Fetch) -> None:
        if not self._along(link, message):
            return
        stopped, new = self._stopped.get(message.device), message.route[0]
        if stopped is None:
            self._station.dropped("unasked")
        elif not self._holds(
            message.proof,
            proofs.of_fetch(stopped.ticket, message.device, message.request, message.serial, new, self._me),
        ):
            self._station.dropped("bad_proof")
        elif message.serial < len(stopped.events):
            self._part(stopped, message.device, message.request, message.serial, message.route)
        else:
            del self._stopped[message.device]
            self._env.record("handed_over", device=message.device, to=new, events=len(stopped.events))

    def key_of(self, device: NodeId) -> bytes | None:
        """The key of a device for which something is held here, though it is elsewhere."""
        stopped = self._stopped.get(device)
        return None if stopped is None else stopped.key

    def take_back(self, sender: Peer, message: wire.Attach) -> list[Entry]:
        """The device is back before its new broker took what is held here."""
        stopped = self._stopped.pop(sender.node, None)
        if stopped is None:
            return []
        if stopped.epoch != sender.epoch:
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
        self._sessions.drops.add(device, stopped.events, reason)

    # ---- along a route through the tree -------------------------------------------------------------------
    def _along(self, link: LinkId, message: wire.Handed | wire.Fetch) -> bool:
        """Whether a message is for this broker, the last of its route; pass it on if it is not."""
        route = message.route
        at = place(route, self._me, link.far_end(self._me))
        if not at:
            self._station.dropped("bad_route")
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
            self._station.dropped("not_relayed")
        if onward:
            self._channels.send(onward, message)
