"""The text form of filters, as users write it.

    filter     = "*" | constraint { "and" constraint }
    constraint = name ( comparison value | "exists" | "in" "[" value { "," value } "]" )
    comparison = "=" | "!=" | "<" | "<=" | ">" | ">=" | "prefix" | "suffix" | "contains"
    name       = a letter or _ followed by letters, digits and _ . : -     | text
    value      = text | number | "true" | "false" | bytes
    text       = "..." or '...' with the escapes \\" \\' \\\\ \\n \\r \\t \\uXXXX \\UXXXXXXXX
    number     = 30, -7, 2.5, 1e-3                 bytes = 0x and pairs of hex digits: 0xdeadbeef

Keywords are case-insensitive. A name that is a keyword, or has other characters, must be quoted: `"in" = 3`. `*` is the
filter without constraints, which matches every event. language.py defines the meaning.
"""

import re
from typing import NamedTuple, NoReturn

from roamcast.node.filters.language import ESCAPES, OPERATORS, WORDS, Constraint, Filter, FilterError, Value, quoted
from roamcast.node.schema.strict_parsing import loses_precision

MAX_TEXT = 65536  # characters read

_TOKEN = re.compile(
    r"""
      (?P<space>  \s+ )
    | (?P<text>   "(?:[^"\\]|\\.)*" | '(?:[^'\\]|\\.)*' )
    | (?P<bytes>  0[xX][0-9a-zA-Z_]* )
    | (?P<number> [-+]? (?: [0-9]+ (?:\.[0-9]*)? | \.[0-9]+ ) (?:[eE][-+]?[0-9]+)? (?![\w.]) )
    | (?P<word>   [A-Za-z_][A-Za-z0-9_.:-]* )
    | (?P<sign>   <= | >= | != | == | <> | && | \|\| | [=<>\[\],*()!] )
""",
    re.VERBOSE | re.DOTALL,
)
_ESCAPE = re.compile(r"\\(?:u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.))", re.DOTALL)
MAX_TOPIC_LENGTH = 200  # characters; a longer text is not repeated in a hint

# Hints for the operators of other languages, by the lowercase token at which parsing failed.
OPERATOR_HINTS = {
    "==": "write `=`",
    "<>": "write `!=`",
    "&&": "write `and`",
    "!": "write `!=`, or subscribe without it",
    "||": "there is no `or`: subscribe once for each alternative",
    "or": "there is no `or`: subscribe once for each alternative",
    "not": "there is no `not`: write `!=`",
    "(": "there are no parentheses: join constraints with `and`, and write a list as `[1, 2]`",
    "like": "write `prefix`, `suffix` or `contains`",
    "between": "write `>=` and `<=`, joined with `and`",
}
_TOPIC = re.compile(r"[\w$+#*-]+(?:/[\w$+#*. -]*)+|#|\+")


class Token(NamedTuple):
    kind: str  # a group of _TOKEN, or "end"
    text: str
    column: int  # from 1

    @property
    def word(self) -> str:
        """The keyword or symbol in lowercase; empty for values."""
        return self.text.lower() if self.kind in ("word", "sign") else ""


def parse(text: str) -> Filter:
    """Parse a filter. Raises FilterError with the column, the offending token and a hint."""
    try:
        return _Parser(_tokens(text)).filter()
    except _SyntaxError as error:
        raise FilterError(f"{error.found}; {topic_hint(text) or error.hint}") from None


class _SyntaxError(FilterError):
    """A syntax error, whose hint `parse` may replace with a more specific one."""

    def __init__(self, found: str, hint: str) -> None:
        super().__init__(f"{found}; {hint}")
        self.found = found
        self.hint = hint


def _tokens(text: str) -> list[Token]:
    if len(text) > MAX_TEXT:
        raise FilterError(f"found a filter of {len(text)} characters; expected at most {MAX_TEXT}")
    tokens = []
    position = 0
    while position < len(text):
        found = _TOKEN.match(text, position)
        if not found:
            if text[position] in "\"'":
                raise _SyntaxError(
                    f"column {position + 1}: found a string without a closing {text[position]}",
                    f"write {text[position]} at its end",
                )
            start = text[position:].split(maxsplit=1)[0]
            raise _SyntaxError(
                f"column {position + 1}: found `{start[:40]}`, which is not a name, operator or value",
                "quote strings and names with special characters",
            )
        kind = str(found.lastgroup)  # every alternative is a group
        if kind != "space":
            tokens.append(Token(kind, found.group(), position + 1))
        position = found.end()
    tokens.append(Token("end", "", len(text) + 1))
    return tokens


