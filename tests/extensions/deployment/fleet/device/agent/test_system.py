"""How the agent gives up root's rights, and writes files."""

from types import SimpleNamespace

import pytest


@pytest.mark.parametrize(("own", "node", "changes"), [(0, 999, True), (0, 0, False), (1000, 999, False)])
def test_root_takes_the_nodes_groups_before_its_user_and_returns_even_after_an_error(card, own, node, changes):
    system = card.agent.system
    steps = []
    setters = {name: lambda value, name=name: steps.append((name, value)) for name in ("groups", "egid", "euid")}
    system.os = SimpleNamespace(geteuid=lambda: own, getegid=lambda: 5, getgroups=lambda: [6])
    vars(system.os).update({f"set{name}": setter for name, setter in setters.items()})
    system.node_user = lambda: (node, 108)
    with pytest.raises(KeyError), card.agent.as_node_user():
        assert steps == [("groups", []), ("egid", 108), ("euid", 999)] * changes
        raise KeyError
    assert steps[3:] == [("euid", 0), ("egid", 5), ("groups", [6])] * changes


def test_a_file_is_not_written_through_a_planted_link(card):
    (card.root / ".file.part").symlink_to(card.agent.NODE_FILE)
    with pytest.raises(OSError, match="symbolic link"):
        card.agent.system.write_file(card.root / "file", b"planted")
    assert card.agent.NODE_FILE.read_text() == "id = 3\n"
