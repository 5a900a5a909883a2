"""Forgery, replay and the disk bound on real node processes. Controls without a key show that the attacks work."""

import subprocess

import pytest

from tests.conftest import BUSY
from tests.node.security.real_attacks import run_trial
from tests.node.support.field_hosts import as_root

pytestmark = [as_root, pytest.mark.extended, pytest.mark.real_time, pytest.mark.needs("ip", "unshare")]


def check(attack, keyed, condition):
    """Assert the condition on a trial. A failure is retried once if the harness or a node stalled."""
    if subprocess.run(["unshare", "--net", "true"], check=False, capture_output=True).returncode:
        pytest.skip("network namespaces are not available")
    result = run_trial(attack, keyed)
    # After a stall of about 0.5 s, a node's neighbors rightly give up their links to it.
    if not condition(result) and (result["harness_delay"] > BUSY / 4 or result["timer_delay"] > BUSY):
        result = run_trial(attack, keyed)
    assert condition(result), str(result)


def unharmed(result):
    return result["delivered"] == result["published"] >= 10 and not result["links_lost"]


def all_dropped(result, reason):
    return result["dropped"].get(reason, 0) >= result["injected"] > 0


def test_forgery_is_rejected():
    check("forgery", True, lambda result: unharmed(result) and all_dropped(result, "forged"))
    check("forgery", False, lambda result: "reset" in result["links_lost"])


def test_replay_is_rejected():
    check("replay", True, lambda result: unharmed(result) and all_dropped(result, "stale"))


def test_replay_does_not_revive_an_absent_node():
    check(
        "replay_of_absent_node",
        True,
        lambda result: not result["false_neighbors"] and all_dropped(result, "unverified_sender"),
    )
    check("replay_of_absent_node", False, lambda result: result["false_neighbors"])


def test_records_stay_within_the_disk_budget():
    check("record_flood", False, lambda result: result["events"] >= 10_000 and result["bytes"] <= 1_000_000)


def test_replies_to_unresolved_addresses_do_not_block_the_socket():
    check("unresolved_addresses", False, lambda result: unharmed(result) and result["injected"] >= 900)
