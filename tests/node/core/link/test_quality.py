"""Link quality from signal strength, beacon loss and retries."""

from types import SimpleNamespace

import numpy as np
import pytest

from roamcast.node.core.link.quality import QualityEstimator, Trend
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import LoneHost


def extrapolate(times, values, time_constant, horizon):
    """Fit all samples at once, by weighted ridge regression."""
    weights = np.exp((np.array(times) - times[-1]) / time_constant)
    (variance, covariance), _ = np.cov(times, values, aweights=weights, ddof=0)
    mean_time, mean = np.average([times, values], axis=1, weights=weights)
    return mean + covariance / (variance + time_constant**2 / 8) * (times[-1] + horizon - mean_time)


def estimating(*beacons, counts=()):
    """`counts` holds the successive numbers of transmissions and retransmissions."""
    host = LoneHost()
    host.hello(2, *beacons)
    counts = iter(counts)
    return host, QualityEstimator(host, host.neighbors, SimpleNamespace(transmissions=lambda link: next(counts)))


def test_the_incremental_trend_equals_a_batch_fit():
    trend = Trend(3.0)
    assert trend.predict(1) == 0
    samples = [(1, 5), (1.5, 3), (4, 4), (4, 1), (7, -2)]
    for sample in samples:
        trend.add(*sample)
    assert trend.predict(2) == pytest.approx(extrapolate(*zip(*samples), 3.0, 2))
    assert trend.weight == pytest.approx(sum(np.exp((t - 7) / 3) for t, _ in samples))


def test_a_falling_signal_is_extrapolated_by_three_seconds():
    host, estimator = estimating(1, 2, 3)
    samples = [(0, -70), (0.25, -78), (0.5, -84)]
    for time, signal in samples:
        host.air.run(time)
        estimator.heard(2, signal)
    assert estimator.signal(2) == pytest.approx(extrapolate(*zip(*samples), 2, 0))
    margin = extrapolate(*zip(*samples), 2, 3) - host.config.weak_signal
    assert estimator.of_neighbor(2) == (pytest.approx(margin / 10), "signal")


@pytest.mark.parametrize(("signal", "valid"), [(-128, False), (-127, True), (30, True), (31, False)])
def test_an_impossible_signal_is_ignored(signal, valid):
    host, estimator = estimating()
    estimator.heard(2, signal)
    assert (estimator.signal(2), host.drops["bad_signal"]) == ((signal, 0) if valid else (None, 1))


@pytest.mark.parametrize(
    ("beacons", "loss"),
    [
        ((1, 2, 3), 0),
        ((), 1),
        ((1, 2, 4), extrapolate([0, 0.5, 1, 1.5], [0, 0, 1, 0], 4, 0.5)),
        ((1, *range(3, 17)), 0),
    ],
)
def test_a_link_is_weak_at_45_percent_beacon_loss(beacons, loss):
    _, estimator = estimating(*beacons)
    assert estimator.of_neighbor(2) == (pytest.approx(1 - loss / 0.45), "beacons")


def test_retries_are_weighed_against_four_assumed_successes():
    counts = [(1, 1), (1, 1), (16, 10)]
    _, estimator = estimating(1, 2, 3, counts=counts)
    for sent, resent in counts:
        assert estimator.of_link(LinkId(1, 2, 7)) == (pytest.approx(1 - 2 * resent / (sent + 4)), "retries")


def test_old_retries_are_forgotten():
    host, estimator = estimating(counts=[(10, 10), (20, 10)])
    estimator.of_link(LinkId(1, 2, 7))
    host.wait(100)
    host.hello(2, 1)
    assert estimator.of_link(LinkId(1, 2, 7)).value == pytest.approx(1)


def test_each_node_has_its_own_latest_signal():
    host, estimator = estimating()
    for node, signal in [(2, -60), (3, -80), (2, -70)]:
        estimator.heard(node, signal)
    assert [estimator.last_signal(node) for node in (2, 3, 4)] == [-70, -80, None]
    assert [estimator.signal(node) for node in (2, 3, 4)] == [-65, -80, None]


@pytest.mark.parametrize(
    ("signal", "resent", "quality"), [(-83, 2, (0.2, "signal")), (-83, 9, (0.1, "retries")), (-40, 0, (1, "beacons"))]
)
def test_a_link_is_as_good_as_its_worst_measure(signal, resent, quality):
    _, estimator = estimating(1, 2, 3, counts=[(16, resent)])
    estimator.heard(2, signal)
    assert estimator.of_link(LinkId(1, 2, 7)) == (pytest.approx(quality[0]), quality[1])
