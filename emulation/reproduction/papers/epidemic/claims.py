"""The papers' claims about the epidemic algorithms, and their checks.

costa-epidemic-reliability, section 5, and cugola-murphy-picco-mobile-environment, section 5.3, which summarizes the
evaluation: "neither of the pull solutions alone guarantees a satisfactory performance", their combination "performs
similarly to push albeit with lower overhead in the case of infrequent reconfiguration". We take "similarly" to mean
within 5 points of delivery. The *gap* lies between delivery without recovery and 100 % (over radio: the physical
bound). Comparisons pair the runs of a seed, and need their 95% interval on one side of the threshold.
"""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Check, Claim, Finding
from roamcast.emulation.reproduction.papers.epidemic.figures import LARGE, PULLS
from roamcast.emulation.reproduction.points import Sample, Swept, Tables, mean, ratio
from roamcast.emulation.reproduction.verdicts import (
    above,
    at,
    below,
    curve,
    ends,
    format_point,
    format_samples,
    near,
    sample,
    worst,
)

ALIKE = 5.0  # Percentage points of delivery within which two results count as alike.
MIN_GAIN = 1.0  # Percentage points that count as a gain over radio; less is a handful of deliveries.
RECOMMENDED = ("push", "combined")  # The algorithms that the authors call satisfactory.
LOSS = LARGE["loss"]


def lead(tables: Tables, panel: str, name: str, other: str, x: Swept) -> Sample:
    """Return the difference between two curves at `x`."""
    return sample(tables, panel, name, x) - sample(tables, panel, other, x)


def rise(tables: Tables, panel: str, name: str) -> Sample:
    """Return the difference between the last and the first point of a curve."""
    first, last = ends(tables, panel, name)
    return sample(tables, panel, name, last) - sample(tables, panel, name, first)


def recovered(tables: Tables, panel: str, name: str, x: Swept) -> Sample:
    """Return the share (%) of the gap that an algorithm closes on the overlay."""
    return 100 * ratio(lead(tables, panel, name, "none", x), 100 - sample(tables, panel, "none", x))


def delivery_follows_link_loss(tables: Tables) -> Finding:
    texts = []
    verdicts = []
    for x, point in curve(tables, "loss-delivery", "none"):
        said = at(tables, "loss-said", "none", x).mean
        texts.append(f"at {x:g} {format_point(point)} (computed {said:.1f})")
        verdicts.append(near(said, point, percent=True))
    return "delivered " + ", ".join(texts), worst(*verdicts)


def improves_delivery(tables: Tables) -> Finding:
    shares = {name: recovered(tables, "large-delivery", name, LOSS) for name in RECOMMENDED}
    return f"recovered: {format_samples(shares, 0)} %", above(50, *shares.values())


def overhead_is_limited(tables: Tables) -> Finding:
    bits = {name: sample(tables, "large-bits", name, LOSS) for name in RECOMMENDED}
    rounds = {name: sample(tables, "large-round", name, LOSS) for name in RECOMMENDED}
    return (
        f"{format_samples(bits, 0)} % of the event bits; {format_samples(rounds)} kbit per dispatcher and round",
        below(100, *bits.values()),
    )


def pulls_trail(names: tuple[str, ...], points: float) -> Check:
    """Check that each single pull delivers more than `points` less than each of these algorithms."""

    def check(tables: Tables) -> Finding:
        leads = {
            f"{name} less {pull}": lead(tables, "large-delivery", name, pull, LOSS) for name in names for pull in PULLS
        }
        return f"{format_samples(leads)} points", above(points, *leads.values())

    return check


def like_push(panel: str) -> Check:
    def check(tables: Tables) -> Finding:
        leads = {f"at {x:g}:": lead(tables, panel, "combined", "push", x) for x, _ in curve(tables, panel, "push")}
        return (
            f"combined less push {format_samples(leads)} points",
            worst(above(-ALIKE, *leads.values()), below(ALIKE, *leads.values())),
        )

    return check


def cheaper_when_rare(name: str, percent: float) -> Check:
    """Check that at the lowest rate of reconfigurations, `name` has less than `percent` of push's overhead."""

    def check(tables: Tables) -> Finding:
        rate, _ = ends(tables, "interval-bits", name)
        share = 100 * ratio(sample(tables, "interval-bits", name, rate), sample(tables, "interval-bits", "push", rate))
        return f"{format_point(mean(share), 0)} % of push's at {rate:g} reconfigurations a second", below(
            percent, share
        )

    return check


