"""A subscriber continues from the checkpoint of each format, and refuses that of a later one."""

import pytest

from roamcast import Client
from roamcast.migrations.checkpoint import FORMAT, _filter_and_area
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.client.errors import CheckpointError
from tests.migrations.databases import query
from tests.migrations.writers.checkpoint import SUBSCRIPTIONS
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import node, nodes
from tests.support.stored import archives, name_of, unpack

__all__ = ["node", "nodes"]  # fixtures


@pytest.mark.extended
@pytest.mark.parametrize("archive", archives("checkpoint"), ids=name_of)
def test_the_subscriptions_continue_and_bring_what_was_published_meanwhile(archive, node, tmp_path):
    path = unpack(archive, tmp_path) / "checkpoint"
    [(name,)] = query(path, "UPDATE client SET boot = 'earlier' RETURNING name")
    node.start()
    node.ready()
    with Client(node.socket) as client:
        client.set_position(10, 10)
        filters = {client.subscribe(text, area=area) for text, area in SUBSCRIPTIONS.items()}
        missed = [client.publish(attributes) for attributes in ({"n": 2}, {"kind": "it's hot"})]
    with Client(node.socket, catch_up=path) as client:
        assert [client.receive(PATIENCE).id for _ in missed] == missed
    for text in ("first", "second"):
        reopened = CheckpointFile(path)
        earlier = reopened.notes.get("own")
        reopened.note("own", text, is_synced=True)
        reopened.close()
    assert earlier == "first"
    assert (reopened.name, set(reopened.subscriptions)) == (name, filters)
    assert query(path, "PRAGMA user_version") == [(FORMAT.version,)]


@pytest.mark.parametrize(
    ("key", "expected"),
    [
        ("'n in [1, 2]' []", ("n in [1, 2]", None)),
        ("'n = 1' [0, 0, 5.5, 5]", ("n = 1", [0, 0, 5.5, 5])),
        ("n in [1, 2]", ("n in [1, 2]", None)),
        ('text = " ["', ('text = " ["', None)),
        ("n = 1", ("n = 1", None)),
    ],
)
def test_the_keys_of_both_kinds_of_client_without_cursors(key, expected):
    assert _filter_and_area(key) == expected


def test_a_later_format_is_refused_and_left_untouched(tmp_path):
    path = unpack(archives("checkpoint")[-1], tmp_path) / "checkpoint"
    query(path, f"PRAGMA user_version = {FORMAT.version + 1}")
    before = path.read_bytes()
    with pytest.raises(CheckpointError, match=f"found version {FORMAT.version + 1} .* version {FORMAT.version};"):
        CheckpointFile(path)
    assert path.read_bytes() == before
