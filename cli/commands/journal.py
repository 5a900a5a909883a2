"""`roamcast journal`: run one node again from its input journal and print its records."""

import argparse
import contextlib
import json
from collections import deque
from collections.abc import Iterator, Mapping
from itertools import zip_longest
from pathlib import Path
from typing import Any

from roamcast.cli.console import info, print_lines
from roamcast.cli.errors import UserError
from roamcast.cli.hosts import describe_owner
from roamcast.cli.keys import load_keys

type Record = Mapping[str, Any]
HELP = "run one node again from its journal"
GAP_KINDS = ("segment_started", "records_lost", "records_thinned")  # mark missing records
JOURNAL_HELP = (
    "a journal holds all of a node's inputs, so the node can be run again; `roamcast run --journal` writes "
    "journals/N.journal for each broker (roaming clients write none), and `roamcast node --journal FILE` writes one "
    "for a field node"
)


class Arguments(argparse.Namespace):
    journal: Path
    until: float | None
    check: Path | None
    keys: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("journal", type=Path, help="journal: journals/N.journal of a run, or a field node's")
    parser.add_argument("--until", type=float, metavar="T", help="stop at T seconds into the run")
    parser.add_argument(
        "--check",
        type=Path,
        metavar="RECORDS",
        help="compare with the original records (nodes/N.jsonl) instead of printing",
    )
    parser.add_argument(
        "--keys",
        type=Path,
        metavar="FILE",
        help="if the node had a group key: its key file, or the node.toml or scenario that has its secret",
    )


def run(args: Arguments) -> int:
    """Return 1 if --check finds a difference, otherwise 0."""
    from roamcast.node.host.recording.journal_replay import JournalError, NotAJournalError, replay
    from roamcast.node.host.recording.logs import rotated_files

    if owner := describe_owner(args.journal):
        info(owner)
    if earlier := rotated_files(args.journal):
        info(f"{args.journal}: earlier incarnations are in separate files, up to {earlier[-1].name}; replay each one")
    until = float("inf") if args.until is None else args.until
    if not until >= 0:
        raise UserError(f"--until {until:g}: expected a number of seconds, 0 or more")
    try:
        if args.until is not None and (position := _find_skipped_restart(args.journal, until)):
            info(
                f"{position}: the node restarts the clock here, and --until stops before that; to replay it, copy "
                "the lines from here on into a file of their own"
            )
        replayed = _until(replay(args.journal, info, load_keys(args.keys) if args.keys else None), until)
        if args.check is not None:
            rotated = earlier or args.journal.suffix[1:].isdecimal()
            epochs = _journaled_epochs(args.journal) if rotated else None
            return _compare(replayed, _RecordFile(args.check, epochs), until)
        print_lines(map(json.dumps, replayed))
    except JournalError as error:
        raise UserError(f"{error}; {JOURNAL_HELP}" if isinstance(error, NotAJournalError) else str(error)) from None
    except OSError as error:
        explanation = f"; {JOURNAL_HELP}" if str(error.filename) == str(args.journal) else ""
        raise UserError(f"{error.filename}: {error.strerror}{explanation}") from None
    return 0


def _journaled_epochs(journal: Path) -> list[object]:
    from roamcast.node.host.recording.journal_replay import read_lines

    return [line.get("epoch") for _, line in read_lines(journal, "a line of a journal") if "journal" in line]


def _find_skipped_restart(journal: Path, until: float) -> str | None:
    """Return the position of the first restart that resets the clock to before `until`, as field nodes do."""
    from roamcast.node.host.recording.journal_replay import JournalError, read_lines

    if not journal.is_file():
        return None
    header = None
    past = False
    with contextlib.suppress(JournalError):  # the replay reports the error
        for position, line in read_lines(journal, "a line of a journal"):
            if "journal" in line:
                header = position
            elif isinstance(t := line.get("t"), int | float):
                if past and t <= until and line.get("in") == "start":
                    return header
                past |= t > until
    return None


def _until(records: Iterator[Record], until: float) -> Iterator[Record]:
    for record in records:
        if record["t"] > until:
            return
        yield record


class _RecordFile:
    """Reads the records that a replay reproduces, and tracks the current `position` and the kinds of `gaps`."""

    def __init__(self, path: Path, epochs: list[object] | None) -> None:
        self._epochs = epochs  # of a rotated journal; the records of other incarnations are skipped
        self.path = path
        self.position = str(path)
        self.gaps: set[str] = set()
        self.records = self._read()

    def _read(self) -> Iterator[Record]:
        from roamcast.node.host.recording.journal_replay import JournalError, read_lines
        from roamcast.node.host.recording.record_kinds import is_host_record

        selected = True
        for self.position, record in read_lines(self.path, "a record", info):
            if not isinstance(record.get("t"), int | float):
                raise JournalError(f"{self.position}: not a record; restore the file from a copy")
            if record.get("kind") in GAP_KINDS:
                self.gaps.add(record["kind"])
            if self._epochs is not None and record.get("kind") == "node_started":
                selected = record.get("epoch") in self._epochs
            if selected and not is_host_record(record):
                yield record


def _compare(replayed: Iterator[Record], originals: _RecordFile, until: float) -> int:
    from roamcast.node.host.recording.journal_replay import JournalError

    count = 0
    for record, original in zip_longest(replayed, _until(originals.records, until)):
        count += 1
        record = None if record is None else json.loads(json.dumps(record))
        if record != original:
            print(f"{originals.position}: the first difference")
            print(f"  recorded: {_format_record(original)}")
            print(f"  replayed: {_format_record(record)}")
            if _continues_epoch(record) and not _continues_epoch(original):
                print("  the records end here: a node that is killed loses its last records, not its inputs")
            with contextlib.suppress(JournalError):  # a gap is recorded only after it ends
                deque(originals.records, maxlen=0)
            if originals.gaps:
                print(f"  the file says that it lacks records ({', '.join(sorted(originals.gaps))}), which may be why")
            return 1
    if not count:
        raise UserError(f"{originals.path}: nothing to compare: neither it nor the replay has a record in that time")
    print(f"{count} records, all the same")
    return 0


def _continues_epoch(record: Record | None) -> bool:
    """Return whether a record belongs to the same boot epoch as its predecessor."""
    return record is not None and record.get("kind") != "node_started"


def _format_record(record: Record | None) -> str:
    return "nothing" if record is None else json.dumps(record)
