"""XML as a stream of elements with line numbers, in bounded memory (expat).

Entity declarations are refused, so nothing expands and no other file is opened. An element of the root's
namespace, or of none, has its plain name as its tag. Any other has a prefix, so no reader takes it for its own.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from xml.parsers import expat

from roamcast.mobility.io import values
from roamcast.mobility.io.textfile import MAX_LINE, FormatMismatch, TraceError, Truncated, open_bytes

MAX_DEPTH = 32  # elements
MAX_NAMES = 10_000  # distinct tags and attributes
MAX_TAG = 1 << 19  # bytes
_CHUNK = 1 << 16


@dataclass(slots=True)
class Element:
    """An XML element. `text` is complete once the element has closed, and empty if it has children."""

    path: Path
    line: int
    tag: str
    attributes: dict[str, str]
    parent: Element | None
    text: str = ""

    def require(self, attribute: str) -> str:
        """Return the value of an attribute. Raises TraceError if it is missing."""
        try:
            return self.attributes[attribute]
        except KeyError:
            raise TraceError(self.path, self.line, f"found <{self.tag[:40]}> without {attribute}; add it") from None

    def number(self, attribute: str | None = None) -> float:
        """Return an attribute, or else the text, as a finite number. Raises TraceError."""
        return values.number(self.path, self.line, self.require(attribute) if attribute else self.text)


def elements(
    path: Path, *, namespaces: str = "", fragment: bool = False, drop: bytes = b""
) -> Iterator[tuple[bool, Element]]:
    """Yield (True, element) when an element opens and (False, element) when it closes. Raises TraceError.

    Args:
        namespaces: A pattern for further namespaces whose elements get plain tags. An undeclared prefix is matched
            with its colon.
        fragment: Read a file without an XML declaration as if it were inside <fragment>, so that it needs no root.
        drop: A pattern for a known defect near the start of the file, which is removed.
    """
    parser = _Parser(path, namespaces)
    with open_bytes(path) as stream:
        chunk = stream.read(_CHUNK).removeprefix(b"\xef\xbb\xbf")
        chunk = re.sub(drop, b"", chunk, count=1)
        wrapped = fragment and not chunk.startswith(b"<?xml")
        if wrapped:
            chunk = b"<fragment>" + chunk
        while chunk:
            yield from parser.feed(chunk, False)
            chunk = stream.read(_CHUNK)
    yield from parser.feed(b"</fragment>" if wrapped else b"", True)


class _Parser:
    def __init__(self, path: Path, namespaces: str) -> None:
        self._path = path
        self._namespaces = re.compile(namespaces)
        self._scopes: list[tuple[int, dict[str, str]]] = []  # depth and attributes of open elements with an xmlns
        self._root_namespace = ""  # the root's namespace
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

    def feed(self, chunk: bytes, last: bool) -> list[tuple[bool, Element]]:
        self._events = []
        try:
            self._expat.Parse(chunk, last)
        except expat.ExpatError as error:
            if last and self._open:
                problem = "the XML ends before its closing tags; give the complete file"
                raise Truncated(self._path, error.lineno, problem) from None
            found = f"found malformed XML ({expat.ErrorString(error.code)})"
            raise FormatMismatch(self._path, error.lineno, f"{found}; correct it, or export it again") from None
        except LookupError, ValueError:
            raise self._error("found an unsupported encoding; save the file as UTF-8") from None
        self._fed += len(chunk)
        self._done = max(self._done, self._expat.CurrentByteIndex)
        if self._fed - self._done > MAX_TAG:
            raise self._error(f"found a tag or comment of more than {MAX_TAG >> 10} KiB; shorten it")
        if len(self._names) > MAX_NAMES:
            raise self._error(
                f"found more than {MAX_NAMES} different tags and attributes; check that it is the right file"
            )
        return self._events

    def _error(self, problem: str) -> TraceError:
        return TraceError(self._path, self._expat.CurrentLineNumber, problem)

    def _doctype(self, *_: object) -> None:
        raise self._error("found a DOCTYPE, whose entities could expand without limit; remove it")

    def _start(self, tag: str, attributes: dict[str, str]) -> None:
        if attributes and "xmlns" in "".join(attributes):
            self._scopes.append((len(self._open), attributes))
        prefix, _, name = tag.rpartition(":")
        namespace = self._namespace(prefix) if prefix or self._scopes else ""
        if not self._open:
            self._root_namespace = namespace
        if namespace and namespace != self._root_namespace and not self._namespaces.fullmatch(namespace):
            name = f"{prefix or 'foreign'}:{name}"
        self._enter(name, attributes)

    def _namespace(self, prefix: str) -> str:
        key = f"xmlns:{prefix}" if prefix else "xmlns"
        for _, attributes in reversed(self._scopes):
            if key in attributes:
                return attributes[key]
        return prefix and f"{prefix}:"

    def _enter(self, name: str, attributes: dict[str, str]) -> None:
        if len(self._open) == MAX_DEPTH:
            raise self._error(f"found elements nested more than {MAX_DEPTH} deep; check that it is the right file")
        parent = self._open[-1] if self._open else None
        element = Element(self._path, self._expat.CurrentLineNumber, name, attributes, parent)
        self._open.append(element)
        self._events.append((True, element))
        self._parts = []
        self._length = 0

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
            raise FormatMismatch(self._path, self._expat.CurrentLineNumber, "found text outside any element; remove it")
        if self._parts is not None:
            self._parts.append(text)
            self._length += len(text)
            if self._length > MAX_LINE:
                raise self._error(f"found more than {MAX_LINE >> 20} MiB of text in one element; split it")
