"""Hints for syntax errors: suggests translations of filters written in SQL, MQTT, JSONPath, XPath or C."""

from __future__ import annotations

import re
from collections.abc import Callable

from roamcast.node.filters.language import is_plain_name, quoted

MAX_LENGTH = 200  # characters; longer filters get no hint

_NAME = r"[A-Za-z_][\w.-]*"
_VALUE = r"""(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|[-+]?[\d.]+(?:[eE][-+]?\d+)?|[\w.-]+)"""
Hint = str | Callable[[re.Match[str]], str]


def suggest(text: str) -> str | None:
    """Return the hint of the first rule that matches a malformed filter, or None."""
    if len(text) > MAX_LENGTH:
        return None
    for pattern, hint in _RULES:
        if match := pattern.search(text):
            return hint if isinstance(hint, str) else hint(match)
    return None


def _value(raw: str) -> str:
    """Translate a literal from another language."""
    if raw[0] == "'" == raw[-1] and len(raw) > 1:
        return quoted(raw[1:-1].replace("''", "'"))
    if raw[0] == '"' or re.fullmatch(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?", raw):
        return raw
    return raw.lower() if raw.lower() in ("true", "false") else quoted(raw)


def _name(raw: str) -> str:
    return raw if is_plain_name(raw) else quoted(raw)


def _choices(match: re.Match[str]) -> str:
    if re.fullmatch(r"\s*\d+\s*(?:-|\.\.)\s*\d+\s*", match["values"]):
        return "there are no ranges: write `>=` and `<=`, joined with `and`"
    values = ", ".join(map(_value, re.findall(_VALUE, match["values"])))
    if match["no"]:
        return f"there is no `not in`: write `{_name(match['name'])} != ...` for each value, joined with `and`"
    return f"write `{_name(match['name'])} in [{values}]`"


def _like(match: re.Match[str]) -> str:
    name, text = _name(match["name"]), _value(match["value"])[1:-1]
    if match["no"]:
        return "there is no `not`; use `!=`"
    inner = text.strip("%*")
    if re.search(r"[%*_?]", inner) or text in ("%", "*"):
        return (
            f'there are no patterns; write `{name} prefix "..."`, `suffix` or `contains`'
            if inner
            else f"write `{name} exists`"
        )
    begins, ends = text[:1] in "%*" and text != inner, text[-1:] in "%*" and text != inner
    op = "contains" if begins and ends else "prefix" if ends else "suffix" if begins else "="
    return f'write `{name} {op} "{inner}"`' + (", but case matters here" if match["any_case"] else "")


def _between(match: re.Match[str]) -> str:
    name = _name(match["name"])
    if match["no"]:
        return "there is no `not`: subscribe once with `<` and once with `>`"
    return f"write `{name} >= {_value(match['low'])} and {name} <= {_value(match['high'])}`"


def _null(match: re.Match[str]) -> str:
    if match["no"] or match["op"] in ("!=", "<>", "ne"):
        return f"there is no null: write `{_name(match['name'])} exists`"
    return "there is no null, and no filter can match a missing attribute"


_MIRRORED = {"<": ">", "<=": ">=", ">": "<", ">=": "<=", "=": "=", "==": "=", "!=": "!="}
_SYNONYMS = {
    "≥": ">=",
    "≤": "<=",
    "≠": "!=",
    "=~": "contains",
    "^=": "prefix",
    "$=": "suffix",
    "*=": "contains",
    "~=": "contains",
    "~": "contains",
    "===": "=",
    "!==": "!=",
    "eq": "=",
    "ne": "!=",
    "gt": ">",
    "ge": ">=",
    "lt": "<",
    "le": "<=",
    "is": "=",
    "equals": "=",
    "startswith": "prefix",
    "startwith": "prefix",
    "beginswith": "prefix",
    "endswith": "suffix",
    "endwith": "suffix",
    "includes": "contains",
    "matches": "contains",
    "regexp": "contains",
}
# ASCII only, so that every case-insensitive match is a key of the table.
_SYNONYM_WORD = "(?a:" + "|".join(op.replace("with", r"_?\s*with") for op in _SYNONYMS if op.isalpha()) + ")"
_REGEX_OPERATORS = ("=~", "~", "~=", "matches", "regexp")


def _synonym(match: re.Match[str]) -> str:
    op = re.sub(r"[\s_]", "", match["op"].lower())
    hint = f"write `{_name(match['name'])} {_SYNONYMS[op]} {_value(match['value'])}`"
    return (
        f"there are no patterns; `prefix`, `suffix` and `contains` take text as it is: {hint}"
        if op in _REGEX_OPERATORS
        else hint
    )


def _not(match: re.Match[str]) -> str:
    if match["value"]:
        opposite = {"=": "!=", "==": "!=", "!=": "=", "<": ">=", ">": "<=", "<=": ">", ">=": "<"}
        return f"there is no `not`: write `{_name(match['name'])} {opposite[match['op']]} {_value(match['value'])}`"
    return "there is no `not`: write `!=`"


def _topic(match: re.Match[str]) -> str:
    topic = match["topic"]
    literal = re.split(r"[#+*]", topic)[0]
    condition = f"prefix {quoted(literal)}" if literal != topic else f"= {quoted(topic)}"
    wider = "" if topic in (literal, f"{literal}#") else ", which matches more than the topic does"
    if literal == "":
        return f"this is an MQTT topic; write `*` to match every event{wider}"
    hint = f"for an attribute called topic, write `topic {condition}`{wider}"
    return f"this is an MQTT topic, but events have attributes; {hint}"


def _path(match: re.Match[str]) -> str:
    name = re.split(r"[./@\[\]'\"$]+", match["path"].strip("'\"]"))[-1]
    if match["path"].startswith("$"):  # JSONPath names nested values as we do
        name = ".".join(re.findall(r"[\w-]+", match["path"]))
    if not name or not is_plain_name(name):
        return 'this is a path into a document; write an attribute by its plain name, as in `kind = "temp"`'
    return f"this is a path into a document; write an attribute by its plain name: `{name} = ...`"


def _doubled_quote(match: re.Match[str]) -> str:
    return f"write a quote inside a string with a backslash, or use the other quotes: {_value(match.group())}"


def _rule(pattern: str, hint: Hint) -> tuple[re.Pattern[str], Hint]:
    return re.compile(pattern, re.IGNORECASE), hint


_WORD_START = r"(?<![\w.\"'-])"
_OUTSIDE_QUOTES = r"""^(?:[^"']|"[^"]*"|'[^']*')*?"""
_RULES = [
    _rule(r"[“”„‘’‚«»]", "these are typographic quotes; write plain ones: \"...\" or '...'"),
    _rule(r"^\s*[{\[]", 'this is JSON; write a filter as in `kind = "temp" and value > 30`'),
    _rule(r"^\s*select\b", 'this is an SQL query; write only what follows WHERE, as in `kind = "temp"`'),
    _rule(r"^\s*where\b\s*", "leave out the word `where`"),
    _rule(r"^\s*(?P<topic>[\w$+#*-]+(?:/[\w$+#*. -]*)+|#|\+)\s*$", _topic),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s*(?:=~|~|\s(?:matches|regexp?)\s)\s*/",
        "there are no patterns; `prefix`, `suffix` and `contains` take text as it is",
    ),
    _rule(
        rf"{_OUTSIDE_QUOTES}(?:^|\s)(?P<path>(?:\$|/{{1,2}}|@)\.?{_NAME}(?:[./]{_NAME})*|\$\[['\"]{_NAME}['\"]\])",
        _path,
    ),
    _rule(r"\w(?<!\bin)\[(\d+)\]", lambda match: f"write `.{match[1]}` in place of `[{match[1]}]`"),
    _rule(rf"{_WORD_START}(?P<name>{_NAME})\s+(?P<no>not\s+)?in\s*[({{](?P<values>[^()]*)(?:[)}}]|$)", _choices),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s*==?\s*(?P<value>[\w.-]+)\*",
        lambda match: f"write `{_name(match['name'])} prefix {quoted(match['value'])}`",
    ),
    _rule(r"'(?:[^'\\]|'')*''(?:[^'\\]|'')*'", _doubled_quote),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s+(?P<no>not\s+)?(?:(?P<any_case>i)?like|glob)\s+(?P<value>{_VALUE})", _like
    ),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s+(?P<no>not\s+)?between\s+(?P<low>{_VALUE})\s+and\s+(?P<high>{_VALUE})",
        _between,
    ),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s*(?P<op>is|eq|ne|==?|!=|<>)\s+(?P<no>not\s+)?(?:null|none|nil|undefined)\b",
        _null,
    ),
    _rule(
        rf"(?:^|\band)\s*exists\s*\(?\s*(?P<name>(?!exists\b){_NAME})",
        lambda match: f"write `{_name(match['name'])} exists`",
    ),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s+is\s+not\s+(?P<value>{_VALUE})",
        lambda match: f"write `{_name(match['name'])} != {_value(match['value'])}`",
    ),
    _rule(
        rf"{_WORD_START}(?:not\b|!)\s*\([^()]*(?:\band\b|&&)",
        "there is no `not`: subscribe once for the opposite of each constraint",
    ),
    _rule(
        rf"{_WORD_START}(?:not\b|!)\s*\(?\s*(?P<name>{_NAME})\s*(?P<op><=|>=|==|!=|=|<|>)\s*(?P<value>{_VALUE})", _not
    ),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s*:=\s*(?P<value>{_VALUE})",
        lambda match: f"`:=` is for `roamcast pub`; write `{_name(match['name'])} = {_value(match['value'])}`",
    ),
    _rule(
        rf"^\s*(?P<low>[-+\d.]+)\s*(?P<op><=?|>=?)\s*(?P<name>{_NAME})\s*(?P<op2><=?|>=?)\s*(?P<high>[-+\d.]+)\s*$",
        lambda match: (
            f"write `{_name(match['name'])} {_MIRRORED[match['op']]} {match['low']} and "
            f"{_name(match['name'])} {match['op2']} {match['high']}`"
        ),
    ),
    _rule(
        rf"^\s*(?P<value>[-+]?[\d.]+|'[^']*'|\"[^\"]*\")\s*(?P<op><=|>=|==|!=|=|<|>)\s*(?P<name>{_NAME})\s*$",
        lambda match: (
            f"the name comes first: write `{_name(match['name'])} {_MIRRORED[match['op']]} {_value(match['value'])}`"
        ),
    ),
    _rule(
        rf"{_WORD_START}(?P<name>{_NAME})\s*(?P<op>===|!==|=~|\^=|\$=|\*=|~=|~|≥|≤|≠)\s*(?P<value>{_VALUE})", _synonym
    ),
    _rule(rf"{_WORD_START}(?P<name>{_NAME})\s+(?P<op>{_SYNONYM_WORD})\s+(?P<value>{_VALUE})", _synonym),
    _rule(
        rf"^\s*(?P<name>[A-Za-z_][\w.-]*):\s*(?P<value>{_VALUE})\s*$",
        lambda match: f"write `{_name(match['name'])} = {_value(match['value'])}`",
    ),
    _rule(rf"{_OUTSIDE_QUOTES}(?P<at>[,;]|(?<!&)&(?!&))\s*{_NAME}\s*[=<>!]", "join constraints with `and`"),
    _rule(rf"{_OUTSIDE_QUOTES}(?<!\|)\|(?!\|)", "there is no `or`: subscribe once for each alternative"),
]
