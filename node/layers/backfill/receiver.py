"""Answers offers: a broker requests the events that it has not seen, if a subscriber at or behind it lacks them.

Only a subscriber's own broker knows what it lacks. So a relay offers the unseen events to the links that subscribe to
their filters, and answers once these have. An offer ends at a broker that has seen the event, because that one serves
its links from its own store.

A relay that has declined events no longer has all that it asked for. It passes the next request for these filters on,
so a subscriber that turns up later gets an offer too.

That takes a path that lasts until the subscribers have answered. A relay whose links keep breaking therefore fetches
every unseen event at once: the events then advance hop by hop, and wait in its store for the next subscribers.
"""

from collections import deque
from collections.abc import Collection
from functools import partial
from typing import Final

from roamcast.node import wire
from roamcast.node.core.routing.announcements.announced import WILDCARD
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.environment import Timer
from roamcast.node.layers.backfill.offer import filters_of
from roamcast.node.layers.backfill.sender import ALL_WANTED, RelayedOffer, Sender
from roamcast.node.types import LinkId

# A link that has not answered after this many seconds counts as wanting all, so that it cannot hold up the others.
ANSWER_TIMEOUT: Final = 2.0
# A relay's links keep breaking if it has lost this many within this many seconds.
# After fewer, its path usually lasts, and fetching at once only costs bytes.
UNSTABLE_LOSSES: Final = 3
UNSTABLE_PERIOD: Final = 30.0

type Questions = dict[LinkId, dict[int, list[FilterHash]]]  # for each link, indexes into an offer, with their filters


class _Answer:
    """The answer to an offer, while it waits for other links."""

    def __init__(self, wanted: int) -> None:
        self.wanted = wanted
        self.awaited: dict[LinkId, RelayedOffer] = {}
        self.timer: Timer | None = None


class Receiver:
    """Needs a `routing` that announces each filter as it is, so that a filter's hash leads to all its subscribers."""

    def __init__(self, ctx: Context, routing: SubscriptionForwarding, sender: Sender) -> None:
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._channels = ctx.channels
        self._seen = ctx.seen
        self._routing = routing
        self._sender = sender
        self._answers: dict[LinkId, _Answer] = {}
        self._loss_times: deque[float] = deque(maxlen=UNSTABLE_LOSSES)

    def offer_received(self, link: LinkId, offer: wire.BackfillOffer) -> None:
        """Answer an offer, at once or after the links behind this broker."""
        if link not in self._routing.links:
            self._endpoint.dropped("dead_link")
            return
        self._abandon(link)  # the peer has given up its previous offer
        wanted, questions = self._sort(link, offer)
        if not questions:
            self._channels.send([link], wire.EventRequest(wanted))
            return
        answer = self._answers[link] = _Answer(wanted)
        answer.timer = self._env.call_later(ANSWER_TIMEOUT, partial(self._time_out, answer))
        for other, question in questions.items():
            items = [(offer.events[index], keys) for index, keys in question.items()]
            answered = partial(self._answered, link, answer, other, list(question))
            answer.awaited[other] = RelayedOffer(items, answered)
        for other, relayed in list(answer.awaited.items()):
            self._sender.relay(other, relayed)

    def remove_link(self, link: LinkId) -> None:
        """Note that a link has closed."""
        self._loss_times.append(self._env.now())
        self._abandon(link)

    def _abandon(self, link: LinkId) -> None:
        """Stop working on the answer to a link's offer."""
        if (answer := self._answers.pop(link, None)) is None:
            return
        if answer.timer is not None:
            answer.timer.cancel()
        for other, relayed in answer.awaited.items():
            self._sender.cancel(other, relayed)

    def _sort(self, link: LinkId, offer: wire.BackfillOffer) -> tuple[int, Questions]:
        """Return the events that this broker wants in any case, and those that depend on other links."""
        wanted = 0
        questions: Questions = {}
        is_unstable = self._is_unstable()
        for index, version in enumerate(offer.events):
            if self._seen.has(*version):
                continue
            keys = filters_of(offer, index)
            if is_unstable or self._must_fetch(keys):
                wanted |= 1 << index
                continue
            for key in keys:
                self._forget_request(link, key)
                for hop in self._routing.table.hops_of(key):
                    if type(hop) is LinkId and hop != link:
                        questions.setdefault(hop, {}).setdefault(index, []).append(key)
        return wanted, questions

    def _is_unstable(self) -> bool:
        losses = self._loss_times
        return len(losses) == UNSTABLE_LOSSES and self._env.now() - losses[0] < UNSTABLE_PERIOD

    def _must_fetch(self, keys: Collection[FilterHash]) -> bool:
        """Return whether a client here subscribes to one of an event's filters, or the table cannot tell who does."""
        if not keys or WILDCARD.hash in keys or self._routing.reconfiguring:
            return True
        return any(self._routing.table.is_local(key) for key in keys)

    def _forget_request(self, link: LinkId, key: FilterHash) -> None:
        requested_since = self._routing.links[link].requested_since
        if key in requested_since:
            requested_since[key] = self._env.now()

    def _answered(self, link: LinkId, answer: _Answer, other: LinkId, indexes: list[int], wanted: int) -> None:
        if self._answers.get(link) is not answer:
            return
        for position, index in enumerate(indexes):
            answer.wanted |= (wanted >> position & 1) << index
        del answer.awaited[other]
        if not answer.awaited:
            self._abandon(link)
            self._channels.send([link], wire.EventRequest(answer.wanted))

    def _time_out(self, answer: _Answer) -> None:
        for other, relayed in list(answer.awaited.items()):
            self._sender.cancel(other, relayed)
            relayed.answered(ALL_WANTED)
