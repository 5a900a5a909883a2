"""Decides which hosts should have received each publication. A host that got nothing leaves no trace, so the
receptions alone never tell."""

from collections import defaultdict

from roamcast.experiments.imported.traffic import CLIENT, Membership, Reception, Subscription, Traffic
from roamcast.topologies.scenario.schema.imported import Imported

_HINT = "give a table as `subscriptions=`, or the hosts that wanted everything, or all, as `subscribers=`"


def assign(traffic: Traffic, imported: Imported) -> None:
    """Give each publication its `receivers`, unless it has a destination or the subscriptions decide."""
    if imported.subscriptions or imported.subscribers:
        return
    _assign_members(traffic)
    is_addressed = [publication.receivers is not None for publication in traffic.publications]
    if not any(is_addressed):
        _assign_actual(traffic)
    elif unaddressed := is_addressed.count(False):
        traffic.keep(is_addressed)
        traffic.warn(f"{unaddressed:,} publications are left out, because nothing says who wanted them", _HINT)


def drop_unwanted(traffic: Traffic, checks_subscriptions: bool) -> None:
    """Remove the receptions at relays and bystanders. With `checks_subscriptions`, unsubscribed ones stay as faults."""
    subscriptions: defaultdict[str, list[Subscription]] = defaultdict(list)
    for subscription in traffic.subscriptions:
        subscriptions[subscription.host].append(subscription)
    has_clients = any(subscription.client != CLIENT for subscription in traffic.subscriptions)

    def is_wanted(reception: Reception) -> bool:
        publication = traffic.publications[reception.publication]
        if publication.receivers is not None:
            return reception.host in publication.receivers
        return checks_subscriptions or any(
            row.start <= reception.time <= row.end and row.filter.matches(publication.attributes)
            for row in subscriptions[reception.host]
        )

    wanted = []
    for reception in filter(is_wanted, traffic.receptions):
        is_subscribed = traffic.publications[reception.publication].receivers is None
        is_named = reception.client == CLIENT or (has_clients and is_subscribed)
        wanted.append(reception if is_named else reception._replace(client=CLIENT))
    if dropped := len(traffic.receptions) - len(wanted):
        traffic.notes.append(f"{dropped:,} receptions are left out, because the message was not for that host")
    traffic.receptions = wanted


def _assign_members(traffic: Traffic) -> None:
    """A multicast is for the hosts that were in its group when it was sent."""
    members: defaultdict[object, list[Membership]] = defaultdict(list)
    for membership in traffic.memberships:
        members[membership.group].append(membership)
    for index, publication in enumerate(traffic.publications):
        if periods := members.get(publication.attributes.get("destination")):
            hosts = {period.host for period in periods if period.start <= publication.time <= period.end}
            traffic.publications[index] = publication._replace(receivers=tuple(sorted(hosts - {publication.host})))


def _assign_actual(traffic: Traffic) -> None:
    """Without any subscriber, each reception is a pair, which has a latency but counts in no ratio."""
    actual: defaultdict[int, set[str]] = defaultdict(set)
    for reception in traffic.receptions:
        actual[reception.publication].add(reception.host)
    for index, publication in enumerate(traffic.publications):
        traffic.publications[index] = publication._replace(receivers=tuple(sorted(actual[index])))
    traffic.unmeasured.add("subscribers")
    traffic.warn("nothing says who wanted the messages, so there are latencies, but no delivery ratio", _HINT)
