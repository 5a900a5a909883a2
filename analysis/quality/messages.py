"""Notes that more than one command makes: on the log files, and on what was delivered."""

from __future__ import annotations

from typing import TYPE_CHECKING

from roamcast.analysis.io import splits
from roamcast.analysis.io.run import Run, some
from roamcast.analysis.quality.notes import Info

if TYPE_CHECKING:
    from roamcast.analysis.io.ingest import Ingest

SKEW = 0.005  # of the ratio, from which pairs that do not count get a note
NOTHING_EXPECTED = (
    "nothing was expected: no event in the measurement window matched a lasting subscription of another host"
)


def beyond_bound(deliveries: int) -> str:
    return (
        f"{deliveries} deliveries are beyond the physical bound: a frame passed where the world recorded no radio "
        'link (docs/concepts/delivery.md, "The physical bound")'
    )


def out_of_range(reasons: list[str]) -> str:
    return Info(
        f"a loss that counts as {' or '.join(f'`{reason}`' for reason in reasons)} may only mean that hosts were out "
        "of range: no record tells which radio links existed"
    )


def published_twice(events: int) -> str:
    return (
        f"{events:,} events were published more than once under one name, as by two hosts with one id or in "
        "duplicate records; the first counts"
    )


def across_lives(deliveries: int) -> str:
    return (
        f"{deliveries:,} deliveries that count as twice came after their host had restarted: a node does not remember "
        "what its earlier life delivered, and a late event can seem newer than it is"
    )


def left_early(left: int, served: int, expected: float, delivered: float) -> list[str]:
    """Pairs whose subscription ended before the deadline, if they would change the ratio. A program that leaves when
    an event comes, or when none does, picks the pairs that count."""
    if (
        not left
        or not expected
        or abs((ratio := (delivered + served) / (expected + left)) - delivered / expected) < SKEW
    ):
        return []
    return [
        Info(
            f"{left:,} pairs do not count because their subscription ended within run.deadline of the publication; "
            f"{served:,} of them were delivered, and with them the ratio would be {100 * ratio:.1f} %"
        )
    ]


def about_logs(run: Run, found: Ingest) -> list[str]:
    """What in the log files is not as a run writes it."""
    notes = []
    if found.malformed:
        lines = sum(found.malformed.values())
        torn = f", {min(found.torn, lines)} of them a torn last line" if found.torn else ""
        notes.append(f"{lines} lines of the logs are not records{torn} (in {some(sorted(found.malformed))})")
    if found.odd:
        told = [f"{what} ({n})" for what, n in sorted(found.odd.items())]
        notes.append(
            "records with unknown or missing fields, as from another version, are read using their known fields: "
            f"{some(told)}"
        )
    if found.words:
        told = [f"{what} ({n})" for what, n in sorted(found.words.items())]
        notes.append(
            "records have unknown words, as from another version or a damaged file, so what depends on them may be "
            f"counted wrongly: {some(told)}"
        )
    if found.astray:
        told = [
            f"{file} of {'the world' if nodes == [-1] else f'nodes {some(nodes)}'}"
            for file, nodes in sorted(found.astray.items())
        ]
        notes.append(f"{found.strayed} lines are in another node's file and were left out: {some(told)}")
    if found.copied:
        told = [f"{file} ({lines})" for file, lines in sorted(found.copied.items())]
        notes.append(f"lines that repeat earlier ones, as after a bad copy, were left out: {some(told)}")
    if found.doubled:
        told = [f"{file} ({lines})" for file, lines in sorted(found.doubled.items())]
        notes.append(
            f"deliveries stand twice at one instant in {some(told)}: both count, because a node that delivers twice "
            "writes the same lines as a bad copy"
        )
    if found.back:
        told = [f"{file} ({times} times)" for file, times in sorted(found.back.items())]
        notes.append(
            f"times step back by more than {splits.STEP:g} s within {some(told)}: these may be two logs in one "
            "file, and anything recorded in both counts twice"
        )
    if run.in_order and found.last > run.ended + 1:
        notes.append(f"records continue until {found.last:g} s, past the run's end at {run.ended:g} s")
    quiet = found.untold.get("traffic", [])
    if quiet and found.counts:
        notes.append(
            f"{len(quiet)} hosts that left records did not report their traffic ({some(quiet)}): the overhead leaves "
            "out their traffic"
        )
    if found.unknown:
        notes.append(
            "records of unknown kinds were left out: "
            + ", ".join(f"{kind} ({n})" for kind, n in sorted(found.unknown.items()))
        )
    return notes
