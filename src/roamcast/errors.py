"""The base class of the errors that are reported to users."""


class RoamcastError(Exception):
    """An error that the user can fix. The message has one line per problem, and says what would work."""
