"""The models' steady states against theory and against BonnMotion's traces.

Seeds are fixed. Each statistical comparison must also reject a plausible wrong answer, which shows that it can fail.
"""

import math
from contextlib import suppress
from pathlib import Path
from random import Random

import numpy as np
import pytest
from scipy import stats

from roamcast import mobility
from roamcast.mobility.models import (
    MODELS,
    GaussMarkov,
    ManhattanGrid,
    ParameterError,
    RandomDirection,
    RandomWalk,
    ReferencePointGroup,
    StaticGrid,
    StaticRandom,
)

TRACES = Path(__file__).resolve().parents[2] / "data" / "traces"
AREA = (600.0, 400.0)
SPEED = (1.0, 5.0)
UNIFORM = stats.uniform(1, 4).cdf
ONE_OVER_V = stats.loguniform(1, 5).cdf
LEVEL = 0.002  # significance level of each of about fifty tests


def speeds(movement, t=0.0):
    return np.array([math.hypot(*path.velocity(t)) for path in movement.trajectories]).round(6)


def to_border(points, area=AREA):
    return np.minimum(points, area - points).min(axis=-1).round(6)


def to_partner(movement, t=0.0):
    """The distances between hosts 0 and 1, 2 and 3, and so on."""
    points = movement.positions(t)
    return np.linalg.norm(points[::2] - points[1::2], axis=1)


def assert_follows(sample, right, *, wrong):
    """Kolmogorov-Smirnov, against distribution functions or other samples."""
    assert stats.kstest(sample, right).pvalue > LEVEL > stats.kstest(sample, wrong).pvalue


def assert_share(flags, right, *, wrong):
    good, bad = (stats.binomtest(int(flags.sum()), len(flags), share).pvalue for share in (right, wrong))
    assert good > LEVEL > bad


def assert_uniform(points):
    for coordinate in (points / AREA).T:
        assert_follows(coordinate, stats.uniform.cdf, wrong=stats.beta(2, 2).cdf)  # roughly random waypoint's


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("model", "right", "wrong"),
    [
        (RandomWalk(area=AREA, speed=SPEED), UNIFORM, ONE_OVER_V),
        (RandomWalk(area=AREA, speed=SPEED, mode="s", modeDelta=150), ONE_OVER_V, UNIFORM),
        (
            GaussMarkov(area=AREA, speed=SPEED, uniformSpeed=True, speedStdDev=2, updateFrequency=20, ignore=0),
            UNIFORM,
            ONE_OVER_V,
        ),
    ],
)
def test_reflected_walks_start_and_stay_in_the_steady_state(model, right, wrong):
    movement = model.movement(1000, 301, seed=1)
    for t in (0.0, 300.0):
        assert_uniform(movement.positions(t))
        assert_follows(speeds(movement, t), right, wrong=wrong)


def test_a_walk_starts_partway_through_a_leg():
    paths = RandomWalk(area=(1e9, 1e9), mode="s", modeDelta=20).movement(300, 90, seed=1).trajectories
    first, second = np.array([np.linalg.norm(np.diff(path.points[:3], axis=0), axis=1) for path in paths]).T
    assert_follows(first, stats.uniform(0, 20).cdf, wrong=second)
    assert second == pytest.approx(20)


def test_gauss_markov_changes_have_the_given_deviations():
    model = GaussMarkov(area=(1e9, 1e9), speed=(0, 1000), angleStdDev=0.2, speedStdDev=0.4, ignore=0)
    [path] = model.movement(1, 2500, seed=1).trajectories
    velocity = np.diff(path.points @ (1, 1j))[1:-1] / 2.5
    assert_follows(np.angle(velocity[1:] / velocity[:-1]), stats.norm(0, 0.2).cdf, wrong=stats.norm(0, 0.3).cdf)
    assert_follows(np.diff(abs(velocity)), stats.norm(0, 0.4).cdf, wrong=stats.norm(0, 0.6).cdf)


def test_without_bounce_hosts_cross_the_border_by_at_most_one_step():
    [path] = GaussMarkov(area=(30, 20), bounce=False, ignore=0).movement(1, 5000, seed=1).trajectories
    assert -1.5 * 2.5 <= to_border(path.points, (30, 20)).min() < -1


