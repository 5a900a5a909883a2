"""Notes on the radio: how far it reaches, and values of another unit."""

from __future__ import annotations

import math
from collections.abc import Iterator

from roamcast.mobility import TraceError
from roamcast.mobility.models import Model
from roamcast.node.schema import config
from roamcast.node.schema.air import DSSS, OFDM, SLOW_RATE
from roamcast.topologies.lint import mobility
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.radio import LINK_EXISTS, TAIL, LogDistanceRadio, UnitDiskRadio, link_exists

MOST_APART = 0.1  # share of the base rate's range by which the data rate's may be shorter without a word
WIDE = 5.0  # times the diagonal of all places: then the range is no m, or the places are none
FAR_REFERENCE = 10.0  # m
MOST_MARGIN = 15.0  # dB above the sensitivity; if a link is weak even there, most are
WAITS = ("request_wait", "join_wait", "channel_give_up")  # keys of [node]: how long a host waits for an answer


def half_range(radio: LogDistanceRadio, sensitivity: float) -> float:
    """Distance (m) within which more than half of the frames are received, over all shadowing and fading."""
    margin = radio.tx_power - radio.reference_loss - sensitivity
    return float(radio.reference_distance * 10.0 ** (max(margin, 0.0) / (10.0 * radio.exponent)))


def farthest(radio: UnitDiskRadio | LogDistanceRadio) -> tuple[float, str]:
    """Distance (m) beyond which almost no frame is received, and the words for it."""
    if not isinstance(radio, LogDistanceRadio):
        return radio.range, f"radio.range = {radio.range:g} m"
    most = half_range(
        radio, min(radio.sensitivity, radio.data_sensitivity) - TAIL * math.hypot(radio.shadowing, radio.fading)
    )
    return most, f"almost nothing is received beyond {most:.0f} m"


def _reach(scenario: Scenario) -> Iterator[str]:
    radio = scenario.radio
    if not isinstance(radio, LogDistanceRadio):
        return
    if radio.reference_distance > FAR_REFERENCE:
        yield (
            f"radio.reference_distance: {radio.reference_distance:g} m: closer hosts are received no more "
            "strongly than at that distance; give reference_loss at 1 m, unless you mean this"
        )
    if radio.tx_power - radio.reference_loss < radio.sensitivity:
        yield (
            f"radio.tx_power: {radio.tx_power:g} dBm less reference_loss = {radio.reference_loss:g} dB is below "
            f"sensitivity = {radio.sensitivity:g} dBm: most broadcasts are lost at any distance"
        )
        return
    base, data = half_range(radio, radio.sensitivity), half_range(radio, radio.data_sensitivity)
    where = " in the open; obstacles shorten the range" if radio.obstacles else ""
    if radio.carrier_sense:
        where += f"; hosts wait for each other's frames, and frames collide, up to {farthest(radio)[0]:.0f} m"
    if round(base) == round(data):
        yield f"radio: half of the frames are received at {base:.0f} m{where}"
    else:
        yield (
            f"radio: half of the broadcasts ({radio.base_rate / 1e6:g} Mbit/s) are received at {base:.0f} m, half of "
            f"the unicasts ({radio.data_rate / 1e6:g} Mbit/s) at {data:.0f} m{where}"
        )
    if data < base * (1.0 - MOST_APART):
        yield (
            f"radio.data_sensitivity: {radio.data_sensitivity:g} dBm with sensitivity = {radio.sensitivity:g}: "
            f"beacons make neighbors between {data:.0f} and {base:.0f} m whom few unicasts reach (a gray zone, "
            "docs/worlds.md); leave it out, unless that is what you study"
        )


def _wide(scenario: Scenario) -> Iterator[str]:
    """A range many times as long as anybody can be away from anybody."""
    radio, motion = scenario.radio, scenario.mobility
    reach = half_range(radio, radio.sensitivity) if isinstance(radio, LogDistanceRadio) else radio.range
    try:
        size = math.hypot(*(motion.area if isinstance(motion, Model) else mobility.extent(scenario.movement())))
    except TraceError:  # it was there when the scenario was checked; who starts the run will be told
        return
    if len(scenario.names) > 1 and size >= mobility.SMALL and reach > WIDE * size and scenario.obstacles is None:
        yield (
            f"{'radio' if isinstance(radio, LogDistanceRadio) else 'radio.range'}: {reach:.5g} m, and no two hosts "
            f"are ever more than {size:.4g} m apart: all "
            "hear each other at all times; ranges and places are in m"
        )


