"""The overhead of hand-written sums."""

import math

from roamcast.analysis.metrics import overhead
from roamcast.analysis.metrics.window import WindowSums
from tests.analysis.support.in_memory import values


def sums_of(**sent):
    sums = WindowSums((0.0, 10.0), 1.0)
    sums.sent |= {name: dict(zip(("messages", "bytes", "filters"), row)) for name, row in sent.items()}
    return sums


def test_the_cost_counts_filters_bare_messages_and_each_misrouted_event_once():
    sums = sums_of(
        SUB=(2, 50, 7), FLUSH=(20, 40), SUB_FLUSH=(9.6, 30, 4), EVENT=(90, 20), TAGGED_EVENT=(80, 60), HELLO=(9, 70)
    )
    sent = overhead.by_type(sums, misrouted=5)
    assert sent["type"][0] == "HELLO"
    assert values(sent[1:], "type cost") == [
        ("TAGGED_EVENT", 5),
        ("SUB", 7),
        ("FLUSH", 2),
        ("SUB_FLUSH", 5),
        ("EVENT", 0),
    ]
    assert overhead.cost(sent, mesh_routing=False) == 19
    assert math.isnan(overhead.cost(sent, mesh_routing=True))


def test_the_cost_is_unknown_if_any_type_lacks_its_number_of_filters():
    assert math.isnan(overhead.cost(overhead.by_type(sums_of(SUB=(2, 50), FLUSH=(20, 40)), 0), mesh_routing=False))


def test_drops_are_summed_and_sorted_and_an_unrecorded_total_is_unknown():
    sums = sums_of()
    sums.dropped |= {"key": {"datagrams": 2.0}, "version": {"datagrams": 5.0}}
    sums.totals["datagrams_sent"] = 9.0
    totals = overhead.totals(sums)
    assert (totals["datagrams_dropped"], totals["datagrams_sent"]) == (7, 9)
    assert math.isnan(totals["airtime"])
    assert values(overhead.drops(sums), "reason datagrams") == [("version", 5), ("key", 2)]


def test_fragments_of_all_kinds_count():
    sums = sums_of(CHANNEL_FRAGMENT=(1, 9), CHANNEL_EVENT_FRAGMENT=(2, 9), BROADCAST_FRAGMENT=(4, 9), EVENT=(8, 9))
    counts = {"link_abandoned": 10, "table_resynced": 20, "ordering_abandoned": 30}
    assert overhead.protocol_facts(counts, overhead.by_type(sums, 0)) == (10, 20, 30, 7)


def test_a_filter_costs_one_and_a_message_without_filters_a_tenth():
    with_filters = "UNSUB INFORMED_ACTIVATE REC SNAPSHOT ADV UNADV ADV_SNAPSHOT".split()
    bare = "REC_ACK RESERVE RESERVED BROKEN PATH_REFUSED LOC".split()
    sent = overhead.by_type(sums_of(**dict.fromkeys([*with_filters, *bare, "CHANNEL_EVENT_FRAGMENT"], (20, 9, 7))), 5)
    expected = dict.fromkeys(with_filters, 7) | dict.fromkeys(bare, 2) | {"CHANNEL_EVENT_FRAGMENT": 5}
    assert dict(values(sent, "type cost")) == expected
