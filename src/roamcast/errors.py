"""The base class of the errors that are reported to users.

A message names an argument as Python passes it, in backticks: `out=`, `keep="records"` or `virtual_time=True`. The
command prints these as its flags (cli/errors.py).
"""


class RoamcastError(Exception):
    """The base of all errors that a user can fix. The message has one line per problem, and says what would work."""
