"""The correct tables of a star, whose center is host 0. For a chain, see test_table_audit.py."""

import pytest

from roamcast.analysis.network.routing import Routing, TableHop
from roamcast.node.schema import config


def star_routes(**node):
    """The clients of hosts 1 and 2 want x and y, and that of host 3 advertises x."""
    routing = Routing(
        config.defaults() | {"strategy": "subscription", "advertisements": "off"} | node, {"x": 1, "y": 2}
    )
    routing.links.update([("A", 0, 1), ("B", 0, 2), ("C", 0, 3)])
    routing.subscriptions.update([(TableHop(1, client="app"), "x"), (TableHop(2, client="app"), "y")])
    routing.sources[TableHop(3, None, "app", True), "x"] = 1
    return {hop: routes for hop, routes in routing.expected().items() if hop.link and routes.allowed}


def test_filters_join_at_a_branch_and_never_return_over_their_link():
    routes = {hop[:2]: probes.needed for hop, probes in star_routes().items() if not hop.advertised}
    assert routes == {(0, "A"): 1, (0, "B"): 2, (1, "A"): 2, (2, "B"): 1, (3, "C"): 3}


def test_advertisements_have_tables_of_their_own_and_decide_which_routes_are_needed():
    routes = star_routes(advertisements="on")
    assert {hop[:2] for hop in routes if hop.advertised} == {(0, "C"), (1, "A"), (2, "B")}
    needed = {hop[:2]: probes for hop, probes in routes.items() if probes.needed and not hop.advertised}
    assert needed == {(0, "A"): (1, 1), (3, "C"): (1, 3)}


@pytest.mark.parametrize("node", [{"strategy": "event"}, {"strategy": "leased", "forwarding": "flooding"}])
def test_links_have_no_entries_where_events_are_flooded(node):
    assert star_routes(**node) == {}
