"""Epidemic recovery: costa-epidemic-reliability, section 5, and cugola-murphy-picco-mobile-environment, section 5.3.

Both summarize an evaluation whose text we did not have, so all parameters are ours; see docs/results/epidemic.md.
"""

from functools import partial

from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Claim, Curve, Evaluation, Table
from roamcast.extensions.papers.experiments.points import Sample, mean, ratio
from roamcast.extensions.papers.experiments.runs import Quantity, Runs
from roamcast.extensions.papers.experiments.verdicts import Condition, above, below, each, within

ALIKE = 5.0  # Two deliveries count as alike within this many percentage points.
OURS = "our variant: combined pull with COUNTERS"
ALGORITHMS: dict[str, Params] = {
    "no recovery": {"recovery": "none"},
    "push": {"recovery": "push"},
    "subscriber pull": {"recovery": "subscriber_pull"},
    "publisher pull": {"recovery": "publisher_pull"},
    "combined pull": {"recovery": "combined"},
    OURS: {"recovery": "combined", "gossip_counters": True},
}
RECOMMENDED = ("push", "combined pull")  # The authors call these two satisfactory.

# An event can be recovered for 3 s. The measurement covers the events from `first` on that expire before the run ends.
COMMON: Params = {
    "patterns": 2,
    "subscribers": 1.0,
    "rate": 0.0,
    "loss": 0.1,
    "settled": 0.5,
    "cache_lifetime": 3.0,
    "lost_patience": 3.0,
}
# In both networks, a pattern has three subscribers, and about a tenth of the dispatchers want an event.
SMALL = COMMON | {"dispatchers": 30, "available": 21, "letters": 1}
LARGE = COMMON | {"dispatchers": 100, "available": 70, "letters": 3}
RARE = {"publish": 5.0, "gossip_interval": 0.05, "cache_bytes": 131072, "first": 3.5, "last": 5.0, "duration": 8.0}
FREQUENT = {"publish": 50.0, "gossip_interval": 0.03, "cache_bytes": 2_000_000}
SMALL_RARE = SMALL | RARE | {"seeds": 8}
LARGE_RARE = LARGE | RARE | {"seeds": 4}
SMALL_FREQUENT = SMALL | FREQUENT | {"first": 3.0, "last": 4.0, "duration": 7.0, "seeds": 6}
LARGE_FREQUENT = LARGE | FREQUENT | {"first": 2.5, "last": 3.0, "duration": 6.0, "seeds": 4}
PUBLICATION_RATES = (2.0, 5.0, 15.0, 50.0)  # per dispatcher and second


def _measured_bins(result: Result) -> slice:
    given = result["parameters"]
    end = given["duration"] - given["cache_lifetime"]
    return slice(round(given["first"] / result["bin"]), round(end / result["bin"]))


def delivery(result: Result) -> float:
    """Return the share (%) of the deliveries that were made."""
    bins = _measured_bins(result)
    return float(100 * sum(result["made"][bins]) / max(sum(result["due"][bins]), 1))


def overhead(result: Result) -> float:
    """Return the bits of recovery messages and event tags, in percent of the bits of events, from `first` on."""
    bits = sum(sent["bits"] for sent in result["recovery"].values())
    events = sum(result["events"][_measured_bins(result).start :])
    return float(100 * bits / (events * result["parameters"]["event_bits"]))


def measure(runs: Runs, algorithm: str, setting: Params, quantity: Quantity = delivery) -> Sample:
    return runs.sample(quantity, setting | ALGORITHMS[algorithm])


def recovered(runs: Runs, algorithm: str, setting: Params) -> Sample:
    """Return the share (%) of the losses that an algorithm recovers."""
    without = measure(runs, "no recovery", setting)
    return 100 * ratio(measure(runs, algorithm, setting) - without, 100 - without)


def recovers_most(setting: Params, runs: Runs) -> list[Condition]:
    return each({name: recovered(runs, name, setting) for name in RECOMMENDED}, above(50, "%"))


def scales(runs: Runs) -> list[Condition]:
    drops = {name: measure(runs, name, SMALL_FREQUENT) - measure(runs, name, LARGE_FREQUENT) for name in RECOMMENDED}
    return each(drops, below(ALIKE, "points"))


def overhead_is_limited(runs: Runs) -> list[Condition]:
    return each({name: measure(runs, name, LARGE_FREQUENT, overhead) for name in RECOMMENDED}, below(100, "%"))


def single_pulls_trail(runs: Runs) -> list[Condition]:
    combined = measure(runs, "combined pull", LARGE_FREQUENT)
    gaps = {name: combined - measure(runs, name, LARGE_FREQUENT) for name in ("subscriber pull", "publisher pull")}
    return each(gaps, above(ALIKE, "points"))


def combined_is_like_push(runs: Runs) -> list[Condition]:
    leads = {
        f"{setting['dispatchers']} dispatchers": measure(runs, "combined pull", setting)
        - measure(runs, "push", setting)
        for setting in (SMALL_FREQUENT, LARGE_FREQUENT)
    }
    return each(leads, within(ALIKE, "points"))


