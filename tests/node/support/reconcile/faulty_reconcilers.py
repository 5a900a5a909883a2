"""Reconciliation protocols with one faulty operation each, by name in MUTANTS. The oracles must detect them."""

from roamcast.node import wire
from roamcast.node.core.routing.overrides import ALL_FILTERS, AllFilters
from roamcast.node.reconcile.informed import Informed
from roamcast.node.reconcile.notified import Notified
from roamcast.node.reconcile.path import ReconfigurationPath
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.reconcile.timed import Timed

MUTANTS = {}


def on_routing(protocol, method):
    """Register a mutant in which the decorated `instead(routing, original, ...)` replaces a routing method."""

    def decorate(instead):
        def test(ctx):
            original = getattr(ctx.routing, method)
            setattr(ctx.routing, method, lambda *args, **kwargs: instead(ctx.routing, original, *args, **kwargs))
            return protocol(ctx)

        MUTANTS[instead.__name__] = test
        return instead

    return decorate


def mutant(protocol):
    """Register a mutant in which the decorated `change(reconciler, routing)` modifies the protocol."""

    def decorate(change):
        def test(ctx):
            one = protocol(ctx)
            change(one, ctx.routing)
            return one

        MUTANTS[change.__name__] = test
        return change

    return decorate


def keys(routing):
    return [key for key, _ in routing.table]


@on_routing(Strawman, "remove_link")
def StrawmanThatForgetsLostLinks(routing, remove_link, link):
    remove_link(link, keep=True)


@on_routing(Timed, "withdraw_deferred")
def TimedThatPurgesALiveLink(routing, withdraw_deferred, lost):
    """Follows figure 7 literally: the timer processes <n, p> although n has returned and subscribed again."""
    deferred = routing.deferred_filters(lost)
    withdraw_deferred(lost)
    for link in routing.links:
        if link[:2] == lost[:2]:
            routing.remove_entries(link, [one.hash for one in deferred])
    routing.flush()


@on_routing(Timed, "withdraw_deferred")
def TimedThatLosesItsTimers(routing, withdraw_deferred, lost):
    pass


@on_routing(Timed, "add_link")
def TimedThatTellsANewLinkNothing(routing, add_link, link):
    add_link(link, keys(routing))


@mutant(Notified)
def NotifiedThatTakesFlushForUnsubscription(notified, routing):
    """FLUSH withdraws the sender's filters."""

    def received(link, message, received=notified.link_handlers[wire.Flush]):
        received(link, message)
        routing.remove_entries(link, list(routing.table.filters_of(link)))
        routing.flush()

    notified.link_handlers[wire.Flush] = received


@on_routing(Informed, "release")
def InformedThatSkipsTheTaggedSubscriptions(routing, release, link, still=None):
    if still is None:
        routing.overrides.release(link)
    else:
        release(link, still)


@mutant(Informed)
def InformedThatWaitsForActivateForEver(informed, routing):
    def wait(link, *args, wait=informed.new_end.wait):
        wait(link, *args)
        informed.new_end.stop_timer(link)

    informed.new_end.wait = wait


@mutant(Informed)
def InformedThatOpensTheLinkAtActivate(informed, routing):
    """Follows figure 9 literally: the neighbor is added on ACTIVATE, and its earlier subscriptions are lost."""
    add_link = routing.add_link
    activate = informed.new_end.activate

    def late(link, *args):
        if informed.new_end.is_waiting(link):
            add_link(link, ALL_FILTERS)
        activate(link, *args)

    routing.add_link = lambda link, held=(): isinstance(held, AllFilters) or add_link(link, held)
    informed.new_end.activate = late


@on_routing(ReconfigurationPath, "assume_subscribed")
def PathThatLosesTheIgnoreTable(routing, assume_subscribed, link, filters, reconfiguration_id):
    assume_subscribed(link, filters, reconfiguration_id)
    routing.overrides.assumed.pop(link, None)


for name, method in {
    "PathThatAssumesNothing": "assume_subscribed",
    "PathWhoseReceiverWasNotAssumed": "assume_announced",
    "PathThatNeverCorrects": "prune",
    "PathThatIgnoresRecAck": "confirm_assumed",
}.items():

    def nothing(routing, original, *args):
        pass

    nothing.__name__ = name
    on_routing(ReconfigurationPath, method)(nothing)


@mutant(ReconfigurationPath)
def PathThatStopsBeforeStepEight(path, routing):
    def received(link, message, received=path.link_handlers[wire.Flush], release=routing.release):
        routing.release = lambda link: None
        received(link, message)
        routing.release = release

    path.link_handlers[wire.Flush] = received


@mutant(ReconfigurationPath)
def PathThatDropsUnexpectedRec(path, routing):
    """Drops a REC whose reservation no longer exists."""

    def received(link, message, received=path.link_handlers[wire.Rec]):
        if path.reservation.state is not None:
            received(link, message)

    path.link_handlers[wire.Rec] = received


@mutant(ReconfigurationPath)
def PathThatLeavesItsNewLinkWaiting(path, routing):
    """No timer ends the wait after a reservation."""
    left = set()

    def activate(link, only, cause, activate=path.new_end.activate):
        if cause != "timeout" or link not in left:
            activate(link, only, cause)

    path.new_end.restart_timer = left.add
    path.new_end.activate = activate