@pytest.mark.extended
def test_manhattan_starts_and_stays_in_the_steady_state():
    model = ManhattanGrid(
        area=AREA,
        xblocks=6,
        yblocks=2,
        turnProb=0.2,
        updateDist=100,
        meanSpeed=10,
        speedStdDev=4,
        minSpeed=2,
        pauseProb=0.3,
        maxPause=40,
    )
    movement = model.movement(1500, 301, seed=1)
    drawn = np.maximum(2, stats.norm(10, 4).ppf(np.linspace(0, 1, 20_001)[1:-1]))
    seen = np.random.default_rng(1).choice(drawn, 20_000, p=1 / drawn / (1 / drawn).sum())
    border, inner = 2000, 600 + 5 * 400  # m of street
    for t in (0.0, 10.0, 300.0):
        points = movement.positions(t)
        speed = speeds(movement, t)
        assert (points.round(6) % (100, 200) == 0).any(axis=1).all()
        assert_share(to_border(points) == 0, border / (border + 0.4 * inner), wrong=border / (border + inner))
        assert_share(speed == 0, 6 / (6 + (100 / drawn).mean()), wrong=6 / (6 + 100 / 10))
        assert_follows(speed[speed > 0], seen, wrong=drawn)


def bonnmotion(name):
    return mobility.read(TRACES / f"{name}.movements.gz")


def host_statistics(movement, area):
    """Return per host the mean speed, its deviation, the distance to the border, and the distance after 30 s.

    Hosts are independent, so each is one sample.
    """
    points = np.array([movement.positions(t) for t in range(0, 600, 2)])
    speed, far = (np.linalg.norm(points[step:] - points[:-step], axis=2) for step in (1, 15))
    return speed.mean(axis=0), speed.std(axis=0), to_border(points, area).mean(axis=0), far.mean(axis=0)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "model", "mistakes"),
    [
        (
            "bonnmotion/gm25",
            GaussMarkov(area=AREA, speed=(0.5, 3), ignore=100),
            [{"uniformSpeed": True}, {"angleStdDev": 0.7}],
        ),
        (
            "bonnmotion/manh30",
            ManhattanGrid(
                area=(1000, 800),
                xblocks=5,
                yblocks=4,
                updateDist=50,
                speedChangeProb=0.3,
                minSpeed=2,
                meanSpeed=10,
                speedStdDev=2,
                pauseProb=0.2,
                maxPause=30,
            ),
            [{"pauseProb": 0.14}, {"turnProb": 0.1}],
        ),
    ],
)
def test_movement_statistics_match_bonnmotion(name, model, mistakes):
    theirs = host_statistics(bonnmotion(name), model.area)
    for mistake in ({}, *mistakes):
        ours = host_statistics(model.model_copy(update=mistake).movement(80, 600, seed=1), model.area)
        worst = min(stats.kstest(one, other).pvalue for one, other in zip(ours, theirs))
        assert (worst < LEVEL) == bool(mistake), mistake


@pytest.mark.extended
def test_random_direction_steady_state_matches_bonnmotion():
    ours, cold = (RandomDirection(area=AREA, speed=SPEED, ignore=t).movement(1000, 1, seed=1) for t in (3600, 0))
    theirs = bonnmotion("reference/direction800")
    for measure in (speeds, lambda movement: to_border(movement.positions(0))):
        assert_follows(measure(theirs), measure(ours), wrong=measure(cold))
    assert_follows([speed for speed in speeds(ours) if speed], ONE_OVER_V, wrong=UNIFORM)


def pairs(**changes):
    given = {"area": AREA, "speed": SPEED, "groupsize_E": 2, "groupsize_S": 0, "maxdist": 50, "pGroupChange": 0}
    return ReferencePointGroup(**given | changes)


@pytest.mark.extended
def test_group_steady_state_matches_bonnmotion():
    ours, other = (model.movement(800, 1, seed=1) for model in (pairs(), pairs(maxdist=10, pause=(0, 0), ignore=0)))
    theirs = bonnmotion("reference/rpgm800")
    for measure in (to_partner, lambda m: speeds(m)[::2], lambda m: to_border(m.positions(0))[::2]):
        assert_follows(measure(theirs), measure(ours), wrong=measure(other))
    assert to_partner(ours).max() <= 100


