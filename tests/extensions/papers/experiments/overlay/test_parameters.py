"""Errors and warnings about the simulator's parameters."""

import pytest

from roamcast.extensions.papers.experiments import overlay
from roamcast.extensions.papers.experiments.overlay import Parameters


@pytest.mark.parametrize(
    "values, said",
    [
        ({"protocol": "pth"}, 'protocol: found "pth"; expected "strawman"'),
        ({"first": 3.06}, "first: found 3.06; a multiple of 0.1"),
        ({"first": 8, "last": 8}, "first: found 8 with duration 8"),
        ({"rho": 3}, "rho: no such parameter"),
        ({"dispatcher": 3}, "did you mean dispatchers"),
        ({"dispatchers": "many"}, 'dispatchers: found "many"; expected a whole number'),
        ({"dispatchers": 2.5}, "a whole number"),
        ({"subscribers": 1.5}, "subscribers: found 1.5; expected 1 or less"),
        ({"patterns": 97}, "patterns: found 97; from 1 to 96"),
        ({"loss": 1.5}, "loss: found 1.5; expected 1 or less"),
        ({"recovery": "pull"}, 'recovery: found "pull"; expected "none".*"push"'),
        (
            {"recovery": "push", "strategy": "event"},
            'recovery: found "push" with strategy = "event", which spreads no '
            'patterns; use strategy = "subscription", or recovery = "none"',
        ),
        ({"gossip_forward": 2}, "gossip_forward: found 2; expected 1 or less"),
        ({"gossip_interval": 0}, "gossip_interval: found 0; expected 0.001 or more"),
        ({"gossip_adaptive": "maybe"}, 'gossip_adaptive: found "maybe"; expected true or false'),
        ({"gossip_adaptive": 1}, "gossip_adaptive: found 1; expected true or false"),
        ({"rate": True}, "rate: found true; expected a number"),
        ({"cache_bytes": float("inf")}, "cache_bytes: found Infinity; expected a whole number"),
        ({"dispatchers": 10**30}, f"dispatchers: found {10**30}; expected 5000 or less"),
        ({"rate": 10**400}, "rate: found 1000"),
        ({"seed": 2**32}, "seed: found 4294967296; expected 4294967295 or less"),
        ({"rate": float("nan")}, "rate: found NaN"),
        ({"strategy": "event", "protocol": "path"}, "no subscription tables to reconcile"),
    ],
)
def test_bad_parameters_are_reported(values, said):
    with pytest.raises(overlay.OverlayError, match=said):
        Parameters.of(values)


@pytest.mark.parametrize(
    ("values", "message", "fix"),
    [
        ({"unsubscription_timer": 1}, "unsubscription_timer: has no effect", {"protocol": "timed"}),
        ({"flush": "path"}, "flush: has no effect", {"protocol": "notified"}),
        ({"gossip_interval": 1}, "gossip_interval: has no effect", {"recovery": "push"}),
        ({"loss": 0.1}, "loss: has no effect", {"publish": 1}),
        ({"rate": 0.1}, "rounds to no reconfiguration", {"rate": 1}),
        ({"repair": 2}, "replaced at 8.66667 s, but the run ends at 8 s", {"duration": 10}),
        ({"protocol": "timed", "unsubscription_timer": 2}, "expires at 8.66667 s", {"duration": 10}),
    ],
)
def test_warnings(values, message, fix):
    [warning] = Parameters.of(values).warnings()
    assert message in warning
    assert not list(Parameters.of(values | fix).warnings())
