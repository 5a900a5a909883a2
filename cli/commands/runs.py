"""`roamcast runs`: list, show, measure and remove run directories."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import stat
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from roamcast.cli.arguments import integer, number
from roamcast.cli.console import info
from roamcast.cli.errors import FAILED, UserError

HELP = "list, show and remove run directories"
FOLDER = Path("runs")
MAX_MANIFEST_SIZE = 1 << 24  # bytes
DAY = 86_400.0  # s
PARTS = ("captures", "nodes", "journals", "tables")  # folders whose sizes are listed
MANIFEST_KEYS = ("roamcast", "world", "outcome", "started")  # identify a manifest as Roamcast's


class Arguments(argparse.Namespace):
    folder: Path
    action: str
    runs: list[Path]
    older: float | None
    invalid: bool
    keep: int | None
    captures: bool
    yes: bool
    as_json: bool


@dataclass(frozen=True, slots=True)
class RunInfo:
    """A run directory."""

    path: Path
    manifest: dict[str, Any]
    started: datetime
    bytes: int
    parts: dict[str, int]  # bytes of its folders

    @property
    def state(self) -> str:
        """The outcome in the manifest, or "invalid" for a complete run that is not valid."""
        valid, outcome = self.fidelity.get("valid"), str(self.manifest.get("outcome"))
        invalid = valid is not None and valid is not True or self.fidelity.get("invalid_because")
        return "invalid" if outcome == "complete" and invalid else outcome

    @property
    def fidelity(self) -> dict[str, Any]:
        table = self.manifest.get("fidelity")
        return table if isinstance(table, dict) else {}

    @property
    def notes(self) -> list[str]:
        """The manifest's warnings, and its reasons why the run is not valid."""
        from roamcast.diagnostics import format_stored

        sources = (self.fidelity.get("invalid_because"), self.manifest.get("notes"), self.fidelity.get("notes"))
        notes = [note for source in sources for note in _as_strings(source)]
        return [*format_stored(self.manifest.get("warnings")), *notes]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "exit codes: 0 done; 1 not confirmed, or something could not be removed; 2 no such run. Only folders with a "
        "Roamcast manifest.json count; symbolic links are skipped; a run in progress is never removed"
    )
    parser.add_argument(
        "action",
        nargs="?",
        choices=("list", "show", "size", "remove"),
        default="list",
        metavar="list | show | size | remove",
        help="what to do (default: list)",
    )
    parser.add_argument(
        "runs",
        nargs="*",
        type=Path,
        metavar="RUN",
        help="run directories (default: all in the folder; for remove, those that the options select)",
    )
    parser.add_argument(
        "--folder", type=Path, default=FOLDER, metavar="DIR", help="folder of run directories (default: runs)"
    )
    parser.add_argument(
        "--older", type=number(0, 1e6, "days"), metavar="DAYS", help="only runs that started longer ago than this"
    )
    parser.add_argument("--invalid", action="store_true", help="only runs that are not valid, failed or were cut short")
    parser.add_argument(
        "--keep", type=integer(0, 10**6, "runs"), metavar="N", help="for remove: keep the latest N of the selected runs"
    )
    parser.add_argument("--captures", action="store_true", help="for remove: delete only the captures")
    parser.add_argument("--yes", action="store_true", help="for remove: do not ask for confirmation")
    parser.add_argument("--json", dest="as_json", action="store_true", help="for list, show and size: print JSON")


def run(args: Arguments) -> int:
    if args.runs and args.folder != FOLDER:
        raise UserError("--folder: found together with RUN; leave it out, and give the path of each run")
    if args.action == "remove":
        if args.as_json:
            raise UserError("--json: found together with remove; leave it out")
        return _remove(args)
    for key in ("keep", "captures", "yes"):
        if (value := getattr(args, key)) is not None and value is not False:  # 0 is a value
            raise UserError(f"--{key}: found together with {args.action}; it goes with remove")
    if args.action == "show" and not args.runs:
        raise UserError("found no RUN to show; give one, such as one that `roamcast runs` lists")
    runs = _select(args)
    if args.as_json:
        print(json.dumps([_to_json(entry) for entry in runs], ensure_ascii=False, indent=1))
    elif args.action == "show":
        print("\n\n".join(map(_format_details, runs)))
    elif args.action == "size":
        print("\n".join(_format_sizes(runs)))
    else:
        print("\n".join(_format_list(runs)) if runs else f"{args.folder}: no matching run directory")
    return 0


