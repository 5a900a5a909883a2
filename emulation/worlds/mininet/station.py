"""Preparing a Mininet-WiFi station to act as a host."""

import os
from contextlib import suppress

from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import interface_captures

FREQUENCY = 2412  # MHz: channel 1, which is Mininet-WiFi's default


def make(plan: Plan, host: int) -> int:
    """Enter the station, and wait until it has joined its network. Raises NotJoined, SnifferError and OSError.

    Returns the descriptor of a capture ring in a script's network. Otherwise the descriptor carries nothing, because
    all radios share one socket.
    """
    assert plan.network is not None  # made by network.begin
    namespace = plan.network.stations[host]
    os.setns(namespace, os.CLONE_NEWNET)
    if (interface := plan.interfaces.get(host)) is None:
        radio.join(plan, host, FREQUENCY)
        return namespace
    with suppress(radio.NotJoined):  # it may reach an access point later
        for name in [*interface.radios, interface.name]:
            radio.await_carrier(name, radio.JOIN_TIMEOUT)
    return interface_captures.open_interface(interface.name)