@pytest.mark.expensive
def test_hosts_change_group_at_the_given_share_of_encounters():
    def moved(chance):
        return pairs(area=(2000, 2000), maxdist=5, ignore=0, pGroupChange=chance).movement(600, 200, seed=1)

    loyal = moved(0)
    # One member stands in for each reference point, which leaves the rate of encounters about the same.
    met = mobility.Movement(loyal.names[::2], loyal.trajectories[::2], 200).contacts(5.0)
    encounters = np.bincount(np.concatenate([met.i[met.up > 0], met.j[met.up > 0]]), minlength=300)
    changed = np.linalg.norm(moved(0.2).positions(200) - loyal.positions(200), axis=1) > 10  # beyond any offset
    assert_share(changed, 1 - (0.8**encounters).mean(), wrong=1 - (0.9**encounters).mean())


def test_static_positions():
    assert_uniform(StaticRandom(area=AREA).movement(1000, 9, seed=1).positions(9))
    assert_share(StaticRandom(area=AREA, densityLevels=2).movement(400, 9, 1).positions(0)[:, 0] < 300, 0.75, wrong=0.5)
    grid = StaticGrid(area=AREA).movement(5, 9, seed=1)
    assert grid.positions(9).tolist() == [[100, 100], [300, 100], [500, 100], [100, 300], [300, 300]]
    assert StaticGrid(area=AREA, columns=1).movement(2, 9, seed=1).positions(0).tolist() == [[300, 100], [300, 300]]


@pytest.mark.parametrize("model", [*(kind(area=(60, 40)) for kind in MODELS.values()), pairs(pGroupChange=1)])
def test_paths_respect_the_limits_and_depend_only_on_the_seed(model):
    short = model.movement(6, 200, 1)
    long = model.movement(6, 900, 1)
    other = model.movement(6, 200, 2)
    assert short.positions(200) == pytest.approx(long.positions(200))
    assert (short.positions(0) != other.positions(0)).any() == model.seeded
    low, high = getattr(model, "speed", (0.5, 2.5))
    for path in long.trajectories:
        assert to_border(path.points, model.area).min() >= 0
        speed = (np.linalg.norm(np.diff(path.points, axis=0), axis=1) / np.diff(path.times)).round(6)
        assert ((speed == 0) | (low <= speed) & (speed <= high)).all()


@pytest.mark.parametrize("model", [*(kind(area=AREA) for kind in MODELS.values() if kind.scattered), pairs()])
def test_adding_hosts_does_not_change_existing_paths(model):
    assert (model.movement(3, 99, 1).positions(99) == model.movement(7, 99, 1).positions(99)[:3]).all()


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("kind", MODELS.values())
def test_extreme_parameters_are_refused_or_give_a_bounded_movement(kind, monkeypatch):
    monkeypatch.setattr("roamcast.mobility.models.model.MAX_STEPS", 5000)
    monkeypatch.setattr("roamcast.mobility.models.waypoint.MAX_WAYPOINTS", 5000)
    numbers = [0, 5e-324, 1e-6, 1e-3, 1, 50, 100_000, 1e6, 1e9]
    values = [*numbers, *((a, b) for a in numbers for b in numbers), True, False, "s", "t"]
    allowed = {}
    for key in kind.model_fields:
        for value in values:
            with suppress(ValueError):
                kind(**{"area": AREA, key: value})
                allowed.setdefault(key, []).append(value)
    draw = Random(1)
    generated = 0
    for _ in range(400):
        model = kind(
            **{"area": AREA} | {key: draw.choice(some) for key, some in allowed.items() if draw.random() < 0.7}
        )
        with suppress(ParameterError):
            movement = model.movement(3, draw.choice([1e-3, 60, 1e7]), seed=1)
            assert sum(len(path.times) for path in movement.trajectories) < 50_000, model
            assert all(warning.key.split(".")[1] in kind.model_fields for warning in model.warnings())
            generated += 1
    assert generated > 10


@pytest.mark.parametrize(
    ("kind", "change"),
    [
        *(
            (GaussMarkov, {key: value})
            for key, value in {
                "updateFrequency": 7,
                "angleStdDev": 1,
                "speedStdDev": 2,
                "bounce": False,
                "uniformSpeed": True,
            }.items()
        ),
        *(
            (ManhattanGrid, {key: value})
            for key, value in {
                "turnProb": 0.1,
                "updateDist": 11,
                "speedChangeProb": 0.6,
                "speedStdDev": 0.6,
                "minSpeed": 0.95,
                "maxPause": 9,
            }.items()
        ),
    ],
)
def test_each_parameter_changes_the_movement(kind, change):
    common = {"area": (60, 60), **({"ignore": 150} if kind is GaussMarkov else {"pauseProb": 0.1})}
    before, after = (kind(**common, **extra).movement(4, 90, 1).positions(90) for extra in ({}, change))
    assert not np.allclose(before, after)


