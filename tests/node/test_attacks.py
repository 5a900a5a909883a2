"""Every attack of docs/security.md on three real nodes over veth, with the shell's own radio.

The trials run side by side, once, when the first test needs them. Each test also checks that its attack arrived.
"""

from __future__ import annotations

import fcntl
import pickle
import subprocess

import pytest

from roamcast.node.roaming import shares
from roamcast.node.shell.rates import STRANGERS
from roamcast.node.trees.search import OF_SEEKER
from tests.conftest import BUSY
from tests.node.field_hosts import as_root
from tests.node.real_attacks import ATTACKS, Trial, measure

pytestmark = [as_root, pytest.mark.real_time]
KEYS = pytest.mark.parametrize("keyed", [False, True], ids=["no key", "key"])
SECONDS, AWAY = 5.0, 11.0  # a proof ends after 20 beacon intervals of silence; the benchmark waits 700 s
ONLY_KEYED = ("5", "6")  # a key changes nothing for members
COSTLY = ("4", "5", "6")  # they run after the others, because they need a share of the processors
TRIALS = {
    (attack, keyed): Trial(attack, keyed, AWAY if attack == "11" else SECONDS)
    for attack in sorted(ATTACKS, key=lambda attack: attack != "11")
    for keyed in (True, False)
    if keyed or attack not in ONLY_KEYED
}


@pytest.fixture(scope="module")
def results(tmp_path_factory, request):
    """The suite's processes share one run, through a file."""
    if subprocess.run(["unshare", "--net", "true"], check=False, capture_output=True).returncode:
        pytest.skip("this system has no network namespaces to give")
    folder = tmp_path_factory.getbasetemp()
    with (folder.parent if hasattr(request.config, "workerinput") else folder).joinpath("attacks").open("a+b") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        if not file.seek(0, 2):
            light, costly = ([one for one in TRIALS.values() if (one.attack in COSTLY) == x] for x in (False, True))
            pickle.dump(measure(light, len(light)) | measure(costly, len(costly)), file)
        file.seek(0)
        return pickle.load(file)


@pytest.fixture
def judge(results):
    """`judge(attack, keyed, holds)`: a trial that fails after it had to wait for the processor runs again, alone. The
    marker `real_time` then tells whether the machine is too busy."""

    def judged(attack, keyed, holds):
        trial = TRIALS[attack, keyed]
        numbers = results[trial]
        # A sleeper is woken in time even while a busy node gets too small a share to keep up with a flood.
        starved = numbers["late"] > BUSY / 4 or numbers.get("crowded")
        # The harness does not notice a stall of one node either. After about 0.5 s, the node's neighbors rightly give
        # up its links as `unanswered`.
        starved = starved or numbers.get("timer_delay", 0) > BUSY
        if ("failed" in numbers or not holds(numbers)) and starved:
            numbers = measure([trial], 1)[trial]
        assert "failed" not in numbers, numbers["failed"]
        assert holds(numbers), str(numbers)  # as text, or pytest cuts it short

    return judged


def all_arrived(n):
    return n["arrived"] == n["published"] >= 10


def unharmed(n):
    return all_arrived(n) and not n["links_lost"] and not n["misled"]


def turned_away(n, reason):
    return n["dropped"].get(reason, 0) >= 0.9 * n["forged"] > 0


def within_rate(records, rate, seconds):
    most, a_second = rate
    return records <= most + a_second * (seconds + 1)


@pytest.mark.parametrize("attack", ["1", "1 forged", "2", "2 forged", "2 pinned", "3", "8", "8 forged", "10 RREQ"])
def test_rows_1_2_3_8_10_with_a_key_forgeries_change_nothing(judge, attack):
    judge(attack, True, lambda n: unharmed(n) and turned_away(n, "forged") and not n["identity_conflict"])


@pytest.mark.parametrize("attack", ["1", "2", "3", "8"])
def test_rows_1_2_3_8_without_a_key_forgeries_from_another_address_are_only_recorded(judge, attack):
    judge(attack, False, lambda n: unharmed(n) and turned_away(n, "stale") and n["identity_conflict"])


