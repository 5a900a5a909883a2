"""Hints for syntax errors in filters: common operators of other languages, and MQTT topics."""

import re

from roamcast.node.filters.language import quoted

MAX_TOPIC_LENGTH = 200  # characters; a longer text is not repeated in a hint

# By the lowercase token at which parsing failed.
OPERATORS = {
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


def for_topic(text: str) -> str | None:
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
