"""The distributions of fast fading: the gain (dB) over the mean power that each frame draws at each receiver."""

import math
from statistics import NormalDist

_STANDARD_NORMAL = NormalDist()


class LogNormalFading:
    """The gain is normal, with a standard deviation in dB."""

    def __init__(self, deviation: float) -> None:
        self.deviation = deviation

    def quantile(self, probability: float) -> float:
        """Return the gain (dB) below which this share of the frames lies, for a share strictly between 0 and 1."""
        return self.deviation * _STANDARD_NORMAL.inv_cdf(probability)

    def reception(self, margin: float) -> float:
        """Return the probability that a frame reaches a threshold that lies `margin` dB below its mean power."""
        if self.deviation == 0.0:
            return 1.0 if margin >= 0.0 else 0.0
        return 0.5 * math.erfc(-margin / (self.deviation * math.sqrt(2.0)))


class NakagamiFading:
    """The power has a gamma distribution with shape m and mean 1 (Nakagami, "The m-distribution", 1960).

    The interface is that of `LogNormalFading`.
    """

    def __init__(self, m: float) -> None:
        from scipy import special  # slow to import

        self._m = m
        self._gamma_quantile = special.gammaincinv
        self._gamma_survival = special.gammaincc
        self.deviation = 10 / math.log(10) * math.sqrt(special.polygamma(1, m))

    def quantile(self, probability: float) -> float:
        return 10 * math.log10(self._gamma_quantile(self._m, probability) / self._m)

    def reception(self, margin: float) -> float:
        return float(self._gamma_survival(self._m, self._m * 10 ** (-margin / 10)))