class _Parser:
    def __init__(self, tokens: list[Token]) -> None:
        self._tokens = tokens
        self._position = 0

    def filter(self) -> Filter:
        if self._peek().word == "*":
            self._take()
            self._expect_end("the end, because `*` is a whole filter")
            return Filter()
        constraints = [self._constraint()]
        while self._peek().word == "and":
            self._take()
            constraints.append(self._constraint())
        self._expect_end("`and` or the end")
        return Filter(constraints)

    def _constraint(self) -> Constraint:
        start = self._peek()
        name = self._name()
        if self._peek().word not in OPERATORS:
            self._fail(f"one of {' '.join(OPERATORS)}")
        op = self._take().word
        values = []
        if op == "in":
            values = self._choices()
        elif op != "exists":
            values = [self._value()]
        try:
            return Constraint(name, op, values)
        except FilterError as error:
            raise FilterError(f"column {start.column}: {error}") from None

    def _name(self) -> str:
        token = self._peek()
        if token.kind == "text":
            return _unquoted(self._take())
        if token.kind == "word" and token.text.endswith(":"):
            self._fail(f'a name that does not end in `:` (put it in quotes if you mean one: "{token.text}")')
        if token.kind == "word" and token.word not in WORDS:
            return self._take().text
        if token.kind == "word":
            self._fail(f'the name of an attribute (put it in quotes if you mean one: "{token.text}")')
        self._fail("the name of an attribute" + ("" if self._position else ", or `*` for all events"))

    def _choices(self) -> list[Value]:
        if self._peek().word != "[":
            self._fail("`[`, as in [1, 2]")
        self._take()
        values = [self._value()]
        while self._peek().word == ",":
            self._take()
            values.append(self._value())
        if self._peek().word != "]":
            self._fail("`,` or `]`")
        self._take()
        return values

    def _value(self) -> Value:
        token = self._peek()
        if token.kind == "text":
            return _unquoted(self._take())
        if token.kind == "number":
            return _number(self._take())
        if token.kind == "bytes":
            return _bytes(self._take())
        if token.word in ("true", "false"):
            return self._take().word == "true"
        hint = f' (put text in quotes: "{token.text}")' if token.kind == "word" else ""
        self._fail(f'a value: "text", a number, true, false or 0x...{hint}')

    def _peek(self) -> Token:
        return self._tokens[self._position]

    def _take(self) -> Token:
        self._position += 1
        return self._tokens[self._position - 1]

    def _expect_end(self, expected: str) -> None:
        if self._peek().kind != "end":
            self._fail(expected)

    def _fail(self, expected: str) -> NoReturn:
        token = self._peek()
        found = "found the end" if token.kind == "end" else f"found `{token.text[:40]}`"
        hint = OPERATOR_HINTS.get(token.word) or f"expected {expected}"
        raise _SyntaxError(f"column {token.column}: {found}", hint)


def _unquoted(token: Token) -> str:
    def plain(escape: re.Match[str]) -> str:
        short, long, letter = escape.groups()
        where = f"column {token.column + 1 + escape.start()}"
        if letter is not None:
            if letter not in ESCAPES:
                known = r"\" \' \\ \n \r \t \uXXXX"
                raise FilterError(f"{where}: found `\\{letter}`, which is not an escape; use {known}")
            return ESCAPES[letter]
        code = int(short or long, 16)
        if code > 0x10FFFF or 0xD800 <= code < 0xE000:
            raise FilterError(
                f"{where}: found `{escape.group()}`, which is not a character; expected a code point "
                "outside D800 to DFFF, up to 10FFFF"
            )
        return chr(code)

    return _ESCAPE.sub(plain, token.text[1:-1])


def _number(token: Token) -> int | float:
    found = f"column {token.column}: found `{token.text[:40]}`"
    if len(token.text) > 400:
        raise FilterError(f"{found}, a number of {len(token.text)} characters; expected at most 400")
    if re.match(r"[-+]?0[0-9]", token.text):  # a code, an octal number, or the 000 of `in [1,000]`
        raise FilterError(
            f"{found}, with a leading zero; write a number without it and without commas, or a quoted string"
        )
    try:
        return int(token.text)
    except ValueError:
        value = float(token.text)
    if value == 0.0 and re.search("[1-9]", re.split("[eE]", token.text)[0]):
        raise FilterError(f"{found}, which is too close to 0 to represent; write 0")
    if loses_precision(token.text):
        raise FilterError(f"{found}, which has more digits than a number can hold; write {value!r}, its nearest value")
    return value


def _bytes(token: Token) -> bytes:
    try:
        return bytes.fromhex(token.text[2:])
    except ValueError:
        raise FilterError(
            f"column {token.column}: found `{token.text[:40]}`, which is not bytes; "
            "write pairs of hex digits, as in 0xdeadbeef"
        ) from None


def topic_hint(text: str) -> str | None:
    """Return a hint with the closest filter if the text is an MQTT topic, or else None."""
    topic = text.strip()
    if len(topic) > MAX_TOPIC_LENGTH or not _TOPIC.fullmatch(topic):
        return None
    literal = re.split(r"[#+*]", topic)[0]
    condition = f"prefix {quoted(literal)}" if literal != topic else f"= {quoted(topic)}"
    wider = "" if topic in (literal, f"{literal}#") else ", which matches more than the topic does"
    if literal == "":
        return f"this is an MQTT topic; write `*` to match every event{wider}"
    hint = f"for an attribute called topic, write `topic {condition}`{wider}"
    return f"this is an MQTT topic, but events have attributes; {hint}"
