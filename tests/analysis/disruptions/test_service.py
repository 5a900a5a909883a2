"""The times in which links carried service, where the same two hosts meet several times."""

from roamcast.analysis.disruptions import service
from tests.analysis.support.memory_tables import frame

CONTACTS = frame("i j up down", (0, 1, 0.0, 10.0), (0, 1, 12.0, 50.0), (1, 2, 0.0, 50.0))


def test_a_link_serves_once_in_each_contact_and_says_what_ended_that():
    tree_links = frame("link i j up down", ("a", 0, 1, 2.0, 20.0), ("b", 0, 1, 30.0, 50.0))
    attachments = frame("device broker up down", (2, 1, 5.0, 8.0))
    without_tree = frame("node up down", (1, 45.0, 99.0))
    assert sorted(service.service_links(CONTACTS, tree_links, attachments, without_tree, clients=[2])) == [
        ("client", 2, 1, 5, 8, False, None, None),
        ("link", 0, 1, 2, 10, True, "a", None),
        ("link", 0, 1, 12, 20, False, "a", None),
        ("link", 0, 1, 30, 50, True, "b", None),
        ("partition", 0, 1, 45, 50, True, None, None),
    ]


def test_a_station_has_no_contact_between_its_associations():
    changes = [(1.0, "ap1"), (20.0, None), (22.0, "ap2"), (30.0, None), (31.0, "ap1")]
    associations = frame("t access_point", *changes).assign(host=2, line=0)
    contacts = service.while_associated(CONTACTS, associations)
    assert contacts.query("j == 2")[["up", "down"]].to_numpy().tolist() == [[1, 20], [22, 30], [31, 50]]
    assert len(contacts.query("j == 1")) == 2
