"""The error in a file that a scenario names."""

from roamcast.mobility import TraceError
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.topologies.scenario.errors import show


class InputError(Exception):
    """A file that a scenario names is invalid. `found` and `hint` are the parts of the error message."""

    def __init__(self, found: str, hint: str) -> None:
        super().__init__(f"{found}; {hint}")
        self.found = found
        self.hint = hint

    @classmethod
    def of_file(cls, error: TraceError, options_key: str) -> InputError:
        """Reword the error of a table's reader. `options_key` is the scenario's table with the reader's options."""
        found, _, hint = error.problem.partition("; ")
        name = error.path.name
        if not found.startswith("found "):
            return cls(f"{show(name)}: {found}", hint)
        place = f"line {error.line} of {name}" if error.line else name
        return cls(f"{found.removeprefix('found ')} in {place}", hint + options_hint(hint, options_key))


def options_hint(problem: str, options_key: str) -> str:
    """Return a remark on the scenario's table for a reader's option that a message names, or nothing."""
    return f" (in [{options_key}])" if any(f"{option} = " in problem for option in (*TABLE_OPTIONS, "max_gap")) else ""
