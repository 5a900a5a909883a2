"""Exit codes, the error that commands raise for bad input, and the wording of the API's errors for the command."""

import re

from roamcast.errors import RoamcastError

FAILED = 1
USAGE_ERROR = 2  # bad input; nothing was started
INVALID = 3  # a run fell behind real time, or was disturbed by something outside its scenario
INTERRUPTED = 130

_FLAG_NAMES = {
    "other": "with",  # a keyword of Python cannot name an argument
    "addresses": "address",
}
_CALLS = {"`client.advertise(FILTER)`": "--advertise FILTER", "`client.set_position(x, y)`": "--position X,Y"}
_ARGUMENT = re.compile(r'`(?:run\.)?(?P<name>[a-z_]+)=(?:True|"(?P<value>[\w.]+)")?`')


class UserError(RoamcastError):
    """A command's own arguments or input are invalid."""


class Restart(BaseException):
    """Asks the entry point to run the same command in a new interpreter, which will load a new compiled build."""


def with_flags(message: str) -> str:
    """Rewrite the Python arguments in a message as flags: `keep="records"` becomes --keep records."""

    def flag(argument: re.Match[str]) -> str:
        name = _FLAG_NAMES.get(argument["name"], argument["name"]).replace("_", "-")
        return f"--{name} {argument['value']}" if argument["value"] else f"--{name}"

    for call, option in _CALLS.items():
        message = message.replace(call, option)
    return _ARGUMENT.sub(flag, message)