def test_row_1_a_forged_address_costs_at_most_5_s(judge):
    judge("1 forged", False, lambda n: n["gap"] <= 5.0 and not n["vanished"] and n["identity_conflict"])


def test_row_2_a_forged_address_makes_no_event_vanish(judge):
    judge("2 forged", False, lambda n: not n["vanished"] and n["arrived"] >= 0.9 * n["published"] and n["forged"])


def test_row_2_without_a_key_diverted_traffic_ends_the_link_and_its_events_are_recorded(judge):
    judge("2 diverted", False, lambda n: not n["vanished"] and n["recorded"] and n["acknowledgement_forged"])


def test_row_2_with_a_key_a_diverted_link_goes_on_by_broadcast(judge):
    judge("2 diverted", True, lambda n: unharmed(n) and n["unicasts_missing"] and not n["acknowledgement_forged"])


@KEYS
def test_row_4_strangers_provoke_records_at_a_rate(judge, keyed):
    def holds(n):
        arrived = turned_away(n, "forged") if keyed else n["left_out"] > n["forged"] / 2
        samples = 10  # of real neighbors
        rate = within_rate(n["provoked"] - samples, STRANGERS, n["lasted"])
        return arrived and rate and all_arrived(n) and n["kept"] == n["published"]

    judge("4", keyed, holds)


def test_row_5_devices_displace_no_subscription_and_hear_of_the_refusal(judge):
    judge("5", True, lambda n: all_arrived(n) and n["denied"] == 4 * (1024 - shares.OWN) - shares.POOL)


def test_row_6_a_full_table_and_a_large_unsub_block_nobody(judge):
    """Processor time varies too much between machines to hold it to 20 ms here. It was 5 s and more."""
    judge("6", True, lambda n: all_arrived(n) and n["blocked"] < 0.25)


@KEYS
@pytest.mark.parametrize("attack", ["7 lower", "7 same"])
def test_row_7_a_node_whose_state_went_back_returns_within_10_s(judge, attack, keyed):
    judge(attack, keyed, lambda n: n["back"] is not None and n["back"] <= 10.0 and n["arrived"] and not n["vanished"])


def test_row_8_hellos_from_a_forged_address_let_90_percent_arrive(judge):
    judge("8 forged", False, lambda n: n["arrived"] >= 0.9 * n["published"] and n["identity_conflict"])


@KEYS
def test_row_9_a_newcomer_is_in_at_once_among_300_strangers(judge, keyed):
    def holds(n):
        crowded = turned_away(n, "forged") if keyed else n["refused"]
        return crowded and n["wait"] is not None and n["wait"] < 3.0  # three beacons, and one that lists it

    judge("9", keyed, holds)


def test_row_10_route_requests_in_the_name_of_the_root_have_a_rate(judge):
    def holds(n):
        return all_arrived(n) and n["caused"] and within_rate(n["caused"] / 2, OF_SEEKER, n["lasted"])  # two repeat

    judge("10 RREQ", False, holds)


@KEYS
def test_row_10_what_a_stranger_floods_is_neither_delivered_nor_repeated(judge, keyed):
    reason = "forged" if keyed else "not_neighbor"
    judge("10 FLOOD", keyed, lambda n: not n["caused"] and not n["delivered"] and n["dropped"].get(reason))


def test_row_11_with_a_key_a_replay_makes_no_ghost(judge):
    judge("11", True, lambda n: not n["ghosts"] and turned_away(n, "unproven"))
    judge("11", False, lambda n: n["ghosts"])  # the replay is good enough to make one


@KEYS
def test_row_12_refused_connections_are_recorded_at_a_rate(judge, keyed):
    def holds(n):
        counted = n["provoked"] + n["left_out"] >= n["tries"]
        return counted and within_rate(n["provoked"], STRANGERS, n["lasted"]) and all_arrived(n)

    judge("12", keyed, holds)


@KEYS
def test_answers_to_addresses_that_nobody_has_do_not_silence_a_node(judge, keyed):
    judge("unresolved", keyed, lambda n: unharmed(n) and n["forged"] >= 900 and n["gap"] < 1.5)
