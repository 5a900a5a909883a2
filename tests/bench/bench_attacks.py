"""The twelve attacks on three real nodes over veth, without a key and with one.

Run by name, as root, on an idle machine: python -m tests.bench.bench_attacks [--write]
--write puts the table into docs/security.md. It takes 12 minutes, because row 11 waits for 700 s; the other rows run
meanwhile, four at a time and for a minute each.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from tests.bench import measured
from tests.node.real_attacks import Numbers, Trial, measure

ROOT = Path(__file__).resolve().parents[2]
PAGE, COMMAND = ROOT / "docs" / "security.md", "tests/bench/bench_attacks.py --write"
SECONDS, AWAY, AT_ONCE = 60.0, 700.0, 6
HEAD = "| # | attack | before | must become | now, without a key | now, with a key |\n|---|---|---|---|---|---|\n"


def arrived(n: Numbers) -> str:
    return f"{n['arrived']} of {n['published']} arrive"


def gap(n: Numbers) -> str:
    return f"{arrived(n)}; longest gap {n['gap']:.1f} s"


def losses(n: Numbers) -> str:
    cut_off = n["published"] - n["arrived"] - n["vanished"] - n["recorded"]
    lost = f"{n['recorded']} recorded as dropped, {cut_off} had no route, "
    return f"{arrived(n)}; {lost if n['arrived'] < n['published'] else ''}{n['vanished']} vanish"


def latency(n: Numbers) -> str:
    times = f"{1000 * n['median']:.0f} ms median, {1000 * n['p95']:.0f} ms p95" if n["arrived"] else "no event arrives"
    return f"{times}; {n['misled']} datagrams go to the attacker"


def rotation(n: Numbers) -> str:
    return f"{n['kept']} of {n['published']} publications kept; all records {n['bytes'] / n['lasted'] / 1000:.1f} kB/s"


def refusals(n: Numbers) -> str:
    return f"{losses(n)}; longest gap {n['gap']:.1f} s; programs hear of {n['denied']:,} refusals"


def blocked(n: Numbers) -> str:
    longest = f"{1000 * n['working']:.0f} ms of work, or {1000 * n['blocked']:.0f} ms with the garbage collector"
    return f"a program waits for at most {longest}; {arrived(n)}"


def back(n: Numbers) -> str:
    return "not back" if n["back"] is None else f"back in {n['back']:.1f} s; {losses(n)}"


def wait(n: Numbers) -> str:
    return "kept out" if n["wait"] is None else f"in after {n['wait']:.1f} s"


def amplified(n: Numbers) -> str:
    return f"{n['forged']:,} cause {n['caused']}: {n['caused'] / n['forged']:.2f} times"


def ghosts(n: Numbers) -> str:
    return "a ghost" if n["ghosts"] else f"no ghost; {n['dropped'].get('unproven', 0)} `unproven` in the whole run"


def connections(n: Numbers) -> str:
    return f"{n['tries']:,} in {n['lasted']:.0f} s leave {n['provoked']} records; all records {n['bytes'] / 1e6:.2f} MB"


class Row(NamedTuple):
    attack: str
    before: str
    target: str
    cell: Callable[[Numbers], str]


FORGED = "the same from the victim's address"
ROWS = {
    "1": Row(
        "the highest counter or epoch in a node's name, once a second",
        "no event for 60 s, or for ever",
        "at most 5 s without a key; nothing with one",
        gap,
    ),
    "1 forged": Row(FORGED, "", "", gap),
    "2": Row(
        "acknowledgements in the victim's name, 15 a second",
        "364 of 370 events vanish without a record",
        "bounded and recorded without a key; nothing with one",
        losses,
    ),
    "2 forged": Row(FORGED, "", "", losses),
    "2 diverted": Row("the same, and forged ARP diverts the link", "", "", losses),
    "2 pinned": Row("the same, against [permanent ARP entries](field.md#forged-arp)", "", "", losses),
    "3": Row(
        "to Z, a replay of what X sent to Y, 10 a second", "1 ms became 229 ms median, 1.55 s p95", "nothing", latency
    ),
    "4": Row(
        "1,000 new ids a second, with `disk = 1`",
        "all publications rotated away in 12 s",
        "a rate; publications go last",
        rotation,
    ),
    "5": Row(
        "four devices ask for 1,024 filters each, with chosen hashes",
        "0 of 572 events for 60 s",
        "what stands stays; the program hears of the refusal",
        refusals,
    ),
    "6": Row(
        "under covering, a member sends 4,096 filters and withdraws 96",
        "blocked for 5 to 32 s",
        "no input takes over 20 ms",
        blocked,
    ),
    "7 lower": Row("a node returns with an older epoch", "shut out for 573 to 601 s", "back within 10 s", back),
    "7 same": Row("with the same epoch", "30 events taken for duplicates", "with a key, nothing lost silently", back),
    "8": Row("HELLOs in a neighbor's name that list nobody, 5.6 a second", "13 of 145 arrive", "90 % or more", gap),
    "8 forged": Row(FORGED, "", "", gap),
    "9": Row("300 strangers' ids in turn, 85 a second", "a newcomer waits 28.9 s", "in at once", wait),
    "10 RREQ": Row("RREQ in the root's name and from its address", "amplified 16 times", "a rate", amplified),
    "10 FLOOD": Row("FLOOD by a stranger", "amplified 31 times", "only from two-way neighbors", amplified),
    "11": Row("40 datagrams replayed 700 s after a node left", "a two-way ghost", "with a key, refused", ghosts),
    "12": Row("refused control connections", "60,000 in 3 s leave 4.9 MB", "a rate", connections),
}


def table() -> str:
    trials = {
        (name, keyed): Trial(name, keyed, AWAY if name == "11" else SECONDS)
        for name in sorted(ROWS, key=lambda name: name != "11")
        for keyed in (False, True)
    }
    results = measure(trials.values(), AT_ONCE)
    if failed := [f"{trial}: {numbers['failed']}" for trial, numbers in results.items() if "failed" in numbers]:
        sys.exit("\n".join(failed))
    lines = (
        (name.split()[0], *row[:3], *(row.cell(results[trials[name, keyed]]) for keyed in (False, True)))
        for name, row in ROWS.items()
    )
    return HEAD + "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    if os.geteuid():
        parser.error("network namespaces need root")
    text = f"{measured.stamp()}\n{table()}"
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