def read_run(path: Path) -> RunInfo | None:
    """Read a run directory. Return None for anything else, including a symbolic link."""
    try:
        descriptor = os.open(path / "manifest.json", os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        with open(descriptor, "rb") as file:
            is_file, text = stat.S_ISREG(os.fstat(file.fileno()).st_mode), file.read(MAX_MANIFEST_SIZE)
        manifest = json.loads(text)
        if (
            path.is_symlink()
            or not is_file
            or not isinstance(manifest, dict)
            or not all(key in manifest for key in MANIFEST_KEYS)
        ):
            return None
        # A field run without a wall clock has only its collection time.
        started = datetime.fromisoformat(str(manifest["started"] or manifest.get("stopped")))
        started = (started if started.tzinfo else started.replace(tzinfo=UTC)).astimezone(UTC)
        started.astimezone()  # the list shows local time, which may be out of range
        parts = {name: size_of(path / name) for name in PARTS}
        return RunInfo(path, manifest, started, size_of(path), parts)
    except (OSError, ValueError, OverflowError, RecursionError):
        return None


def size_of(path: Path) -> int:
    """Return the total size of a folder's files in bytes, without following links."""
    total = 0
    for folder, _, names in os.walk(path):
        for name in names:
            try:
                total += os.lstat(Path(folder, name)).st_size
            except OSError:
                continue  # deleted in the meantime
    return total


def _select(args: Arguments) -> list[RunInfo]:
    """Return the selected runs, oldest first."""
    if args.runs:
        runs = []
        for path in args.runs:
            if (entry := read_run(path)) is None:
                link = "a symbolic link" if path.is_symlink() else "not a run directory"
                raise UserError(f"{path}: {link}; give one that `roamcast runs` lists")
            runs.append(entry)
        runs = list({entry.path.resolve(): entry for entry in runs}.values())  # one run may have several paths
    else:
        try:
            paths = [path for path in args.folder.iterdir() if path.is_dir()]
        except OSError as error:
            raise UserError(
                f"{args.folder}: {(error.strerror or 'cannot be read').lower()}; give the folder of run "
                "directories with --folder"
            ) from None
        candidates = {path: read_run(path) for path in sorted(paths)}
        runs = [entry for entry in candidates.values() if entry is not None]
        for path in (path for path, entry in candidates.items() if entry is None and not path.is_symlink()):
            if all(map(os.path.exists, (path / "scenario.toml", path / "nodes"))):
                info(f"{path}: left out, because its manifest.json is missing or damaged")
            elif any(read_run(manifest.parent) for manifest in path.glob("*/manifest.json")):
                info(f"{path}: the runs in it are left out; use --folder {path} to see them")
    now = datetime.now(UTC)
    return sorted(
        (
            entry
            for entry in runs
            if (args.older is None or (now - entry.started).total_seconds() > args.older * DAY)
            and (not args.invalid or entry.state not in ("complete", "running"))
        ),
        key=lambda entry: (entry.started, entry.path.name),
    )


def _remove(args: Arguments) -> int:
    if not args.runs and args.older is None and not args.invalid and args.keep is None:
        raise UserError("no runs selected for removal; give runs, --older DAYS, --invalid or --keep N")
    runs = _select(args)
    if args.keep is not None:
        runs = runs[: max(len(runs) - args.keep, 0)]
    for entry in (entry for entry in runs if entry.state == "running"):
        info(f"{entry.path}: still running, or was killed; not removed (if nothing runs there, remove it by hand)")
    runs = [entry for entry in runs if entry.state != "running" and (not args.captures or entry.parts["captures"])]
    if not runs:
        print("no run to remove")
        return 0
    _refuse_nested([entry.path / "captures" if args.captures else entry.path for entry in runs])
    print("\n".join(_format_list(runs)))
    size = sum(entry.parts["captures"] if args.captures else entry.bytes for entry in runs)
    description = f"{len(runs)} run{'s' if len(runs) > 1 else ''}, {_format_bytes(size)}"
    if args.captures:
        description = f"the captures of {description}"
    if not args.yes and not _confirm(f"Remove {description}? [y/N] "):
        print("nothing was removed; answer y, or give --yes", file=sys.stderr)
        return FAILED
    remaining = [
        str(entry.path)
        for entry in runs
        if not _remove_folder(entry.path / "captures" if args.captures else entry.path)
    ]
    for path in remaining:
        info(f"{path}: could not be removed completely")
    print(f"removed {description}" if not remaining else f"removed {len(runs) - len(remaining)} of {len(runs)}")
    return FAILED if remaining else 0


def _refuse_nested(folders: Sequence[Path]) -> None:
    """Raises UserError if a run that was not selected would be removed with these folders."""
    selected = {folder.resolve() for folder in folders}
    for folder in folders:
        for inner in (Path(name) for name, _, _ in os.walk(folder)):
            if inner.resolve() not in selected and read_run(inner) is not None:
                raise UserError(f"{folder}: contains another run, {inner}; move that one, or remove it first")


def _confirm(question: str) -> bool:
    if not sys.stdin.isatty():
        return False
    try:
        return input(question).strip().lower() in ("y", "yes")
    except EOFError:
        return False


def _remove_folder(path: Path) -> bool:
    """Remove a folder without following links, and return whether it is gone."""
    try:
        shutil.rmtree(path)
    except OSError:
        return not path.exists() and not path.is_symlink()
    return True


def _format_list(runs: Sequence[RunInfo]) -> Iterator[str]:
    for entry in runs:
        yield (
            f"{entry.started.astimezone():%Y-%m-%d %H:%M}  {entry.state:<11}  {str(entry.manifest.get('world')):<7}  "
            f"{_format_bytes(entry.bytes):>8}  {entry.path}"
        )


def _format_sizes(runs: Sequence[RunInfo]) -> Iterator[str]:
    total = sum(entry.bytes for entry in runs)
    for name in PARTS:
        size = sum(entry.parts[name] for entry in runs)
        yield f"{name:<9} {_format_bytes(size):>8}  {size / total if total else 0:.0%}"
    rest = total - sum(sum(entry.parts.values()) for entry in runs)
    yield f"{'other':<9} {_format_bytes(rest):>8}  {rest / total if total else 0:.0%}"
    yield f"{'all':<9} {_format_bytes(total):>8}  {len(runs)} run{'' if len(runs) == 1 else 's'}"


def _format_details(entry: RunInfo) -> str:
    manifest = entry.manifest
    report = "report.html" if (entry.path / "report.html").is_file() else f"none; roamcast analyse {entry.path}"
    rows = {
        "state": entry.state,
        "world": manifest.get("world"),
        "started": manifest.get("started"),
        "ran": f"{manifest.get('ended')} s",
        "reason": manifest.get("reason"),
        "version": f"{manifest.get('roamcast')} {str(manifest.get('commit') or '')[:12]}".strip(),
        "size": _format_bytes(entry.bytes),
        "captures": _format_bytes(entry.parts["captures"]),
        "report": report,
    }
    return "\n".join(
        [
            str(entry.path),
            *(f"  {key:<9} {value}" for key, value in rows.items() if value not in (None, "")),
            *(f"  note      {note}" for note in entry.notes),
        ]
    )


def _as_strings(value: object) -> list[str]:
    return list(map(str, value)) if isinstance(value, list) else [str(value)] if value else []


def _to_json(entry: RunInfo) -> dict[str, object]:
    return {
        "path": str(entry.path),
        "state": entry.state,
        "world": entry.manifest.get("world"),
        "started": entry.started.isoformat(),
        "bytes": entry.bytes,
        "parts": entry.parts,
        "notes": entry.notes,
    }


def _format_bytes(size: int) -> str:
    return f"{size / 1e6:,.1f} MB" if size >= 100_000 else f"{size / 1e3:,.1f} kB"
