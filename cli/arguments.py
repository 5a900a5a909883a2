"""The argument parser, and the options and value types that several commands share."""

import argparse
import json
import math
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from difflib import get_close_matches
from pathlib import Path
from typing import Any, NoReturn

from roamcast.cli.errors import UserError


class Parser(argparse.ArgumentParser):
    """An ArgumentParser that raises UserError instead of exiting, and refuses NaN, infinity and empty paths."""

    def __init__(self, prog: str, description: str | None = None, **options: Any) -> None:
        # With abbreviations, a mistyped option could turn into --allow-commands.
        super().__init__(prog, description=description, allow_abbrev=False, **options)
        self.register("type", float, _finite)
        self.register("type", Path, _path)
        self._negative_number_matcher = re.compile(r"-\.?\d")  # so that `--position -5,3` is not read as two options

    def error(self, message: str) -> NoReturn:
        raise UserError(f"{message.removeprefix('argument ')} (see `{self.prog} --help`)")


def walk(parser: argparse.ArgumentParser) -> Iterator[argparse.ArgumentParser]:
    """Yield a parser and, recursively, the parsers of its subcommands."""
    yield parser
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for subparser in action.choices.values():
                yield from walk(subparser)


def suggest(word: str, choices: Iterable[str]) -> str:
    """Return "; did you mean X?" for the closest choice, or "" if none is close."""
    matches = get_close_matches(word, set(choices), 1, 0.65)
    return f"; did you mean {matches[0]}?" if matches and matches[0] != word else ""


def add_verbosity(parser: argparse.ArgumentParser) -> None:
    """Add -q and -v."""
    group = parser.add_mutually_exclusive_group()
    group.add_argument("-q", "--quiet", action="store_true", help="print only results, warnings and errors")
    group.add_argument("-v", "--verbose", action="store_true", help="also print the duration of each stage")


def assignments(texts: Iterable[str], example: str, given: Mapping[str, object] = {}) -> dict[str, object]:
    """Parse each KEY=VALUE of --set, and add them to the values `given` by other options. Raises UserError."""
    from roamcast.node.schema.secret import PLACEHOLDER
    from roamcast.topologies import ScenarioError
    from roamcast.topologies.scenario.keys import has_secret, parse_value, split_key

    values = dict(given)
    for text in texts:
        key, equals, value = text.partition("=")
        key = key.strip()
        if not equals or not key or not all(key.split(".")):
            raise UserError(f"--set: found {json.dumps(text)}; give KEY=VALUE, such as {example}")
        if key in values:
            raise UserError(f"--set {key}: found its value twice; give it once")
        try:
            split_key(key)
            values[key] = parse_value(value.strip())
        except ScenarioError as error:
            raise UserError(f"--set: {error}") from None
        except ValueError:
            raise UserError(
                f"--set {key}: found {json.dumps(value)}; give a value as written in a scenario, such as 3, true, "
                "[1, 2] or a text"
            ) from None
    if has_secret(values):
        raise UserError(
            f"--set node.secret: found a secret, and other users can read arguments; "
            f'put it into the scenario, or give "{PLACEHOLDER}"'
        )
    return values


def number(minimum: float, maximum: float, description: str = "a number") -> Callable[[str], float]:
    """Return an argparse type for a float in a closed range. `description` names its unit in the error."""
    return _bounded(float, minimum, maximum, description)


def integer(minimum: int, maximum: int, description: str = "an integer") -> Callable[[str], int]:
    """Return an argparse type for an integer in a closed range."""
    return _bounded(int, minimum, maximum, description)


def _bounded[Number: (int, float)](
    kind: type[Number], minimum: Number, maximum: Number, description: str
) -> Callable[[str], Number]:
    def convert(text: str) -> Number:
        if minimum <= (value := kind(text)) <= maximum:
            return value
        raise argparse.ArgumentTypeError(f'found "{text}"; {description}, from {minimum:.15g} to {maximum:.15g}')

    convert.__name__ = kind.__name__  # for argparse's "invalid int value"
    return convert


def _finite(text: str) -> float:
    if not math.isfinite(value := float(text)):
        raise ValueError(text)
    return value


def _path(text: str) -> Path:
    if not text:  # an unset shell variable, which Path would read as the current folder
        raise ValueError(text)
    return Path(text)


def numbers(text: str) -> list[float]:
    """Parse comma-separated numbers, as the `type` of an option."""
    try:
        return [float(part) for part in text.strip("[]").split(",")]
    except ValueError:
        raise argparse.ArgumentTypeError(f"found {text!r}; expected numbers with commas between them") from None