def pull_is_cheaper_when_breaks_are_rare(runs: Runs) -> list[Condition]:
    breaking = SMALL_FREQUENT | {"loss": 0.0, "protocol": "timed", "rate": 0.67, "last": 6.8, "seeds": 4}
    push, pull = (measure(runs, name, breaking, overhead) for name in RECOMMENDED)
    return [Condition("", 100 * ratio(pull, push), below(100, "%"))]


def _drop(runs: Runs, algorithm: str, change: Params) -> Sample:
    """Return by how many points a change lowers the share of the losses that an algorithm recovers."""
    return recovered(runs, algorithm, SMALL_FREQUENT) - recovered(runs, algorithm, SMALL_FREQUENT | change)


def pull_needs_subscribers(runs: Runs) -> list[Condition]:
    few = {"subscribers": 0.25}
    return [
        Condition("subscriber pull", _drop(runs, "subscriber pull", few), above(ALIKE, "points")),
        Condition("push", _drop(runs, "push", few), below(ALIKE, "points")),
    ]


def push_needs_few_patterns(runs: Runs) -> list[Condition]:
    """Five times the patterns leave the subscribers per pattern and the events per subscriber as they were."""
    return [Condition("", _drop(runs, "push", {"available": 105, "patterns": 10}), above(ALIKE, "points"))]


def cells(quantity: Quantity, algorithms: list[str], runs: Runs) -> dict[str, dict[str, Sample]]:
    return {
        f"{setting['dispatchers']} dispatchers, {setting['publish']:g} events/s each": {
            name: measure(runs, name, setting, quantity) for name in algorithms
        }
        for setting in (SMALL_RARE, LARGE_RARE, SMALL_FREQUENT, LARGE_FREQUENT)
    }


def rate_curves(runs: Runs) -> list[Curve]:
    def curve(name: str, *style: str) -> Curve:
        points = {rate: mean(measure(runs, name, SMALL_FREQUENT | {"publish": rate})) for rate in PUBLICATION_RATES}
        return Curve(name, points, *style)

    return [
        curve("no recovery", "#6b7280", "x"),
        curve("push", "#1d4ed8", "o"),
        curve("combined pull", "#047857", "^"),
        curve(OURS, "#047857", "v", "--"),
    ]


CHAPTER = "chapter, 5.3"
CLAIMS = (
    Claim(
        "frequent", "5", "Gossip recovers most losses, at 50 events a second", partial(recovers_most, LARGE_FREQUENT)
    ),
    Claim(
        "rare",
        "5",
        "Gossip recovers most losses, at 5 events a second",
        partial(recovers_most, LARGE_RARE),
        "Pull detects a loss only by the next event with the same publisher and pattern, which mostly comes after "
        "the caches have dropped the lost one. The COUNTERS of our variant reveal the loss sooner.",
    ),
    Claim("frequent", "5", "Gossip scales: delivery hardly drops from 30 to 100 dispatchers", scales),
    Claim(
        "frequent",
        "5",
        "Gossip's overhead is limited, compared with the events' own bits",
        overhead_is_limited,
        "The limit and the events' size are ours. Overhead falls in proportion as events grow.",
    ),
    Claim("frequent", CHAPTER, "Either pull alone delivers less than their combination", single_pulls_trail),
    Claim(
        "frequent",
        CHAPTER,
        "Combined pull delivers about as much as push",
        combined_is_like_push,
        "Probably our P_forward, which lets a digest die out on the long paths of 100 dispatchers. In a trial with "
        "rare events, a P_forward of 1 raised push's delivery by about as much as it trails here.",
    ),
    Claim(
        "breaks",
        CHAPTER,
        "Combined pull has less overhead than push if links rarely break",
        pull_is_cheaper_when_breaks_are_rare,
    ),
    Claim(
        "subscribers",
        "5",
        "With few subscribers, subscriber pull recovers less, and push does not",
        pull_needs_subscribers,
    ),
    Claim("patterns", "5", "With many patterns, push recovers less", push_needs_few_patterns),
)
EVALUATION = Evaluation(
    name="epidemic",
    title="Epidemic recovery",
    source="Costa, Migliavacca, Picco and Cugola",
    page="epidemic.md",
    seed_key="seed",
    run_time=8.0,
    claims=CLAIMS,
    charts=(
        ChartSpec(
            "rate",
            "Delivery and rate of events, with 30 dispatchers that gossip every 0.03 s",
            "events per dispatcher and second",
            "delivered (%)",
            rate_curves,
            xlog=True,
        ),
    ),
    tables=(
        Table("tables", "Delivered (%)", partial(cells, delivery, list(ALGORITHMS))),
        Table("tables", "Overhead (% of the events' bits)", partial(cells, overhead, list(ALGORITHMS)[1:])),
    ),
)
