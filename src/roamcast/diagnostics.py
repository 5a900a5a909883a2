"""Warnings about scenarios and traces, as data.

A warning reports a consequence on which the user probably has to act. Malformed input raises an error instead, and
an applied default belongs in the summary of the input (CONTRIBUTING.md).
"""

from __future__ import annotations

from dataclasses import dataclass

# Each code with its meaning, from which the reference page is generated.
TRACE_CODES: dict[str, str] = {}

OBSTACLE_CODES: dict[str, str] = {}

SCENARIO_CODES: dict[str, str] = {}

CODES = TRACE_CODES | OBSTACLE_CODES | SCENARIO_CODES


@dataclass(frozen=True)
class Diagnostic:
    """One warning.

    Attributes:
        code: A key of `CODES`, such as "unused-key".
        key: The scenario key or the file position that the warning is about, such as "radio.range" or "walk.csv:12".
        message: The finding and its consequence.
        hint: The change that would help, or "".
    """

    code: str
    key: str
    message: str
    hint: str = ""

    def __post_init__(self) -> None:
        if self.code not in CODES:
            raise ValueError(f"unknown warning code {self.code!r}")

    def __str__(self) -> str:
        hint = f"; {self.hint}" if self.hint else ""
        return f"{self.key}: {self.message}{hint} [{self.code}]"