@pytest.mark.parametrize("kind", [kind for kind in MODELS.values() if "speed" in kind.model_fields])
def test_one_number_is_a_constant(kind):
    model = kind(area=AREA, speed=3, **({"pause": 0} if "pause" in kind.model_fields else {}))
    assert speeds(model.movement(4, 60, seed=1), 30).tolist() == [3] * 4


@pytest.mark.parametrize(
    ("model", "expected"),
    [
        (ManhattanGrid(area=AREA, maxPause=30), [("unused-key", "mobility.maxPause")]),
        (ManhattanGrid(area=AREA, maxPause=30, pauseProb=0.1), []),
        (GaussMarkov(area=AREA, ignore=0), [("mobility-model", "mobility.ignore")]),
        (GaussMarkov(area=AREA, ignore=0, uniformSpeed=True), []),
        (RandomDirection(area=AREA, ignore=10), [("mobility-model", "mobility.ignore")]),
        *((kind(area=AREA), []) for kind in MODELS.values()),
    ],
)
def test_warnings(model, expected):
    assert [(warning.code, warning.key) for warning in model.warnings()] == expected


def test_a_host_changes_to_a_group_that_it_runs_into_and_follows_it():
    loyal, fickle = (
        pairs(area=(120, 80), maxdist=10, ignore=0, pGroupChange=chance).movement(6, 400, seed=1) for chance in (0, 0.5)
    )
    assert to_partner(loyal, 400).max() <= 20 < to_partner(fickle, 400).max()


def test_random_direction_goes_from_border_to_border_and_pauses_there():
    [path] = RandomDirection(area=(60, 40), speed=SPEED, pause=(3, 4), ignore=100).movement(1, 300, 1).trajectories
    points, times = path.points[1:-1], path.times[1:-1]
    pauses = np.diff(times)[~np.diff(points, axis=0).any(axis=1)]
    assert not to_border(points, (60, 40)).any()
    assert len(pauses) > 5
    assert 3 <= pauses.min() < pauses.max() <= 4


def test_a_timed_walk_turns_at_its_interval():
    [path] = RandomWalk(area=(1e9, 1e9), modeDelta=7).movement(1, 40, seed=1).trajectories
    assert np.diff(path.times[1:-1]) == pytest.approx(7)


def test_each_density_level_uses_its_own_part_of_the_width():
    points = StaticRandom(area=AREA, densityLevels=3).movement(150, 9, seed=1).positions(0)
    corners = [points[level::3].max(axis=0) for level in range(3)]
    assert corners == pytest.approx(np.array([(600, 400), (400, 400), (200, 400)]), rel=0.1)


def test_a_warning_names_the_table_and_the_warm_up_that_would_suffice():
    [direction] = RandomDirection(area=AREA, speed=2, pause=(10, 30), ignore=625).warnings("cars")
    [markov] = GaussMarkov(area=AREA, updateFrequency=4, ignore=79).warnings("cars")
    assert (direction.key, direction.hint) == ("cars.ignore", "use 626 or more")  # 3 chords of 377 m, with their pauses
    assert (markov.key, markov.hint) == ("cars.ignore", "use 80 or more")
    assert not list(GaussMarkov(area=AREA, updateFrequency=4, ignore=80).warnings())


def test_a_model_states_its_typical_speeds():
    assert ManhattanGrid(area=AREA, meanSpeed=10, speedStdDev=3).speeds() == ("meanSpeed", (10, 16))
    assert RandomWalk(area=AREA, speed=SPEED).speeds() == ("speed", SPEED)
    assert StaticGrid(area=AREA).speeds() is None


def test_a_group_stands_still_while_its_reference_point_pauses():
    movement = pairs(area=(120, 80), maxdist=10, pause=30, ignore=0).movement(2, 300, seed=1)
    is_still = np.array([speeds(movement, t) == 0 for t in range(0, 300, 5)])
    assert (is_still[:, 0] == is_still[:, 1]).all()
    assert 0.3 < is_still.mean() < 0.9


def test_a_manhattan_host_without_changes_of_speed_keeps_the_mean_speed():
    model = ManhattanGrid(area=AREA, speedChangeProb=0, meanSpeed=3, speedStdDev=2)
    assert speeds(model.movement(4, 60, seed=1), 30).tolist() == [3] * 4
