"""The links that carried service, by kind."""

from roamcast.analysis.disruptions import service
from tests.analysis.support.in_memory import values
from tests.analysis.support.memory_tables import frame


def test_service_needs_contact_and_a_tree_link_an_attachment_or_a_broker_without_a_tree():
    contacts = frame("i j up down", (0, 1, 0.0, 10.0), (0, 1, 12.0, 50.0), (1, 2, 0.0, 50.0), (2, 3, 0.0, 45.0))
    tree = frame("link i j up down", ("A", 0, 1, 2.0, 20.0))
    attachments = frame("device broker up down", (3, 2, 5.0, 45.0))
    without_tree = frame("node up down", (1, 30.0, 50.0), (2, 30.0, 50.0))
    assert sorted(service.service_links(contacts, tree, attachments, without_tree, [3])) == [
        ("client", 3, 2, 5, 45, True, None, None),
        ("link", 0, 1, 2, 10, True, "A", None),
        ("link", 0, 1, 12, 20, False, "A", None),
        ("partition", 0, 1, 30, 50, True, None, None),
        ("partition", 1, 2, 30, 50, True, None, None),
    ]


def test_unknown_contacts_last_while_both_hosts_run():
    uptime = frame("node up down", (0, 5.0, 40.0), (1, 0.0, 20.0), (1, 30.0, 50.0))
    assert values(service.assumed_contacts(uptime), "i j up down") == [(0, 1, 5, 20), (0, 1, 30, 40)]
