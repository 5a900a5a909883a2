"""Hops that are inferred from the nodes' records alone."""

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.tracing.trace import read_traces
from tests.analysis.support.rundirs import Log


def hops(log: Log, folder, *events: str) -> list[list[tuple]]:
    traces = read_traces(analyse_run(log.write(folder / "run")).tables, events)
    assert {trace.basis for trace in traces.values()} == {"node records"}
    return [[(s.start, s.end, s.sender, s.receivers) for s in traces[event].transmissions] for event in events]


@pytest.mark.extended
def test_a_hop_arrives_with_the_receivers_first_record(tmp_path):
    log = Log(3, 60.0)
    log.up(0, 1, 2)
    first, second = log.link(0, 1, 1.0), log.link(1, 2, 1.0, nonce=2)
    log.publish(0, 10.0, "0.1.1", {"kind": "a"})
    log.add(0, 10.0, "forwarded", event="0.1.1", to=[first], **{"from": None})
    log.add(1, 10.004, "forwarded", event="0.1.1", to=[second], **{"from": first})
    log.deliver(2, 10.0105, "0.1.1", 2, 10.0)
    log.publish(0, 20.0, "0.1.2", {"kind": "a"})
    log.add(0, 20.0, "forwarded", event="0.1.2", to=[first], **{"from": None})
    assert hops(log, tmp_path, "0.1.1", "0.1.2") == [
        [(10.0, 10.004, 0, {"received": [1]}), (10.004, 10.0105, 1, {"received": [2]})],
        [(20.0, 20.0, 0, {"unconfirmed": [1]})],
    ]


@pytest.mark.extended
def test_a_delivery_ends_only_the_hop_that_brought_the_event(tmp_path):
    log = Log(3, 60.0)
    log.up(0, 1, 2)
    old, new = log.link(0, 1, 1.0), log.link(0, 1, 1.0, nonce=2)
    for number in (1, 2, 3):
        log.publish(0, 10.0 * number, f"0.1.{number}", {})
        log.add(0, 10.0 * number, "forwarded", event=f"0.1.{number}", to=[old], **{"from": None})
    log.add(0, 11.0, "forwarded", event="0.1.1", to=[new], **{"from": None})  # lost, then replayed
    log.deliver(1, 11.1, "0.1.1", 1, 10.0)
    log.deliver(1, 20.1, "0.1.2", 1, 20.0)  # arrived, and replayed all the same
    log.add(0, 21.0, "forwarded", event="0.1.2", to=[new], **{"from": None})
    log.add(1, 21.1, "duplicate", event="0.1.2", link=new)
    log.add(1, 31.0, "event_recovered", event="0.1.3", received_from=2, rounds=1, seconds=0.5)  # lost, then recovered
    log.deliver(1, 31.0, "0.1.3", 1, 30.0)
    assert hops(log, tmp_path, "0.1.1", "0.1.2", "0.1.3") == [
        [(10.0, 10.0, 0, {"unconfirmed": [1]}), (11.0, 11.1, 0, {"received": [1]})],
        [(20.0, 20.1, 0, {"received": [1]}), (21.0, 21.1, 0, {"duplicate": [1]})],
        [(30.0, 30.0, 0, {"unconfirmed": [1]}), (31.0, 31.0, 2, {"received": [1]})],
    ]


@pytest.mark.extended
def test_a_broadcast_has_the_hosts_whose_first_copy_it_was(tmp_path):
    log = Log(4, 60.0)
    log.up(0, 1, 2, 3)
    log.publish(0, 10.0, "0.1.1", {})
    log.add(0, 10.0, "event_sent", event="0.1.1", recipient=None)
    for host in (1, 2):
        log.add(host, 10.001, "event_received", event="0.1.1", sender=0)
    log.add(2, 10.005, "event_sent", event="0.1.1", recipient=3)
    assert hops(log, tmp_path, "0.1.1") == [
        [(10.0, 10.001, 0, {"received": [1, 2]}), (10.005, 10.005, 2, {"unconfirmed": [3]})]
    ]
