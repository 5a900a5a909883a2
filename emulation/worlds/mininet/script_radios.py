"""Our medium under the radios of a script's network. A host's radio has the host's number, and all others follow.

The script decides the signals, and the kernel each frame's channel, rates and retries. The medium adds channel access,
interference and fading.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from roamcast import mobility
from roamcast.emulation import addresses
from roamcast.emulation.realtime.medium.carrier import Layout, Power, RadioModel
from roamcast.emulation.realtime.plan import CarrierContext, Plan
from roamcast.emulation.worlds.hwsim import frames
from roamcast.emulation.worlds.hwsim.captures import AirCaptures
from roamcast.emulation.worlds.hwsim.devices import Radios
from roamcast.emulation.worlds.hwsim.radio_frame import RadioFrame
from roamcast.emulation.worlds.mininet import medium_socket
from roamcast.emulation.worlds.mininet.signals import SILENCE, Signals, Survey
from roamcast.topologies.scenario.schema.radio import TAIL, LogDistanceRadio

CHANNEL_WIDTH = 20.0  # MHz, over which a frame's power counts as spread evenly
NEGLIGIBLE = 15.0  # dB below the sensitivity, from which a signal no longer interferes


class ScriptDevices(Radios):
    """`Radios` that send as their kernel has planned, and that have any MAC addresses."""

    def __init__(self, survey: Survey, sends: Callable[[int, int], None], context: CarrierContext, power: Power):
        """`sends(radio, MHz)` is called for each frame, because only its frames show where a radio listens."""
        super().__init__([bytes.fromhex(address) for address in survey["addresses"]], 0, context, power)
        self._sends = sends
        self._owners = {bytes.fromhex(mac): radio for mac, radio in survey["macs"].items()}
        self._on_air = [host for host, interface in context.plan.interfaces.items() if not interface.wired]

    def captures(self, folder: Path, max_bytes: int | None) -> AirCaptures:
        self._captures = AirCaptures(folder, self._on_air, self._power, max_bytes)
        return self._captures

    def _from_radio(self, sender: int, sent: frames.Sent) -> RadioFrame:
        self._owners[sent.data[10:16]] = sender
        self._sends(sender, sent.frequency)
        frame = super()._from_radio(sender, sent)
        frame.plan(frames.attempts(sent.tries, sent.rate_flags, sent.frequency))
        return frame

    def _owner(self, address: bytes) -> int | None:
        return None if address[0] & 1 else self._owners.get(address, addresses.NOBODY)


class ScriptRadios(RadioModel):
    """Carries the frames from the start of the run to its end. `frequencies` has each radio's, in MHz."""

    def __init__(self, context: CarrierContext, signals: Signals) -> None:
        plan = context.plan
        assert plan.network is not None  # made by network.begin
        survey = plan.network.survey
        radios = survey["radios"]
        self.frequencies = np.array([radio["frequency"] for radio in radios])
        self._host_of = [radio["host"] for radio in radios]
        self._unused = set(survey["unused"])  # radios without an interface that is up
        self._down = set(plan.churn.late)  # hosts
        self._signals = signals
        self._applied = np.full(signals.power.shape, SILENCE), np.zeros(signals.power.shape)
        self._socket = medium_socket.open_in(plan.network.namespace)
        record = partial(_record_for_hosts, context.record, self._host_of)
        own = replace(context, endpoints=[self._socket.fileno()] * len(radios), record=record)
        off = [radio for radio in range(len(radios)) if not self._is_on(radio)]
        super().__init__(own, partial(ScriptDevices, survey, self._sends), _layout(plan, survey, signals, off))
        self._apply()

    def discard(self) -> None:
        """Take over only now: a station that gets no beacons while the nodes are prepared leaves its access point."""
        medium_socket.take_over(self._socket)

    def end(self) -> None:
        """Leave the radios to the kernel again, because a script goes on after `attach`."""
        super().end()
        self._socket.close()

    def follow(self, signals: Signals) -> None:
        self._signals = signals
        self._apply()

    def switch(self, host: int, action: Callable[[int], None], on: bool) -> None:
        """Switch all radios of a host with an `action` of the medium."""
        (self._down.discard if on else self._down.add)(host)
        for radio, owner in enumerate(self._host_of):
            if owner == host and radio not in self._unused:
                action(radio)

    def _is_on(self, radio: int) -> bool:
        return radio not in self._unused and self._host_of[radio] not in self._down

    def _sends(self, radio: int, frequency: int) -> None:
        if radio in self._unused:
            self._unused.remove(radio)
            if self._is_on(radio):
                self.air.host_up(radio)
        if self.frequencies[radio] != frequency:
            self.frequencies[radio] = frequency
            self._apply()

    def _apply(self) -> None:
        """Give the medium the links that have changed."""
        power, errors = on_channels(self._signals, self.frequencies)
        changed = np.argwhere((power != self._applied[0]) | (errors != self._applied[1])).tolist()
        self._applied = power, errors
        self.air.set_links([(a, b, 1.0 - float(errors[a, b]), -float(power[a, b])) for a, b in changed])


def on_channels(signals: Signals, frequencies: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the powers (dBm) and the shares of lost frames between radios on these frequencies (MHz).

    A radio decodes only its own channel, but senses an overlapping one, and suffers its interference.
    """
    apart = np.abs(frequencies[:, None] - frequencies)
    overlap = np.maximum(1.0 - apart / CHANNEL_WIDTH, math.ulp(0.0))
    power = signals.power + np.round(10 * np.log10(overlap))
    is_negligible = power < signals.sensitivity - NEGLIGIBLE - TAIL * signals.fading
    errors = np.where(apart == 0, signals.errors, 1.0)
    return np.where(is_negligible, SILENCE, power), np.where(is_negligible, 0.0, errors)


def _layout(plan: Plan, survey: Survey, signals: Signals, off: Sequence[int]) -> Layout:
    """Return radios that have no positions, and no links until `Medium.set_links`."""
    count = len(survey["radios"])
    radio = LogDistanceRadio(
        standard=survey["standard"],
        tx_power=0.0,
        sensitivity=signals.sensitivity,
        shadowing=0.0,
        fading=signals.fading,
        retries=frames.MAX_TRIES,
        rts_threshold=plan.scenario.radio.rts_threshold,
        queue=plan.scenario.radio.queue,
        carrier_sense=plan.scenario.radio.carrier_sense,
    )
    nowhere = [mobility.Trajectory(np.zeros(1), np.zeros((1, 2)))] * count
    no_links = mobility.LinkTable([], complete=True)
    movement = mobility.Movement(list(map(str, range(count))), nowhere, plan.scenario.run.duration, link_table=no_links)
    return Layout(movement, radio, {}, off)


def _record_for_hosts(record: Callable[..., None], host_of: Sequence[int | None], kind: str, **fields: Any) -> None:
    """Write a record of the medium with hosts in place of radios. The hosts' links are recorded by links.py."""
    if "congested" in fields:
        fields["congested"] = sorted({host for radio in fields["congested"] if (host := host_of[radio]) is not None})
    if "host" in fields:
        fields["host"] = host_of[fields["host"]]
    if "from" not in fields and fields.get("host", 0) is not None:
        record(kind, **fields)
