"""The two levels of an analysis's notes.

A plain string is a warning: the user probably has to act, or a number is unreliable. An `Info` describes a healthy
run. Events that protocols meet in normal operation are neither; they are metrics (`facts.Protocol`).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from roamcast.diagnostics import Diagnostic


class Info(str):
    """A note that needs no action. Only the full table and the details of the report show it."""


def as_notes(items: Iterable[Diagnostic | str]) -> list[str]:
    """Return diagnostics as notes."""
    return [item if isinstance(item, str) else Info(item) if item.level == "info" else str(item) for item in items]


def warnings(notes: Iterable[str]) -> list[str]:
    """Return the notes that are warnings."""
    return [note for note in notes if not isinstance(note, Info)]


def format_note(note: str) -> str:
    """Return the note with its level as a prefix."""
    return f"{'note' if isinstance(note, Info) else 'warning'}: {note}"


def of_summary(summary: Mapping[str, Any]) -> list[str]:
    """Return the notes of a summary.json, with their levels."""
    return [Info(note) if note in summary.get("infos", ()) else str(note) for note in summary["notes"]]


def merge(runs: list[tuple[str, list[str]]]) -> list[str]:
    """Merge the notes of (name, notes) pairs. A note that all runs share appears once; the others name their run."""
    shared = [note for note in runs[0][1] if all(note in notes for _, notes in runs)]
    return shared + [type(note)(f"{name}: {note}") for name, notes in runs for note in notes if note not in shared]


def of_fidelity(fidelity: Mapping[str, Any]) -> list[str]:
    """Return the notes in a manifest's table `fidelity`. In virtual time, the first one only describes the clock."""
    notes = [str(note) for note in fidelity["notes"]] if isinstance(fidelity.get("notes"), list) else []
    return [*map(Info, notes[:1]), *notes[1:]] if fidelity.get("virtual_time") else notes
