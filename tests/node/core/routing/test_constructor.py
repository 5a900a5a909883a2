"""Which plug-ins get the context as an argument."""

import sys

import pytest

from roamcast.node.core.routing.constructor import takes_context


@pytest.mark.parametrize(
    ("initializer", "expected"),
    [
        pytest.param(lambda self: None, False, id="plain"),
        pytest.param(lambda self, limit=3: None, False, id="optional"),
        pytest.param(lambda self, **options: None, False, id="keywords"),
        pytest.param(lambda self, context: None, True, id="required"),
        pytest.param(lambda self, *arguments: None, True, id="passed on"),
        pytest.param(lambda self, ctx=None: None, True, id="optional context"),
    ],
)
def test_an_initializer_gets_the_context_if_it_needs_an_argument_or_names_it(initializer, expected):
    assert takes_context(type("Plugin", (), {"__init__": initializer})) == expected


@pytest.mark.skipif(sys.version_info < (3, 14), reason="earlier Pythons evaluate annotations at once")
def test_an_annotation_may_name_what_only_a_type_checker_imports():
    class Plugin:
        def __init__(self, ctx: Context) -> None: ...  # noqa: F821

    assert takes_context(Plugin)
