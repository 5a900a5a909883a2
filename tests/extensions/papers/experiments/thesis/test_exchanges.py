"""The runs of the planned exchange, and their checks."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.colors import Colors
from roamcast.extensions.papers.exchange.participant import Participant
from roamcast.extensions.papers.experiments import simulators
from roamcast.extensions.papers.experiments.overlay.events import pattern
from roamcast.extensions.papers.experiments.thesis.exchanges import Experiment, Parameters

SMALL = {"brokers": 12, "publishers": 4, "domains": 3}


def exchanges(algorithm, events="all", seed=1, count=8, judged=None):
    experiment = Experiment(Parameters(algorithm, events, seed, **SMALL))
    experiment.order = judged or experiment.order
    return [experiment.exchange(number) for number in range(count)]


def total(found, *names):
    return [sum(one[name] for one in found) for name in names]


@pytest.mark.parametrize("order", ["fifo", "causal"])
def test_the_planned_exchange_passes_every_check(order):
    found = exchanges(order)
    assert total(found, "lost", "duplicates", "misordered", "outside", "wrong") == [0] * 5
    assert min(total(found, "due", "queued", "waited")) > 0


def test_the_strawman_fails_every_check_but_that_of_the_tables():
    found = exchanges("strawman", count=24)
    assert min(total(found, "lost", "duplicates", "misordered", "outside")) > 0 == total(found, "wrong")[0]


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("kept", "judged"), [("none", "fifo"), ("fifo", "causal")])
def test_a_weaker_order_is_caught(kept, judged):
    lost, misordered = total(exchanges(kept, count=12, judged=judged), "lost", "misordered")
    assert lost == 0 < misordered


def test_an_exchange_that_forgets_its_queue_is_caught(monkeypatch):
    monkeypatch.setattr(Colors, "release", lambda self: None)
    assert total(exchanges("fifo", count=4), "lost")[0] > 0


def test_an_exchange_that_falls_back_fails_the_run(monkeypatch):
    monkeypatch.setattr(Participant, "_begin", lambda self: None)
    assert (
        "timeout" in simulators.execute({"algorithm": "fifo", "events": "none", "exchanges.seed": 1} | SMALL)["failed"]
    )


def test_missing_and_stray_entries_are_counted():
    experiment = Experiment(Parameters("fifo", "none", 1, **SMALL))
    table = experiment.world.brokers[0].table
    link = next(iter(experiment.world.brokers[0].routing.links))
    table.remove(link, next(iter(table.filters_of(link))))
    table.add(link, pattern(99))
    table.add(link._replace(link_token=0), pattern(0))
    assert experiment.wrong() == 3


def test_a_seed_gives_all_algorithms_the_same_exchanges_and_events_change_no_control_message():
    def column(name, *given):
        return [one[name] for one in exchanges(*given)]

    assert column("length", "strawman", "none") == column("length", "causal", "sample")
    assert column("length", "strawman", "none") != column("length", "strawman", "none", 2)
    assert column("hops", "fifo", "none") == column("hops", "causal", "sample")


def test_filters_count_individually_and_out_of_band_messages_count_once():
    experiment = Experiment(Parameters("fifo", "none", 1, **SMALL))
    before = experiment.exchange(0)
    experiment._cycle = (0, 1, 2, 3)
    experiment._ends = {0, 2, 3}
    three = wire.Sub(tuple(map(pattern, range(3))), None)
    for message, *ends in [
        (wire.Relayed(1, three), 2, 1),
        (wire.Relayed(1, three), 1, 0),
        (three, 0, 1),
        (three, 1, 7),
    ]:
        experiment._sent(message, *ends)
    added = [experiment._counts[name] - before[name] for name in ("control", "hops", "outside")]
    assert added == [9, 12, 3]
