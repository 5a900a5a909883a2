"""The signals between the radios of a script's network, by Mininet-WiFi's settings (survey.py).

Matrices have a row for each sender, and a column for each receiver. Signals are whole dBm, as in Mininet-WiFi, so that
most moves change few of them.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

from roamcast.emulation.radio import keyed_random
from roamcast.topologies.scenario.schema.fading import LogNormalFading

type Survey = Mapping[str, Any]

SPEED_OF_LIGHT = 299_792_458.0  # m/s
MIN_DISTANCE = 0.1  # m; Mininet-WiFi's value for two radios in one place
DEFAULT_SNR = 30  # dB between radios whose positions play no part, as under wmediumd
SILENCE = -300.0  # dBm
NEAR_ITU = 16.0  # m up to which the ITU model loses 28 dB for ten times the distance, and not 38
TWO_RAY_CROSSOVER = 838.0  # m for antennas 1 m high; Mininet-WiFi's value, on which its stations' ranges rest


class Signals(NamedTuple):
    """What each radio would receive of each other on the same channel."""

    power: np.ndarray  # dBm
    errors: np.ndarray  # the share of frames that the script has a link lose
    sensitivity: float  # dBm
    fading: float  # dB of standard deviation from frame to frame

    def delivery(self) -> np.ndarray:
        """Return the probabilities that a frame at the lowest rate arrives."""
        levels, indices = np.unique(self.power, return_inverse=True)
        reception = [LogNormalFading(self.fading).reception(level - self.sensitivity) for level in levels.tolist()]
        probabilities: np.ndarray = np.array(reception)[indices] * (1.0 - self.errors)
        return probabilities


def shadowing(radios: int, seed: int) -> np.ndarray:
    """Return a standard normal draw for each pair of radios, the same in both directions."""
    draws = np.triu(np.random.default_rng(keyed_random.key(seed, "shadowing")).standard_normal((radios, radios)), 1)
    result: np.ndarray = draws + draws.T
    return result


def signals(survey: Survey, draws: np.ndarray) -> Signals:
    """Return the signals of a survey. `draws` is from `shadowing`."""
    radios = survey["radios"]
    noise = survey["noise"]
    power = np.full((len(radios), len(radios)), float(noise + DEFAULT_SNR))
    errors = np.zeros_like(power)
    if survey["mode"] == "error_prob":
        errors.fill(1.0)
        for a, b, share in survey["links"]:
            errors[a, b] = errors[b, a] = share
        power[errors >= 1.0] = SILENCE
    elif survey["mode"] == "snr":
        for a, b, snr in survey["links"]:
            power[a, b] = power[b, a] = noise + round(snr)
    else:
        by_distance = np.floor(_by_distance(survey, draws))
        power = np.where(np.isnan(by_distance), power, by_distance)
    medium = _column(survey, "medium")
    power[medium[:, None] != medium] = SILENCE
    np.fill_diagonal(power, SILENCE)
    # Half a dB makes up for the rounding down, so the range is the one that Mininet-WiFi states.
    return Signals(power, errors, noise - 0.5, survey["fading"])


def _by_distance(survey: Survey, draws: np.ndarray) -> np.ndarray:
    """Return the powers (dBm) by the script's propagation model, and NaN where a radio has no position."""
    model = survey["model"]
    places = np.array([radio["place"] or [np.nan] * 3 for radio in survey["radios"]])
    distance = np.maximum(np.linalg.norm(places[:, None] - places, axis=2), MIN_DISTANCE)
    decades = np.log10(distance)
    megahertz = _column(survey, "frequency")[:, None]
    at_one_meter = 20 * np.log10(4 * np.pi * megahertz * 1e6 / SPEED_OF_LIGHT) + 10 * np.log10(model["system_loss"])
    match model["name"]:
        case "friis":
            loss = at_one_meter + 20 * decades
        case "logDistance":
            loss = at_one_meter + 10 * model["exponent"] * decades
        case "logNormalShadowing":
            loss = at_one_meter + 10 * model["exponent"] * decades + model["deviation"] * draws
        case "twoRayGround":
            height = _column(survey, "height")
            beyond = np.maximum(distance / (TWO_RAY_CROSSOVER * height[:, None] * height), 1.0)
            loss = at_one_meter + 20 * decades + 20 * np.log10(beyond)
        case _:  # ITU; the survey refuses all others
            slope = model["power_loss"] or np.where(distance > NEAR_ITU, 38, 28)
            loss = 20 * np.log10(megahertz) + slope * decades + model["floor_loss"] - 28
    gain = _column(survey, "gain")
    power: np.ndarray = (_column(survey, "power") + gain)[:, None] + gain - loss
    return power


def _column(survey: Survey, name: str) -> np.ndarray:
    return np.array([radio[name] for radio in survey["radios"]], dtype=float)
