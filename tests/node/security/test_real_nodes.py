"""Forgery, replay and the disk bound on real node processes. Controls without a key show that the attacks work."""

import subprocess

import pytest

from tests.node.security.real_attacks import run_trial
from tests.node.support.host.field_hosts import as_root
from tests.support.real_time import MAX_LATENCY, report_stall, safety

pytestmark = [as_root, pytest.mark.expensive, pytest.mark.real_time, pytest.mark.needs("ip", "unshare")]


def trial(attack, *, keyed):
    """Return the measurements of one attack."""
    if subprocess.run(["unshare", "--net", "true"], check=False, capture_output=True).returncode:
        pytest.skip("network namespaces are not available")
    result = run_trial(attack, keyed)
    print(result)
    # After a stall of about 0.5 s, a node's neighbors rightly give up their links to it.
    if result["harness_delay"] > MAX_LATENCY / 4 or result["timer_delay"] > MAX_LATENCY:
        report_stall()
    return result


def assert_unharmed(result):
    assert result["delivered"] == result["published"] >= 10
    assert not result["links_lost"]


def assert_all_dropped(result, reason):
    dropped = result["dropped"].get(reason, 0)
    assert result["injected"] > 0
    with safety():
        assert dropped > 0
    assert dropped >= result["injected"]  # a stalled node may stop before it has read the last ones


def test_forgery_is_rejected():
    result = trial("forgery", keyed=True)
    assert_all_dropped(result, "forged")
    assert_unharmed(result)
    assert "reset" in trial("forgery", keyed=False)["links_lost"]


def test_replay_is_rejected():
    result = trial("replay", keyed=True)
    assert_all_dropped(result, "stale")
    assert_unharmed(result)


def test_replay_does_not_revive_an_absent_node():
    result = trial("replay_of_absent_node", keyed=True)
    with safety():
        assert not result["false_neighbors"]
    assert_all_dropped(result, "unverified_sender")
    assert trial("replay_of_absent_node", keyed=False)["false_neighbors"]


def test_records_stay_within_the_disk_budget():
    result = trial("record_flood", keyed=False)
    with safety():
        assert result["bytes"] <= 1_000_000
    assert result["events"] >= 10_000


def test_replies_to_unresolved_addresses_do_not_block_the_socket():
    result = trial("unresolved_addresses", keyed=False)
    assert_unharmed(result)
    assert result["injected"] >= 900
