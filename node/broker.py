"""The core of a node: every input comes in here, and here the parts are connected.

cugola-murphy-picco-mobile-environment, section 6: a core mediates among exchangeable parts that
do not see each other. What parts may call of each other, and the rule, is in `seams`. Inputs:
`datagram_received`, the client operations, `start`, `stop`, `flush_records`, `inject`; they are
handled one at a time, so nothing called back from here may come in again.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import asdict
from functools import partial
from typing import cast

from roamcast.node import exchange, optimize, overlay, reconcile, recovery, wire
from roamcast.node.auth.keys import Keyring
from roamcast.node.auth.signatures import Signatures
from roamcast.node.auth.signing import SigningKeys
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.environment import Environment
from roamcast.node.exchange import make_before_break
from roamcast.node.exchange.coordinator import Exchange
from roamcast.node.exchange.interceptor import Interceptor
from roamcast.node.faults import Injection, Injector
from roamcast.node.filters import Filter
from roamcast.node.interfaces import Digest, HopHandlers, SessionRouter, TreeStatus
from roamcast.node.link.channels import ChannelManager
from roamcast.node.link.endpoint import Decode, Endpoint
from roamcast.node.link.neighbors import Neighbors
from roamcast.node.link.quality import QualityEstimator
from roamcast.node.link.relay import Relay
from roamcast.node.link.source_route import SourceRouter
from roamcast.node.local_clients import Deliver, LocalClients
from roamcast.node.optimize import Optimizer
from roamcast.node.optimize.radio_costs import RadioCosts
from roamcast.node.optimize.tap import Tap
from roamcast.node.overlay import Tree
from roamcast.node.reconcile import Reconciler, Routing
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.recovery import Recovery
from roamcast.node.roaming.sessions import Sessions
from roamcast.node.routing.advertisements import AdvertisedForwarding
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.routing.strategy import Context, Strategy
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.schema.config import enabled_features
from roamcast.node.schema.config import keys as config_keys
from roamcast.node.settings_check import SettingsCheck
from roamcast.node.types import Epoch, EventId, LinkId, NodeId, Peer, Route
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.wire.events import AnyEvent, id_of, untagged

# By the names that a configuration has for them (schema/config.toml).
TREES: dict[str, Callable[[overlay.Context], Tree]] = implementations("tree")
STRATEGIES: dict[str, Callable[[Context], Strategy]] = implementations("strategy")
RECONCILERS: dict[str, Callable[[reconcile.Context[Routing]], Reconciler]] = implementations("reconcile")
RECOVERIES: dict[str, Callable[[recovery.Context], Recovery]] = implementations("recovery")  # besides "none"
OPTIMIZERS: dict[str, Callable[[optimize.Context], Optimizer]] = implementations("optimize")  # besides "none"


class Broker:
    """One life of one node. What is public here are its inputs, its parts, and the notices of the parts."""

    channels: type[ChannelManager] = ChannelManager  # a world may watch what is sent

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode = wire.decode,
        keys: Keyring | None = None,
        signing: SigningKeys | None = None,
        work_budget: int | None = None,
    ) -> None:
        """With `config.signatures`, only a simulation may leave out `signing`.

        `work_budget` is the number of steps per input (util/workqueue.py); None means unlimited.
        """
        for wrong in config.mismatches():
            raise ValueError("{}: found {}; {}".format(*wrong))
        self.config = config
        self.env = env
        self._renews = "renewals" in config_keys()["strategy"].choices[config.strategy].supplies
        self._longest_path = config.diameter if self._renews else 0  # hops; 0: not watched
        self.endpoint = Endpoint(node, epoch, config, env, decode, keys, self.is_established)
        self.endpoint.work.budget = work_budget
        self.local = self.endpoint.local
        self.neighbors = Neighbors(self.endpoint, self, self._is_attached)
        self.signatures = Signatures(self.endpoint, signing) if config.signatures else None
        self.relay = Relay(self.endpoint, self.neighbors)
        self.source_router = SourceRouter(self.endpoint, self.relay, self)
        self.links = self.channels(self.endpoint, self.neighbors, self)
        self.tree: Tree = TREES[config.tree](
            overlay.Context(self.endpoint, self.neighbors, self.relay, self.links, self)
        )
        self.relay.start({**self.tree.relay_handlers, **self.source_router.relay_handlers}, self._misplaced)
        table, seen = SubscriptionTable(), SeenEvents(env.now, config.signatures, self.endpoint.limiter)
        self.recovery: Recovery | None = None
        if config.recovery != "none":
            self.recovery = RECOVERIES[config.recovery](
                recovery.Context(
                    self.endpoint, self.links, self.source_router, table, seen, self, lambda: self.routing.links
                )
            )
        advertised = config.advertisements == "on"
        strategy = (
            AdvertisedForwarding if advertised and config.strategy == "subscription" else STRATEGIES[config.strategy]
        )
        interceptor = Interceptor(self.links) if "exchanges" in enabled_features(asdict(config)) else None
        ctx = Context(self.endpoint, interceptor or self.links, self.tree, self, table, seen, self.recovery)
        # Exchanges, reconfiguration paths and the bounds of self-stabilization need subscriptions to leave at once.
        may_wait = config.strategy == "subscription" and config.reconcile != "path" and interceptor is None
        self.routing = strategy(
            ctx._replace(neighbors=self.neighbors, has_room=self.links.accepts_control, announcements_may_wait=may_wait)
        )
        self.exchange = None if interceptor is None else self._exchange(interceptor)
        self.reconciler = self._reconciler()
        self.qualities = QualityEstimator(self.endpoint, self.neighbors, self.links)
        self.optimizer = self._optimizer()
        router: SessionRouter = self.routing if self.optimizer is None else Tap(self.routing, self.optimizer)
        self.clients = LocalClients(self.endpoint, router, self.routing if advertised else None, self.signatures)
        self.sessions = Sessions(self.endpoint, self.neighbors, self.links, router, self.tree, self.signatures)
        self._agreement = SettingsCheck(self.endpoint, self.links)
        self.fading = self._fading()
        self._injector: Injector | None = None
        self._hop = {
            **self.neighbors.hop_handlers,
            **self.links.hop_handlers,
            **self.relay.hop_handlers,
            **self.tree.hop_handlers,
            **self._checked(self.routing.hop_handlers),
            **self.sessions.hop_handlers,
            **(self.fading.hop_handlers if self.fading is not None else {}),
        }
        if config.signatures and config.retransmission:
            del self._hop[wire.Once]  # no channel would expose a true event that a forger brings first
        self._link = {
            **self.routing.link_handlers,
            **self.tree.link_handlers,
            **self.reconciler.link_handlers,
            **self.sessions.link_handlers,
            **self._agreement.link_handlers,
            **self._agreement.watching(self.routing.link_handlers),
        }
        if self.recovery is not None:
            self._link |= self.recovery.link_handlers
        if self.optimizer is not None:
            self._link |= self.optimizer.link_handlers

    def _is_attached(self, device: Peer) -> bool:
        return self.sessions.is_attached(device)

    def _checked(self, handlers: HopHandlers) -> HopHandlers:
        """The same handlers behind the check of signatures. `link_message` and `routed_message` have their own."""
        if (signatures := self.signatures) is None:
            return handlers

        def checked(handler: Callable[[Peer, wire.Message], object], sender: Peer, message: wire.Message) -> None:
            if signatures.verify(message, sender.node):
                handler(sender, message)

        return {kind: partial(checked, handler) for kind, handler in handlers.items()}

    def _exchange(self, interceptor: Interceptor) -> Exchange:
        """config.toml lets a choice exchange links only with a tree and a strategy that can."""
        tree, routing = cast(overlay.ExchangeableTree, self.tree), cast(exchange.Routing, self.routing)
        return Exchange(
            exchange.Context(self.endpoint, self.links, interceptor, tree, routing, self.routing.table, self)
        )

    def _optimizer(self) -> Optimizer | None:
        if self.exchange is None or self.config.optimize == "none":
            return None
        costs, routing = RadioCosts(self.endpoint, self.neighbors, self.qualities), self.routing
        ctx = optimize.Context(self.endpoint, self.links, routing.links, self.exchange, costs, routing.table)
        return OPTIMIZERS[self.config.optimize](ctx)

    def _fading(self) -> make_before_break.MakeBeforeBreak | None:
        if self.exchange is None or self.config.make_before_break == "off":
            return None
        tree = cast(make_before_break.Tree, self.tree)
        return make_before_break.MakeBeforeBreak(
            self.endpoint, self.neighbors, self.source_router, tree, self.qualities, self.exchange
        )

    def _reconciler(self) -> Reconciler:
        """Only a strategy with tables, such as subscription forwarding, tells its neighbors what there is to
        reconcile."""
        common = self.endpoint, self.links, self.source_router
        if "tables" in config_keys()["strategy"].choices[self.config.strategy].supplies:
            routing = cast(Routing, self.routing)  # config.toml says so of ours; trial.py looks at those from outside
            return RECONCILERS[self.config.reconcile](reconcile.Context(*common, routing, self.routing.table))
        return Strawman(reconcile.Context(*common, self.routing, self.routing.table))

    # ---- inputs ---------------------------------------------------------------------------
    def start(self) -> None:
        """Begin this life: beacons, the tree. A broker starts once; a new life is a new broker."""
        self.endpoint.start()
        self.routing.start()
        self.neighbors.start()
        self.tree.start()
        self.endpoint.traffic.start()
        if self.recovery is not None:
            self.recovery.start()
        if self.optimizer is not None:
            self.optimizer.start()
        if self.fading is not None:
            self.fading.start()
        if self._renews:
            PeriodicTimer(self.env, self.config.refresh, self._refresh).set(self.env.random.random())

    def _refresh(self) -> None:
        self.clients.advertising.refresh()
        self.routing.refresh(self.clients.subscriptions() + self.sessions.subscriptions())

    def stop(self) -> None:
        """End this life in order: tree neighbors are told, so that they repair at once. The world then runs no
        timer of this node any more."""
        if not self.endpoint.running:
            return
        for link in list(self.routing.links):
            self.endpoint.unicast(link.other_end(self.local.node), wire.Reset(link.link_token))
        self.sessions.stop()
        self.neighbors.stop()
        self.endpoint.stop()

    def flush_records(self) -> None:
        """The world ends here, in the midst of this life: record what was counted since the last record."""
        self.endpoint.flush_records()

    def inject(self, order: Injection) -> None:
        """Corrupt the routing state for an experiment, and record the table from now on."""
        if self._injector is None:
            self._injector = Injector(self.endpoint, self.routing, self.sessions, self.clients.advertising)
        self._injector.inject(order)

    def rekey(self, keys: Keyring) -> None:
        """Change the group keys; see `Endpoint.rekey`."""
        self.endpoint.rekey(keys)

    def change_signing(self, signing: SigningKeys) -> None:
        """Change the signing key and the roster. ValueError for a life without signatures."""
        if self.signatures is None:
            raise ValueError("this node started without signatures; start it again to turn them on")
        self.signatures.set_keys(signing)

    def datagram_received(self, datagram: bytes, signal: int | None = None, source: bytes = b"") -> bool:
        """What the radio heard, with its signal (dBm) if the radio reports that, and where it came from (see
        `Environment.source`). Returns whether it was accepted; if
        not, it is counted and changes nothing else."""
        opened = self.endpoint.received(datagram, source, self.neighbors.heard)
        if opened is None:
            return False
        sender, _, messages = opened
        if signal is not None:
            self.qualities.heard(sender.node, signal)
        for message in messages:
            handler = self._hop.get(type(message))
            if handler is None:
                self.endpoint.dropped("misplaced")  # a known message, but not of hop scope or of another tree
                self._misplaced(sender, message)
            else:
                handler(sender, message)
        return True

    def _misplaced(self, sender: Peer, message: wire.Message) -> None:
        if sender.node in self.neighbors.two_way:
            self._agreement.misplaced(sender.node, message)

    def is_established(self, node: NodeId) -> bool:
        """Whether it is a two-way neighbor or an attached device. Asking changes nothing."""
        session = self.sessions.by_device.get(node)
        return node in self.neighbors.two_way or session is not None and session.link is not None

    def linked(self) -> list[NodeId]:
        """The far ends of the tree links, from the oldest link on. Asking changes nothing."""
        return [link.other_end(self.local.node) for link in self.routing.links]

    def attach(self, client: str, deliver: Deliver, recovered: Deliver | None = None) -> None:
        """Bring a local client in; see `LocalClients` for these seven and what they raise."""
        self.clients.attach(client, deliver, recovered)

    def detach(self, client: str) -> None:
        self.clients.detach(client)

    def subscribe(self, client: str, wanted: Filter | str) -> Filter:
        return self.clients.subscribe(client, wanted)

    def unsubscribe(self, client: str, wanted: Filter | str) -> None:
        self.clients.unsubscribe(client, wanted)

    def advertise(self, client: str, offered: Filter | str) -> Filter:
        return self.clients.advertise(client, offered)

    def unadvertise(self, client: str, offered: Filter | str) -> bool:
        return self.clients.unadvertise(client, offered)

    def publish(self, client: str, attributes: Mapping[str, object], payload: bytes = b"") -> EventId:
        return self.clients.publish(client, attributes, payload)

    # ---- notices of the neighbors ---------------------------------------------------------------
    def neighbor_up(self, peer: Peer) -> None:
        self.tree.neighbor_up(peer)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.relay.neighbor_down(peer.node)
        self.tree.neighbor_down(peer, reason)

    def suspected(self, peer: Peer, tries: int) -> None:
        self.tree.suspected(peer, tries)

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        self.tree.hello_received(peer, hello)
        self._agreement.hello_received(peer.node, hello)
        if self.config.digest:
            self.routing.digests_received(peer.node, hello.digests)

    def tree_status(self) -> TreeStatus:
        return self.tree.status()

    def digests(self) -> list[Digest]:
        return self.routing.digests() if self.config.digest else []

    # ---- notices of the channels, and of the courier ------------------------------------------------
    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """A message came out of a channel, in order and once."""
        if self.signatures is not None and not self.signatures.verify(message, link.other_end(self.local.node)):
            return
        if self.exchange is not None and self.exchange.received(link, message):
            return
        handler = self._link.get(type(message))
        if handler is None:
            self.endpoint.dropped("misplaced")
            self._agreement.tell(link)
        elif self._injector is not None:
            self._injector.arrived(link, message, handler)
        else:
            handler(link, message)

    def link_failed(self, link: LinkId, reason: str) -> None:
        if reason == "channel":  # first, so that a repair does not turn to the neighbor that does not answer
            self.neighbors.channel_failed(link.other_end(self.local.node))
        if self.exchange is None or not self.exchange.link_failed(link):
            self.tree.link_failed(link, reason)

    def link_unanswered(self, link: LinkId, since: float) -> None:
        self.neighbors.unanswered(link.other_end(self.local.node), since)

    def link_pending(self, link: LinkId) -> bool:
        return self.tree.link_pending(link)

    def link_heard(self, link: LinkId) -> None:
        self.tree.link_heard(link)

    def routed_message(self, route: Route, message: wire.Message) -> None:
        """A message that was relayed along `route` is for this node, its last."""
        if self.signatures is not None and not self.signatures.verify(message, route[-2]):
            return
        handler = self.reconciler.routed_handlers.get(type(message))
        if handler is None and self.recovery is not None:
            handler = self.recovery.routed_handlers.get(type(message))
        if handler is None and self.fading is not None:
            handler = self.fading.routed_handlers.get(type(message))
        if handler is None:
            self.endpoint.dropped("misplaced")
        else:
            handler(route, message)

    # ---- notices of the tree --------------------------------------------------------------------------
    def gained(self, link: LinkId) -> None:
        self.env.record("link_gained", link=str(link), neighbor=link.other_end(self.local.node))
        self.links.open(link)
        self.reconciler.gained(link)
        self._agreement.gained(link)
        if self._injector is not None:
            self._injector.gained(link)

    def lost(self, link: LinkId, reason: str) -> None:
        self.env.record("link_lost", link=str(link), neighbor=link.other_end(self.local.node), reason=reason)
        self.links.close(link)
        self.reconciler.lost(link)
        if self.exchange is not None:
            self.exchange.lost(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Route | None, role: str) -> None:
        self.env.record(
            "link_replaced",
            rid=str(reconfiguration_id),
            lost=str(lost),
            new=str(new),
            path=None if path is None else list(path),
            role=role,
        )
        if role in reconcile.NEW_ENDS:
            self.routing.note_repair(new)
        self.reconciler.replaced(reconfiguration_id, lost, new, path, role)

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.env.record("link_abandoned", rid=str(reconfiguration_id))
        self.reconciler.abandoned(reconfiguration_id)

    def tree_changed(self) -> None:
        """The node stands elsewhere in its tree."""
        self._path_seen(self.tree.status().depth)
        self.routing.tree_changed()

    def _path_seen(self, hops: int) -> None:
        """The bounds of self-stabilization rest on a diameter that the tree does not enforce."""
        if 0 < self._longest_path < hops:
            self._longest_path = hops
            self.env.record("diameter_exceeded", hops=hops)

    # ---- notices of the exchange ----------------------------------------------------------------------
    def retired(self, link: LinkId) -> None:
        self.env.record("link_lost", link=str(link), neighbor=link.other_end(self.local.node), reason="exchanged")

    def adopted(self, link: LinkId) -> None:
        self.env.record("link_gained", link=str(link), neighbor=link.other_end(self.local.node))
        self._agreement.gained(link)
        if self._injector is not None:
            self._injector.gained(link)

    # ---- what the routing and a recovery deliver ---------------------------------------------------------
    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        if published_at is None:  # a late event may have crossed several trees
            self._path_seen(event.hop_count)
        elif self.signatures is not None:
            published_at = self.signatures.clamp_publication_time(published_at)
        if self.optimizer is not None:
            self.optimizer.consumed(id_of(event))
        session = self.sessions.hops.get(client)
        if session is not None:
            return session.deliver(untagged(event), published_at)
        if client not in self.clients:  # a corrupt entry can outlive its client
            return False
        if published_at is not None and not self.clients.wanted_at(client, event.attributes, published_at):
            return False
        self.clients.deliver(client, untagged(event), recovered=published_at is not None)
        return True

    def deliver_recovered(self, event: AnyEvent, published_at: float) -> int:
        return sum(
            self.deliver(client, event, published_at) for client in self.routing.table.match(event.attributes)[1]
        )
