"""Exit codes, and the error that commands raise for bad input."""

from roamcast.errors import RoamcastError

FAILED = 1
USAGE_ERROR = 2  # bad input; nothing was started
INVALID = 3  # a run fell behind real time, or was disturbed by something outside its scenario
INTERRUPTED = 130


class UserError(RoamcastError):
    """An error that the user can fix. The message has one line per problem, and the exit code is 2."""
