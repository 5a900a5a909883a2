"""XML as a stream of elements with line numbers, in bounded memory (expat).

Entity declarations are refused, so nothing expands and no other file is opened. An element of the root's
namespace, or of none, has its plain name as its tag. Any other has a prefix, so no reader takes it for its own.
A reader with a `Shape` sees only the elements that it names there, and all else is counted as unread.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from xml.parsers import expat

from roamcast.mobility.io import values
from roamcast.mobility.io.textfile import MOST_LINE, NotUnderstood, TraceError, Truncated, open_bytes
from roamcast.mobility.io.unread import Unread

MOST_DEPTH, MOST_NAMES, MOST_TAG = 32, 10_000, 1 << 19  # elements; distinct tags and attributes; bytes
_CHUNK = 1 << 16
_UNIT_KEYS = ("unit", "units", "uom")  # attributes that none of our formats has, but that would change a number
_OUR_UNITS = ("s", "seconds", "m", "meters", "metres")
_SCHEMA = re.compile(r"xmlns(:.*)?|xsi:(noNamespaceS|s)chemaLocation")  # attributes that any element may have
Aside = Callable[[int, str, str], None]  # takes the line, the kind and the text of what is no element


class _Rule:
    """What one element may hold, from words as in `Shape`."""

    def __init__(self, words: str, text: bool = False) -> None:
        marked = {sign: {word[1:] for word in words.split() if word[0] == sign} for sign in "@~!"}
        self.attributes, self.harmless, self.once, self.text = marked["@"], marked["~"], marked["!"], text
        self.children = {word.lstrip("~!") for word in words.split() if word[0] != "@"}


_LEAF = _Rule("", text=True)


class Shape:
    """All that a format reads or knows to be harmless.

    tags: for each element, what it may hold: `@attribute`, `child`, `!child` if only the first one counts, and `~child`
    if nothing in it matters. A child without an entry holds only text. The first entry is for the root.
    comments: a pattern for those that the format's tools write.
    foreign: a pattern for "NAMESPACE name" of the format's elements that may have another namespace than the root.
    The namespace of a prefix that is not declared is the prefix and its colon.
    records: elements that are told even inside a harmless one.
    """

    def __init__(self, tags: Mapping[str, str], comments: str = "", foreign: str = "", records: str = "") -> None:
        self.rules = {tag: _Rule(words) for tag, words in tags.items()}
        self.root = next(iter(self.rules.values()))
        self.comments = re.compile(comments, re.DOTALL)
        self.foreign = re.compile(foreign)
        self.records = frozenset(records.split())


@dataclass(slots=True)
class Element:
    """`text` is complete once the element has closed, and empty if it has children. `has_text` also holds for text
    between those."""

    path: Path
    line: int
    tag: str
    attributes: dict[str, str]
    parent: Element | None
    text: str = ""
    has_text: bool = False

    def need(self, attribute: str) -> str:
        """The value of an attribute. Raises TraceError if it is missing."""
        try:
            return self.attributes[attribute]
        except KeyError:
            raise TraceError(self.path, self.line, f"found <{self.tag[:40]}> without {attribute}; add it") from None

    def number(self, attribute: str | None = None) -> float:
        """An attribute, or else the text, as a finite number. Raises TraceError, also for a unit of its own."""
        for key in _UNIT_KEYS if self.attributes else ():
            if self.attributes.get(key, "m").lower() not in _OUR_UNITS:
                found = f"found <{self.tag[:40]}> in {values.quoted(self.attributes[key])}"
                raise TraceError(self.path, self.line, f"{found}; give times in s and lengths in m")
        return values.number(self.path, self.line, self.need(attribute) if attribute else self.text)


def elements(
    path: Path,
    shape: Shape | None = None,
    unread: Unread | None = None,
    fragment: bool = False,
    drop: bytes = b"",
    doubts: list[str] | None = None,
    aside: Aside = lambda *_: None,
) -> Iterator[tuple[bool, Element]]:
    """(True, element) when an element opens and (False, element) when it closes. Raises TraceError.

    shape: only its elements are yielded, and `unread` is told all else in the file.
    fragment: a file without an XML declaration may lack a root, and is read as if inside <fragment>.
    drop: a pattern for a known defect near the start of the file, which is removed.
    doubts: gets a sentence if a fragment stops within a line, since it has no closing tag to show that it is complete.
    aside: gets the comments and instructions, if there is no shape.
    """
    parser = _Shaped(path, shape, unread or Unread()) if shape else _Parser(path, aside)
    with open_bytes(path) as stream:
        chunk = stream.read(_CHUNK).removeprefix(b"\xef\xbb\xbf")
        chunk = re.sub(drop, b"", chunk, count=1)
        wrapped = fragment and not chunk.startswith(b"<?xml")
        if wrapped:
            chunk = b"<fragment>" + chunk
        while chunk:
            yield from parser.feed(chunk, False)
            ended, chunk = chunk.endswith((b"\n", b"\r")), stream.read(_CHUNK)
    if wrapped and not ended and doubts is not None:
        doubts.append("the last line has no line end, so the file may be truncated; add one if the file is complete")
    yield from parser.feed(b"</fragment>" if wrapped else b"", True)


class _Parser:
    def __init__(self, path: Path, aside: Aside) -> None:
        self._path, self._aside = path, aside
        self._scopes: list[tuple[int, dict[str, str]]] = []  # depth and attributes of open elements with an xmlns
        self._own = ""  # the root's namespace
        self._events: list[tuple[bool, Element]] = []
        self._open: list[Element] = []
        self._parts: list[str] | None = None  # the text since a start tag; None after an end tag
        self._names: dict[str, str] = {}
        self._fed = self._done = self._length = 0
        self._expat = expat.ParserCreate(intern=self._names)
        self._expat.buffer_text = True
        self._expat.StartElementHandler = self._start
        self._expat.EndElementHandler = self._end
        self._expat.CharacterDataHandler = self._text
        self._expat.StartDoctypeDeclHandler = self._doctype
        self._expat.CommentHandler = self._comment
        self._expat.ProcessingInstructionHandler = self._instruction

    def feed(self, chunk: bytes, last: bool) -> list[tuple[bool, Element]]:
        self._events = []
        try:
            self._expat.Parse(chunk, last)
        except expat.ExpatError as error:
            if last and self._open:
                problem = "the XML ends before its closing tags; give the complete file"
                raise Truncated(self._path, error.lineno, problem) from None
            found = f"found malformed XML ({expat.ErrorString(error.code)})"
            raise NotUnderstood(self._path, error.lineno, f"{found}; correct it, or export it again") from None
        except (LookupError, ValueError):
            raise self._error("found an unsupported encoding; save the file as UTF-8") from None
        self._fed += len(chunk)
        self._done = max(self._done, self._expat.CurrentByteIndex)
        if self._fed - self._done > MOST_TAG:
            raise self._error(f"found a tag or comment of more than {MOST_TAG >> 10} KiB; shorten it")
        if len(self._names) > MOST_NAMES:
            raise self._error(
                f"found more than {MOST_NAMES} different tags and attributes; check that it is the right file"
            )
        return self._events

    def _error(self, problem: str) -> TraceError:
        return TraceError(self._path, self._expat.CurrentLineNumber, problem)

    def _doctype(self, *_: object) -> None:
        raise self._error("found a DOCTYPE, whose entities could expand without limit; remove it")

    def _tell(self, kind: str, name: str) -> None:
        self._aside(self._expat.CurrentLineNumber, kind, name)

    def _comment(self, text: str) -> None:
        if text.strip():
            self._tell("comment", text.strip())

    def _instruction(self, target: str, _: str) -> None:
        if target != "xml-stylesheet":
            self._tell("instruction", target)

    def _start(self, tag: str, attributes: dict[str, str]) -> None:
        if attributes and "xmlns" in "".join(attributes):
            self._scopes.append((len(self._open), attributes))
        prefix, _, name = tag.rpartition(":")
        space = self._namespace(prefix) if prefix or self._scopes else ""
        if self._is_root(name):
            self._own = space
        if space and space != self._own and not self._is_ours(space, name):
            name = f"{prefix or 'foreign'}:{name}"
        self._enter(name, attributes)

    def _namespace(self, prefix: str) -> str:
        key = f"xmlns:{prefix}" if prefix else "xmlns"
        for _, attributes in reversed(self._scopes):
            if key in attributes:
                return attributes[key]
        return prefix and f"{prefix}:"

    def _is_root(self, name: str) -> bool:
        return not self._open

    def _is_ours(self, space: str, name: str) -> bool:
        """Whether an element of another namespace than the root's belongs to the format."""
        return False

    def _enter(self, name: str, attributes: dict[str, str]) -> None:
        if len(self._open) == MOST_DEPTH:
            raise self._error(f"found elements nested more than {MOST_DEPTH} deep; check that it is the right file")
        parent = self._open[-1] if self._open else None
        element = Element(self._path, self._expat.CurrentLineNumber, name, attributes, parent)
        self._open.append(element)
        self._events.append((True, element))
        self._parts, self._length = [], 0

    def _end(self, tag: str) -> None:
        element = self._open.pop()
        if self._scopes and self._scopes[-1][0] == len(self._open):
            self._scopes.pop()
        if self._parts:
            element.text = "".join(self._parts).strip()
        self._parts = None
        self._events.append((False, element))

    def _text(self, text: str) -> None:
        if len(self._open) == 1 and self._open[0].tag == "fragment" and text.strip():
            raise NotUnderstood(self._path, self._expat.CurrentLineNumber, "found text outside any element; remove it")
        if not text.isspace():
            self._open[-1].has_text = True
        if self._parts is not None:
            self._parts.append(text)
            self._length += len(text)
            if self._length > MOST_LINE:
                raise self._error(f"found more than {MOST_LINE >> 20} MiB of text in one element; split it")


