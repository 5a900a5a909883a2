"""The airtime of summaries. At 100 kbit/s, a listed event takes 0.32 ms, and a sixth of a second is saved."""

from roamcast.node.strategies.mesh.mpl.summaries import Allowance
from tests.node.support.recovery.budget_nodes import BudgetNode, saturate


def test_lists_fill_the_share_of_speculation_and_a_long_excess_is_forgotten():
    node = BudgetNode(base_rate=1e5)
    allowance = Allowance(node, node.budget)
    allowance.count(520)
    assert allowance.has_room()
    allowance.count(1)
    assert not allowance.has_room()
    for _ in range(10):
        allowance.count(1000)  # only the first counts, and takes 12 * 0.32 s to pay off
    for wait, has_room in [(3.8, False), (0.1, True)]:
        node.run(wait)
        assert allowance.has_room() == has_room


def test_the_allowance_shrinks_on_a_loaded_channel():
    node = BudgetNode(base_rate=1e5)
    allowance = Allowance(node, node.budget)
    node.run(1)
    saturate(node.budget.load)
    allowance.count(10)
    assert not allowance.has_room()