def _radio(scenario: Scenario) -> Iterator[str]:
    radio = scenario.radio
    if radio.loss >= 1:
        yield "radio.loss: 1, so no frame is received except on radio.links with a lower loss; use a share below 1"
    for key, loss in (("loss", radio.loss), *((f"links[{k}]", link.loss) for k, link in enumerate(radio.links))):
        if loss < 1 and not link_exists(1 - loss):
            yield (
                f"radio.{key}: a loss of {loss:g} lets fewer than {LINK_EXISTS:.0%} of the frames through, so the "
                "records and the physical bound count no link there"
            )
    if radio.delay >= scenario.run.deadline:
        yield (
            f"radio.delay: {radio.delay:g} s with run.deadline = {scenario.run.deadline:g}, so no event is in "
            "time; use a longer deadline or a shorter delay"
        )
    used = config.keys()["tree"].choices[scenario.node.tree].keys
    waits = [(getattr(scenario.node, key), key) for key in WAITS if key in used]
    patience, key = min(waits, default=(math.inf, ""))
    if 2.0 * radio.delay >= patience:
        yield (
            f"radio.delay: {radio.delay:g} s each way, but a host waits only node.{key} = {patience:g} s for an "
            "answer, so a tree hardly grows; expected a delay in s"
        )
    for key in ("base_rate", "data_rate"):
        if getattr(radio, key) < SLOW_RATE:
            yield (
                f"radio.{key}: {getattr(radio, key):g} bit/s, so 100 bytes take "
                f"{800 / getattr(radio, key):.2g} s; expected a rate in bit/s"
            )
    world = scenario.run.world
    standard, rates = ("802.11g", (*DSSS, *OFDM)) if world == "mininet" else ("802.11a", OFDM)
    for key in ("base_rate", "data_rate") if world == "hwsim" else ("base_rate",) if world == "mininet" else ():
        if (rate := getattr(radio, key)) not in rates:
            sent = max((known for known in rates if known <= rate), default=rates[0])
            then = "take the airtime of this rate, but captures and `iw` show" if world == "hwsim" else "are sent at"
            yield f"radio.{key}: {rate:g} bit/s is not a rate of {standard}; frames {then} {sent:g} bit/s"
    if radio.data_rate < radio.base_rate:
        yield (
            f"radio.data_rate: {radio.data_rate:g} bit/s, slower than base_rate = {radio.base_rate:g}; "
            "radios send broadcasts at their lowest rate"
        )
    for k, link in enumerate(radio.links):
        if link.loss == radio.loss:
            yield f"radio.links[{k}]: loss = {link.loss:g}, the same as radio.loss, so it has no effect; leave it out"


def _warning(scenario: Scenario) -> Iterator[str]:
    """Whether make before break gets an early warning."""
    radio, node, world = scenario.radio, scenario.node, scenario.run.world
    if node.make_before_break == "off":
        return
    if world == "mininet":
        yield (
            "node.weak_signal: wmediumd's signal at the edge of the range depends on its settings, so it may warn too "
            'late or always; use run.world = "hwsim" with radio.model = "log_distance" to control it'
        )
    elif not isinstance(radio, LogDistanceRadio):
        state = "as good at any distance" if radio.loss or radio.links else "flawless"
        yield (
            f"node.make_before_break: on a unit disk a link is {state} until it is gone, so nothing warns of a break; "
            'use radio.model = "log_distance"'
        )
    elif world == "netns":
        yield (
            "node.make_before_break: the interfaces of netns report no signal, so only lost beacons and retries warn "
            "of a break; sim and hwsim report it"
        )
    elif not 0 < node.weak_signal - radio.data_sensitivity <= MOST_MARGIN:
        yield (
            f"node.weak_signal: {node.weak_signal:g} dBm, but half of the unicasts are lost at "
            f"{radio.data_sensitivity:g} dBm, so the signal warns too late or always; use about "
            f"{radio.data_sensitivity + 3:g}"
        )


def _costs(scenario: Scenario) -> Iterator[str]:
    radio = scenario.radio
    is_flawless = isinstance(radio, UnitDiskRadio) and not radio.loss and not radio.links
    if scenario.node.optimize == "mst" and is_flawless and scenario.run.world != "mininet":
        yield (
            'node.optimize: "mst" looks for cheaper links, but all links of a unit disk without loss cost the same, so '
            'it follows only the noise in the measured loss; use radio.model = "log_distance" or radio.links'
        )


KINDS = (_reach, _wide, _radio, _warning, _costs)