class _Shaped(_Parser):
    """Passes on only the elements of a shape."""

    def __init__(self, path: Path, shape: Shape, unread: Unread) -> None:
        super().__init__(path, partial(unread.add, path))
        self._shape = shape
        self._rules: list[_Rule] = []  # of the open elements, down to one that is unknown or harmless
        self._parents: dict[str, Element] = {}  # a tag that counts once -> where it was last seen
        self._hidden = 0  # open elements that are not passed on

    def _tell(self, kind: str, name: str) -> None:
        if len(self._rules) == len(self._open):
            super()._tell(kind, name)

    def _is_root(self, name: str) -> bool:
        wrapped = len(self._open) == 1 and self._open[0].tag == "fragment"
        return not self._open or wrapped and self._shape.rules.get(name) is self._shape.root

    def _is_ours(self, space: str, name: str) -> bool:
        return name in self._rules[-1].harmless or bool(self._shape.foreign.fullmatch(f"{space[:200]} {name}"))

    def _enter(self, name: str, attributes: dict[str, str]) -> None:
        rule = None
        if not self._open:
            rule = self._shape.rules.get(name, self._shape.root)
        elif len(self._rules) < len(self._open):
            if name in self._shape.records and self._open[len(self._rules)].tag in self._rules[-1].harmless:
                super()._tell("element", name)
            self._hidden += 1
        elif name not in (outer := self._rules[-1]).children:
            self._tell("element", name)
            self._hidden += 1
        elif name in outer.once and self._parents.get(name) is self._open[-1]:
            self._tell("second element", name)
            self._hidden += 1
        elif name not in outer.harmless:
            rule = self._shape.rules.get(name, _LEAF)
            if name in outer.once:
                self._parents[name] = self._open[-1]
        if rule and not attributes.keys() <= rule.attributes:
            for key in attributes:
                if key not in rule.attributes and not _SCHEMA.fullmatch(key):
                    self._tell("attribute", key)
        super()._enter(name, attributes)
        if rule:
            self._rules.append(rule)
        elif self._hidden:
            self._events.pop()

    def _end(self, tag: str) -> None:
        super()._end(tag)
        del self._rules[len(self._open) :]
        if self._hidden:
            self._hidden -= 1
            self._events.pop()

    def _text(self, text: str) -> None:
        super()._text(text)
        if not text.isspace() and not self._rules[-1].text:
            self._tell("text", text.strip())

    def _comment(self, text: str) -> None:
        if not self._shape.comments.fullmatch(text.strip()):
            super()._comment(text)
