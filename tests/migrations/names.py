"""The names that the reference shows, which users' programs and files may hold."""

import re
from fnmatch import fnmatchcase
from pathlib import Path

from tests.support.stored import STORED

ROOT = Path(__file__).parents[2]
RELEASED_NAMES = STORED / "names.txt"  # its first line is the release
SEPARATOR = " > "
# On these pages, a heading names what the entries below it belong to. Elsewhere it only groups them.
_OWNERS = {
    "api": r"### (roamcast\.\S+)",
    "commands": r"#+ (roamcast .+)",
    "records": r"### (\w+)$",
    "scenario": r"## (\[\S+\])",
    "strategies": r"### (roamcast\.\S+)",
    "tables": r"###? ([a-z_]+)$",
}
_CONTINUES = {"parts": "strategies"}  # a name may move between these pages
# The section of BaseStrategy says that its members are those of Part.
_PART, _BASE_STRATEGY = "roamcast.node.parts.Part", "roamcast.node.strategies.strategy.BaseStrategy"
_PROSE = ("glossary", "papers")
_SIGNATURE = re.compile(r"^```text\n\w+(\(.*?)\n```", re.DOTALL | re.MULTILINE)
_MEMBER = re.compile(r"- `(?:async )?\**(\w+)(\(.*?\))?(?: -> [^`]*)?`:")
_FIELD = re.compile(r"(\w+): \S")  # of a named tuple
_PARAMETER = re.compile(r"(?:\(|,\s+)\**([a-z_]\w*)(?=[=,)])")


def shown_names(reference):
    """Return the names in a folder of reference pages, each after its page and its owners."""
    names = set()
    for page in reference.rglob("*.md"):
        if page.stem in _PROSE:
            continue
        for section in re.split(r"^(?=##+ )", page.read_text(encoding="utf-8"), flags=re.MULTILINE):
            stem = _CONTINUES.get(page.stem, page.stem)
            owner = re.match(_OWNERS.get(stem, "(?!)"), section.partition("\n")[0])
            scope = (stem, owner[1]) if owner else (stem,)
            paths = [(), *_api_names(section)] if owner else []
            paths += [(name,) for name in _table_names(section)]
            names.update(SEPARATOR.join(scope + path) for path in paths)
    return names | {name.replace(_PART + SEPARATOR, _BASE_STRATEGY + SEPARATOR) for name in names}


def _table_names(section):
    """Yield the code in the first column of each table. For a command, yield its options without their values."""
    for cell in re.findall(r"^\| (`.*?) \|", section, re.MULTILINE):
        for code in re.findall(r"`([^`]+)`", cell):
            if section.lstrip("# ").startswith("roamcast "):
                yield from re.findall(r"(?<!\S)--?\w[\w-]*", code)
            else:
                yield code


def _api_names(section):
    for signature in _SIGNATURE.findall(section):
        yield from ((name,) for name in _PARAMETER.findall(signature.partition(" -> ")[0]))
    for line in section.splitlines():
        if member := _MEMBER.match(line):
            yield (member[1],)
            yield from ((member[1], name) for name in _PARAMETER.findall(member[2] or ""))
        elif field := _FIELD.match(line):
            if field[1].islower():
                yield (field[1],)


def unexplained(vanished, changes):
    """Return those `vanished` names that the text `changes` does not give as code, in which * is a wildcard.

    A name that is given also accounts for all that belongs to it, as a table does for its columns.
    """
    codes = re.findall(r"`([^`]+)`", " ".join(changes.split()))
    words = {word for code in codes for word in re.findall(r"[\w*-]*\w[\w*-]*", code)}

    def is_given(name):
        own = name.rpartition(SEPARATOR)[2]
        last_word = re.findall(r"[\w-]+", own)[-1:]  # of a dotted name or a command
        return own in codes or any(fnmatchcase(last, word) for last in last_word for word in words)

    given = set(filter(is_given, vanished))
    return sorted(name for name in vanished - given if not name.startswith(tuple(one + SEPARATOR for one in given)))


def last_release():
    """Return the last release, and the names that its reference showed."""
    release, *names = RELEASED_NAMES.read_text(encoding="utf-8").splitlines()
    return release, set(names)


def lacking_upgrade_step():
    """Return the names of the last release that are gone, and that the changelog has not mentioned since."""
    release, names = last_release()
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    changes = changelog[: changelog.index(f"\n## {release} ")]
    return unexplained(names - shown_names(ROOT / "docs" / "reference"), changes)


def keep(release, reference):
    RELEASED_NAMES.write_text("\n".join([release, *sorted(shown_names(reference))]) + "\n", encoding="utf-8")