def pull_is_reactive(tables: Tables) -> Finding:
    rises = {name: rise(tables, "interval-bits", name) for name in RECOMMENDED}
    return (
        f"from the lowest rate to the highest, the overhead rises by: {format_samples(rises, 0)} points",
        above(0, rises["combined"], rises["combined"] - rises["push"]),
    )


def loses_more_delivery(panel: str, name: str, other: str, from_high: bool) -> Check:
    """Check that toward one end of the sweep, `name` drops by more than `ALIKE` points, and by more than `other`."""

    def check(tables: Tables) -> Finding:
        mild, hard = sorted(ends(tables, panel, name), reverse=not from_high)
        falls = {
            one: recovered(tables, panel, one, mild) - recovered(tables, panel, one, hard) for one in (name, other)
        }
        return (
            f"from {mild:g} to {hard:g}, the share recovered falls by: {format_samples(falls, 0)} points",
            worst(above(ALIKE, falls[name]), above(0, falls[name] - falls[other])),
        )

    return check


def trades_delivery_for_overhead(tables: Tables) -> Finding:
    """Check that larger buffers and more gossip improve delivery, and that gossip adds overhead."""
    gains = {
        "with the largest buffer": rise(tables, "buffer-delivery", "push"),
        "with the shortest interval": -rise(tables, "gossip-delivery", "push"),
    }
    overhead = -rise(tables, "gossip-bits", "push")
    return (
        f"push gains {format_samples(gains)} points, the latter for {format_point(mean(overhead), 0)} of overhead",
        worst(above(ALIKE, *gains.values()), above(0, overhead)),
    )


def closes_gap_to_bound(panel: str) -> Check:
    """Check that push and combined pull each gain `MIN_GAIN` and a tenth of the gap, at every loss rate."""

    def check(tables: Tables) -> Finding:
        texts = []
        verdicts = []
        for x, _ in curve(tables, panel, "none"):
            missing = lead(tables, panel, "bound", "none", x)
            gains = {name: lead(tables, panel, name, "none", x) for name in RECOMMENDED}
            texts.append(f"at {x:g}: {format_samples(gains)} of {format_point(mean(missing))} points")
            verdicts.append(above(max(MIN_GAIN, mean(missing).mean / 10), *gains.values()))
        return "; ".join(texts), worst(*verdicts)

    return check


CLAIMS: tuple[Claim, ...] = (
    (
        "large",
        "epidemic algorithms improve delivery significantly (push and combined pull each recover half of the losses)",
        improves_delivery,
    ),
    ("large", "... and introduce only limited overhead (less than the events themselves)", overhead_is_limited),
    (
        "large",
        "neither of the pull solutions alone is satisfactory (5 points behind push and behind both together)",
        pulls_trail(RECOMMENDED, ALIKE),
    ),
    (
        "large",
        "subscriber and publisher pull are complementary: together they recover more than either",
        pulls_trail(("combined",), 0),
    ),
    (
        "large",
        "the combination performs similarly to push (within 5 points) on lossy links",
        like_push("large-delivery"),
    ),
    ("loss", "without recovery, links of error rate e deliver (1 - e) ^ distance", delivery_follows_link_loss),
    ("interval", "the combination performs similarly to push when links break", like_push("interval-delivery")),
    ("interval", "... with lower overhead when reconfigurations are rare", cheaper_when_rare("combined", 100)),
    ("interval", "pull is reactive: its overhead grows with the losses, more than that of push", pull_is_reactive),
    (
        "interval",
        "an adaptive gossip interval cuts the overhead of push in quiet periods (by half)",
        cheaper_when_rare("push, adaptive", 50),
    ),
    ("buffer", "buffer size and gossip interval trade delivery for overhead", trades_delivery_for_overhead),
    (
        "patterns",
        "push suffers from many patterns (more than publisher pull)",
        loses_more_delivery("patterns-delivery", "push", "publisher_pull", from_high=True),
    ),
    (
        "subscribers",
        "pull suffers from few subscribers (subscriber pull more than push)",
        loses_more_delivery("subscribers-delivery", "subscriber_pull", "push", from_high=False),
    ),
    (
        "radio",
        "on the MAODV tree, where links retransmit, gossip closes part of the gap to the bound (a tenth, and a point)",
        closes_gap_to_bound("radio-delivery"),
    ),
    ("once", "... and where they do not", closes_gap_to_bound("once-delivery")),
)
