"""What this extension adds to a broker."""

from collections.abc import Iterator

from roamcast.extensions.papers.exchange.coordinator import Exchange, add_exchange
from roamcast.extensions.papers.exchange.drain_links import LinkDrain, drains_links
from roamcast.extensions.papers.exchange.make_before_break import MakeBeforeBreak
from roamcast.extensions.papers.exchange.reroot import Reroot
from roamcast.extensions.papers.exchange.spare_search import SpareSearch
from roamcast.extensions.papers.optimize import context_of
from roamcast.extensions.papers.optimize.optimizer import OPTIMIZERS
from roamcast.extensions.papers.optimize.radio_costs import RadioCosts
from roamcast.extensions.papers.stabilizing.assumptions import AssumptionCheck
from roamcast.node.core.base.component import Component
from roamcast.node.core.broker import BaseBroker
from roamcast.node.tree.tree import Maodv


def create(broker: BaseBroker) -> Iterator[Component]:
    """Yield the components that the broker's settings turn on."""
    features = broker.core.features
    if "renewals" in features:
        yield AssumptionCheck(broker.endpoint, broker.tree, broker.settings_check)
    if "exchanges" in features:
        yield from _exchanging(broker, broker.config.order)
    elif drains_links(broker.config):  # the exchanges of a planned stop keep FIFO order by default
        yield from _exchanging(broker, "fifo" if broker.config.order == "none" else broker.config.order)


def _exchanging(broker: BaseBroker, order: str) -> Iterator[Component]:
    """Let the broker take part in planned exchanges, and yield the components that ask for them."""
    config = broker.config
    tree = broker.tree
    assert isinstance(tree, Maodv), "required by config.toml"
    reroot = Reroot(tree)
    yield reroot
    exchange = add_exchange(broker.core, reroot, order)
    if config.optimize != "none":
        costs = RadioCosts(broker.endpoint, broker.neighbors, broker.qualities)
        yield OPTIMIZERS[config.optimize](context_of(broker.core, exchange, costs))
    if drains_links(config) or config.make_before_break == "on" or "exchanges" in tree.repair.uses:
        yield from _replacing_parents(broker, tree, exchange)


def _replacing_parents(broker: BaseBroker, tree: Maodv, exchange: Exchange) -> Iterator[Component]:
    endpoint = broker.endpoint
    search = SpareSearch(endpoint, broker.neighbors, broker.source_router, tree, broker.qualities, exchange)
    tree.switch_parent = search.switch_parent
    yield search
    if drains_links(broker.config):
        yield LinkDrain(endpoint, broker.links, broker.relay, tree, search, exchange)
    if broker.config.make_before_break == "on":
        yield MakeBeforeBreak(endpoint, broker.source_router, tree, broker.qualities, search)
