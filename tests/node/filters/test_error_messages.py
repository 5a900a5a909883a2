"""An invalid filter is refused with its column and a fix."""

import pytest

from roamcast.node import filters

ERRORS = {
    "a = 1 or b = 2": "column 7: found `or`; there is no `or`: subscribe once for each alternative",
    "color IN ('red', 'blue')": (
        "column 10: found `(`; there are no parentheses: join constraints with `and`, and write a list as `[1, 2]`"
    ),
    "name LIKE 'park%'": "column 6: found `LIKE`; write `prefix`, `suffix` or `contains`",
    "value BETWEEN 1 AND 5": "column 7: found `BETWEEN`; write `>=` and `<=`, joined with `and`",
    "sensors/room/#": (
        "column 8: found `/room/#`, which is not a name, operator or value; this is an MQTT topic, but events "
        'have attributes; for an attribute called topic, write `topic prefix "sensors/room/"`'
    ),
    "value >": 'column 8: found the end; expected a value: "text", a number, true, false or 0x...',
    "value = 9007199254740993.0": (
        "column 9: found `9007199254740993.0`, which has more digits than a number can hold; write "
        "9007199254740992.0, its nearest value"
    ),
    "open < true": "column 1: found true or false for `<`; expected a number, text or bytes",
}


@pytest.mark.parametrize("text", ERRORS)
def test_an_error_names_the_column_and_a_fix(text):
    with pytest.raises(filters.FilterError) as refused:
        filters.parse(text)
    assert str(refused.value) == ERRORS[text]


def test_an_mqtt_topic_is_translated_to_a_filter():
    with pytest.raises(filters.FilterError) as error:
        filters.parse("a/#")
    assert 'topic prefix "a/"' in str(error.value)
