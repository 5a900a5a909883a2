"""The Kaplan-Meier estimator (J. American Statistical Association 53, 1958), for waits of which some were cut short."""

import numpy as np


def survival(seconds: np.ndarray, joined: np.ndarray) -> np.ndarray:
    """Return the Kaplan-Meier survival function at each of the ascending `seconds`. All shapes are (n,).

    Durations that are not `joined` are censored. Equals `scipy.stats.ecdf`, whose import takes half a second.
    """
    if not len(seconds):
        return np.zeros(0)
    durations, offsets = np.unique(seconds, return_index=True)
    at_risk = len(seconds) - offsets
    return np.cumprod(1 - np.add.reduceat(joined, offsets) / at_risk)[np.searchsorted(durations, seconds)]


def survival_quantile(seconds: np.ndarray, surviving: np.ndarray, share: float) -> float:
    """Return the time (s) by which this share has ended, given the result of `survival`. NaN if it never has."""
    return float(min(seconds[surviving <= 1 - share + 1e-12], default=np.nan))
