"""The notices that a script gives the nodes of its tree."""

import pytest

from roamcast.extensions.papers.experiments.overlay.scripted_tree import Script, Scripted


def chain(notices, rooted=False):
    script = Script(5, lambda *notice: notices.append(notice), rooted)
    for node in range(4):
        script.join(node, node + 1)
    notices.clear()
    return script


@pytest.mark.parametrize("name_path", [True, False])
def test_each_end_learns_its_role_in_a_replacement_before_the_new_link_appears(name_path):
    notices = []
    script = chain(notices)
    old = script.neighbors[1][2]
    script.cut(old)
    new = script.replace(old, (1, 0), (2, 4), name_path)

    path = (1, 0, 4, 3, 2) if name_path else None
    roles = {1: "old_near", **({2: "old_far"} if name_path else {}), 0: "new_near", 4: "new_far"}
    assert notices == [
        *((node, "lost", (old, "scripted")) for node in (1, 2)),
        *((node, "replaced", (old, old, new, path, role)) for node, role in roles.items()),
        *((node, "gained", (new,)) for node in (0, 4)),
    ]
    assert Scripted(2, script, None).status()[:3] == (0, 3, 3)
    with pytest.raises(ValueError, match="closes a cycle"):
        script.join(1, 2)


def test_only_the_nodes_with_another_parent_hear_that_the_tree_has_changed():
    notices = []
    script = chain(notices, rooted=True)
    old = script.neighbors[1][2]
    script.cut(old)
    assert sorted(script.choices(old, 2)) == [((1, near), (2, far)) for near in (0, 1) for far in (2, 4)]
    script.join(0, 3)
    assert [node for node, notice, _ in notices if notice == "tree_changed"] == [2, 2, 3]
    assert list(script.choices(old, 2)) == []
