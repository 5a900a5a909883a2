"""The evaluation of the planned exchange: its runs and their checks, the verdicts, and the command."""

from __future__ import annotations

import math
from dataclasses import replace

import pytest
from pytest import approx

from roamcast.emulation.reproduction import aggregate, simulators, verdicts
from roamcast.emulation.reproduction.evaluation import required_runs
from roamcast.emulation.reproduction.overlay.events import pattern
from roamcast.emulation.reproduction.papers.planned import PLANNED
from roamcast.emulation.reproduction.papers.planned.figures import by_length
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.reproduction.thesis.exchanges import Experiment, Parameters
from roamcast.emulation.studies import store
from roamcast.node import wire
from roamcast.node.exchange.colors import Colors
from roamcast.node.exchange.participant import Participant

SMALL = {"brokers": 12, "publishers": 4, "domains": 3}


def exchanges(algorithm, events="all", seed=1, count=8, judged=None):
    experiment = Experiment(Parameters(algorithm, events, seed, **SMALL))
    experiment.order = judged or experiment.order
    return [experiment.exchange(number) for number in range(count)]


def total(found, *names):
    return [sum(one[name] for one in found) for name in names]


# ---- the runs -----------------------------------------------------------------------------------------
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
    added = [experiment._counts[name] - before[name] for name in ("control", "hops", "packed", "outside")]
    assert added == [9, 12, 4, 3]


def test_only_losses_and_duplicates_are_scaled_and_delay_is_per_queued_event():
    rows = [(5, 1, 10, 1, 0.1), (5, 3, 20, 3, 0.9), (6, 0, 30, 0, 0), (25, 9, 9, 9, 9)]
    names = ("length", "lost", "control", "queued", "waited")
    result = {"parameters": {"events": "sample"}, "exchanges": [dict(zip(names, row)) for row in rows]}
    assert by_length("lost", result) == [(5, 100), (6, 0)]
    assert by_length("control", result) == [(5, 15), (6, 30)]
    assert by_length("delay", result) == [(5, approx(250))]


# ---- the verdicts -------------------------------------------------------------------------------------
CURVES = {
    ("4.14", "strawman"): lambda x: 200 + 20 * x,
    ("4.14", "coordinated"): lambda x: 15 * x,
    ("4.14", "hops"): lambda x: 20 * x,
    ("4.14-outside", "strawman"): lambda x: 50 + x,
    ("4.15", "lost"): lambda x: 10 * x,
    ("4.15", "duplicates"): lambda x: 5 * x,
    ("4.16", "fifo"): lambda x: 20 * x,
    ("4.16", "causal"): lambda x: 30 * x,
}
TOTALS = {"due": 1000, "short": 100, "short, fewer brokers": 80, "short, fewer publishers": 50}
TOTALS |= {"strawman lost": 10, "strawman misordered": 5}


def judged(changes):
    """Return the verdicts other than `agrees`, for the thesis's own results modified by `changes`."""
    found = Tables()
    for panel in PLANNED.panels:
        for name in (series.name for series in panel.series):
            if line := changes.get((panel.name, name), CURVES.get((panel.name, name))):
                means = {x: line(x) for x in range(3, 25)}
            else:
                means = {100: changes.get(name, TOTALS.get(name, TOTALS.get(name.partition(" ")[2], 0)))}
            found.points |= {(panel.name, name, x): Point(y, 0.99 * y, 1.01 * y, 50) for x, y in means.items()}
    return {one.says: one.verdict for one in verdicts.judge(PLANNED.claims, found) if one.verdict != "agrees"}


CONTRARY = [
    {("4.14", "strawman"): lambda x: 900 - x},
    {("4.14", "coordinated"): lambda x: 100 - x},
    {("4.14", "coordinated"): lambda x: 40 * x},
    {("4.14", "hops"): lambda x: 40 * x},
    {("4.14-outside", "strawman"): lambda x: 50 - x},
    {("4.15", "lost"): lambda x: x**3},
    {("4.15", "lost"): lambda x: x / 100},
    {("4.15", "duplicates"): lambda x: 100 - x},
    {("4.16", "fifo"): lambda x: 100 - 200 / x},
    {("4.16", "causal"): lambda x: 1000 - x},
    {("4.16", "causal"): lambda x: 20 * x},
    *({f"{order} {name}": 0.02} for order in ("fifo", "causal") for name in ("lost", "duplicates", "misordered")),
    {"fifo outside": 0.02},
    {"strawman short, fewer brokers": 120},
    {"strawman short, fewer publishers": 120},
    {"fifo short, fewer publishers": 120},
]


def test_the_thesis_agrees_with_itself():
    assert judged({}) == {}


def test_every_verdict_can_fail():
    failed = [{says for says, verdict in judged(changes).items() if verdict == "differs"} for changes in CONTRARY]
    (possible,) = {says for _, says, _ in PLANNED.claims}.difference(*failed)
    assert all(failed)
    assert judged({"strawman misordered": 0}) == {possible: "unsure"}  # no run can refute a "may"


def test_differences_within_the_noise_are_inconclusive():
    found = judged({("4.15", "duplicates"): lambda x: 100 + 50 * math.sin(3 * x)})
    assert found == {"so do its duplicates": "unsure"}


def test_without_runs_nothing_is_judged():
    assert {one.verdict for one in verdicts.judge(PLANNED.claims, Tables())} == {"unmeasured"}


# ---- end to end ---------------------------------------------------------------------------------------
def small_evaluation():
    panels = (panel._replace(base=SMALL, sweep=("exchanges", (6,))) for panel in PLANNED.panels)
    return replace(PLANNED, panels=tuple(panels))


def test_the_figures_share_their_runs_and_all_get_the_choice_of_events():
    runs = required_runs(PLANNED, PLANNED.panels, 1, {"events": "all"})
    assert sorted(one["events"] for one in runs) == ["all"] * 3 + ["none"] * 3


@pytest.mark.extended
def test_real_runs_become_points_and_verdicts(tmp_path):
    small = small_evaluation()
    common = {"events": "all"}
    panels = small.panels_of(("4.15", "4.16"))
    for given in required_runs(small, panels, 1, common):
        store.write(tmp_path / f"{store.key(given)}.json", simulators.execute(given))
    found = aggregate.build(small, panels, 1, common, tmp_path)
    said = {one.says: one.verdict for one in verdicts.judge(small.claims, found)}
    assert not found.missing
    assert found.compared == 3
    assert said["the coordinated algorithm loses nothing"] == said["its losses are far from negligible"] == "agrees"
    aggregate.write_csv(small, panels[0], found, tmp_path / "figure.csv")
    assert (tmp_path / "figure.csv").read_text().startswith("series,length,mean")


@pytest.mark.expensive
def test_the_evaluation_resumes(tmp_path):
    outcomes = [reproduce(small_evaluation(), tmp_path, seeds=seeds) for seeds in (1, 2, 2)]
    assert [(one.done, one.tables.runs, one.tables.wrong) for one in outcomes] == [(6, 6, 0), (6, 12, 0), (0, 12, 0)]
    assert "one in 50" in outcomes[-1].page.read_text()
