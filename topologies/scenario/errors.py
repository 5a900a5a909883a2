"""Error messages for scenarios and studies: one line per problem, with file, key, the value found and a hint."""

import difflib
import json
from collections.abc import Iterable
from pathlib import Path

from roamcast.errors import RoamcastError

type Finding = tuple[str, str, str]  # key, the value found, hint
MAX_REPORTED = 20
HOST_KEYS = ("host", "from", "to", "hosts", "link", "roam", "pairs")
MAX_LISTED = 32  # known words in one line
MAX_KEY_LENGTH = 64  # characters of one part of a key that are shown


class ScenarioError(RoamcastError):
    """An invalid scenario or study. `problems` has one line per problem, and the message shows the first ones."""

    def __init__(self, problems: Iterable[str], more: int = 0) -> None:
        """`more` counts further problems that are not described."""
        self.problems = [one_line(problem) for problem in problems]
        self.more = more
        lines = self.problems[:MAX_REPORTED]
        if more := more + len(self.problems) - len(lines):
            lines.append(f"and {more} more problem{'s' if more > 1 else ''}; fix these first")
        super().__init__("\n".join(lines))

    @classmethod
    def at(cls, path: Path | str, key: str, found: str, hint: str) -> ScenarioError:
        """Return the error for a single problem."""
        return cls([format_problem(path, key, found, hint)])


def one_line(text: str) -> str:
    """Escape line ends and control characters, as \\u001b: names and values come from files."""
    return text if text.isprintable() else "".join(c if c.isprintable() else json.dumps(c)[1:-1] for c in text)


def format_problem(path: Path | str, key: str, found: str, hint: str) -> str:
    """Return the line that describes one problem."""
    return f"{path}: {key}: found {found}; {hint}"


def close_matches(word: str, known: Iterable[str]) -> list[str]:
    return difflib.get_close_matches(word, known, 1, 0.55) if len(word) <= MAX_KEY_LENGTH else []


def did_you_mean(*words: str) -> str:
    return f"did you mean {alternatives(list(words))}?"


def suggest(word: str, known: Iterable[str]) -> str:
    """Return a hint with the closest known word, or with the list of known words."""
    known = list(known)
    if close := close_matches(word, known):
        return did_you_mean(close[0])
    shown = known[:MAX_LISTED]
    more = f" and {len(known) - len(shown)} more, in docs/reference/scenario.md" if len(known) > len(shown) else ""
    return f"known: {', '.join(shown)}{more}"


def key_text(location: Iterable[str | int]) -> str:
    """Return a location as a key such as `radio.links[2].loss`, without union tags."""
    text = ""
    for part in location:
        if isinstance(part, int):
            text += f"[{part}]"
        elif not part.startswith("<"):
            text += ("." if text else "") + (
                part if len(part) <= MAX_KEY_LENGTH else part[: MAX_KEY_LENGTH - 3] + "..."
            )
    return text or "the file"


def show(value: object) -> str:
    """Return a value in TOML-like notation, truncated to 60 characters."""
    try:
        text = json.dumps(value, ensure_ascii=False)
    except TypeError, ValueError:
        text = str(value)
    return text if len(text) <= 60 else text[:57] + "..."


def alternatives(words: list[str]) -> str:
    return " or ".join(f'"{word}"' for word in words)
