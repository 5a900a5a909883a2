"""`roamcast sub`: print the events that match, one JSON object a line, until Ctrl-C, a count or a time."""

from __future__ import annotations

import argparse
import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

from roamcast.cli import signals
from roamcast.cli.arguments import integer, number
from roamcast.cli.console import has_reader, info
from roamcast.cli.hosts import AtNode, add_node, control_of, unreachable
from roamcast.cli.variables import unexpanded

if TYPE_CHECKING:
    from roamcast.node.client import Client, Received

MOST_BYTES = 4  # that somebody may have meant for a number
_TYPED = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?|true|false")
_WILDCARD = re.compile(r"\*|^%|(?<![0-9 ])%$|(^|/)[+#](/|$)")  # of shells, SQL and MQTT
_REGULAR = re.compile(r"^\^\w|[a-z]\$$|\[\w-\w\]|\\[dws][+{]|\(\w+\|\w[\w|]*\)")  # of regular expressions
_TEXT = r"""(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')"""
_ONE_OF_ONE = re.compile(rf"(?i){_TEXT}|\bin\s*\[\s*({_TEXT})\s*\]")  # the parser makes `=` of it
_DRIVE = re.compile(r"[A-Za-z]:[\t\n\r]")  # "C:\temp"
HELP = "print matching events, received through a node"


class Arguments(AtNode):
    filters: list[str]
    count: int | None
    seconds: float | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add_node(parser)
    parser.add_argument("-C", dest="count", type=integer(1, 10**9, "events"), metavar="N", help="exit after N events")
    parser.add_argument(
        "-W",
        dest="seconds",
        type=number(0.001, 1e7, "seconds"),
        metavar="S",
        help="exit S seconds after subscribing",
    )
    parser.epilog = (
        "Exit codes: 0 ended by Ctrl-C, by -C, or by -W after an event if there is no -C; 1 ended by -W "
        "before that; 2 the node cannot be reached, went away or refuses a filter. Each line is a "
        "JSON object."
    )
    parser.add_argument(
        "filters",
        nargs="+",
        metavar="FILTER",
        help="""filter, such as 'kind = "temp" and value > 30' (docs/filters.md)""",
    )


def run(args: Arguments) -> int:
    """0: Ctrl-C, or what was asked for came; 1: it did not come in time; 2: the node went away."""
    import sys
    import time

    from roamcast.cli.errors import FAILED, UserError
    from roamcast.node.client import Client, ClientError

    lost, expired = 0, False

    def tell(events: int) -> None:
        nonlocal lost
        if expired:  # they count among the unread ones
            return
        lost += events
        print(f"{_events(events)} lost here: read too slowly ({lost:,} in all)", file=sys.stderr, flush=True)

    try:
        with Client(control_of(args), on_lost=tell) as client:
            for text in args.filters:
                taken = client.subscribe(text)
                print(f"subscribed: {taken}", file=sys.stderr, flush=True)
                for doubt in doubts(text):
                    info(doubt)
            seen, deadline = 0, None if args.seconds is None else time.monotonic() + args.seconds
            while has_reader() and (args.count is None or seen < args.count):
                event = client.receive(None if deadline is None else max(deadline - time.monotonic(), 0.0))
                if event is None or deadline is not None and time.monotonic() > deadline:
                    expired = True
                    if event is not None:
                        unread = _events(1 + _unread(client, args.filters))
                        info(f"{unread} not printed: still waiting when -W expired; read faster, or wait longer")
                    return 0 if seen and args.count is None else FAILED
                seen += 1
                print(_line(event), flush=True)
            return 0
    except ClientError as error:
        raise UserError(unreachable(args, error)) from None
    except KeyboardInterrupt:
        signals.acknowledge()
        return 0
    finally:
        if lost:
            print(f"{_events(lost)} lost in all", file=sys.stderr, flush=True)


def _unread(client: Client, filters: list[str]) -> int:
    """End the subscriptions, and count the events that wait or were dropped behind them. Raises ClientError."""
    before = client.lost
    for text in filters:
        client.unsubscribe(text)  # the answer comes behind all that the node holds for this client
    return sum(1 for _ in iter(lambda: client.receive(0.0), None)) + client.lost - before


def _line(event: Received) -> str:
    import json

    from roamcast.node.lines import attributes_out

    return json.dumps(
        {
            "event": event.id,
            "attributes": attributes_out(event.attributes),
            "bytes": len(event.payload),
            "hops": event.hops,
            "published": event.published,
            "recovered": event.recovered,
        },
        ensure_ascii=False,
    )


def doubts(text: str) -> Iterator[str]:
    """What somebody may have meant otherwise: a filter that no event satisfies, bytes or a text for a number, a
    wildcard, an interval."""
    from roamcast.node.filters import like_interval, never, parse

    wanted = parse(text)
    if why := never(wanted):
        yield f"no event can ever match it: {why}"
    yield from filter(None, map(like_interval, wanted))
    for only in (only for only in _ONE_OF_ONE.findall(text) if re.search("[,;|]", only)):
        yield f'{only} is one text; give each value its own quotes, as in ["a", "b"], or write = for this text'
    for value in (value for constraint in wanted for value in constraint.values if isinstance(value, bytes)):
        if 0 < len(value) <= MOST_BYTES:
            yield (
                f"0x{value.hex()} is {len(value)} byte{'' if len(value) == 1 else 's'}; the number is "
                f"{int(value.hex(), 16)}"
            )
    for constraint in wanted:
        for word in (value for value in constraint.values if isinstance(value, str)):
            if constraint.op not in ("prefix", "suffix", "contains") and _TYPED.fullmatch(word):
                yield f'"{word}" is text, and is compared only with texts; write {word} for the number or the value'
            elif _DRIVE.match(word):
                yield "\\t, \\n and \\r in a text are escapes; write each backslash of a path twice"
            elif notes := list(unexpanded(word)):
                yield from notes
            elif wildcard := _WILDCARD.search(word):
                yield f"{wildcard[0].strip('/')} in a text is no wildcard; use prefix, suffix or contains without it"
            elif _REGULAR.search(word):
                yield "a text is no regular expression; use prefix, suffix or contains, or `in` for alternatives"


def _events(number: int) -> str:
    return "1 event" if number == 1 else f"{number:,} events"
