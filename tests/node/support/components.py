"""Finds a component that an extension has added to a broker."""


def component(broker, cls):
    """Return the broker's component of this class, or None."""
    return next((one for one in broker.core.components if isinstance(one, cls)), None)
