"""Warnings about the parameters of the papers' overlay simulator."""

from __future__ import annotations

import pytest

from roamcast.cli import overlay_run
from roamcast.emulation.reproduction.overlay import OverlayError, Parameters
from roamcast.emulation.reproduction.overlay.run import Run
from roamcast.emulation.reproduction.overlay.script import write
from roamcast.node import event
from roamcast.node.schema import doubts


@pytest.mark.parametrize(
    ("key", "value", "needs"),
    [
        ("unsubscription_timer", 1, {"protocol": "timed"}),
        ("flush", "path", {"protocol": "notified"}),
        ("gossip_interval", 1, {"recovery": "push"}),
        ("loss", 0.1, {"publish": 1}),
        ("churn", 5, {"core": 0.5}),
        ("control_bits", 500, {"protocol": "notified"}),
    ],
)
def test_a_parameter_of_the_overlay_without_effect_is_noted(key, value, needs):
    [note] = Parameters.of({key: value}).notes()
    assert note.startswith(f"{key}: has no effect") and not list(Parameters.of({key: value} | needs).notes())


@pytest.mark.parametrize(
    ("given", "told", "cured"),
    [
        ({"subscribers": 0.004}, "rounds to no subscriber", {"dispatchers": 400}),
        ({"core": 0.98, "churn": 3}, "no subscriber outside the core", {"subscribers": 0.5}),
        ({"core": 0.02, "publish": 1}, "no subscriber in the core", {"subscribers": 0.5}),
        ({"duration": 30, "publish": 1}, "links break only until last = 7 s", {"last": 29}),
        ({"protocol": "timed", "unsubscription_timer": 2}, "expires at 8.66667 s", {"duration": 10}),
        ({"protocol": "informed", "flush": "none", "subscription_timer": 2}, "expires at 8.76667 s", {"duration": 10}),
    ],
)
def test_parameters_of_the_overlay_that_empty_a_group_or_miss_the_end_are_noted(given, told, cured):
    [note] = Parameters.of(given).notes()
    assert told in note and not list(Parameters.of(given | cured).notes())


@pytest.mark.parametrize(
    ("given", "told"),
    [
        ({"protocol": "path", "flush": "piggyback"}, 'flush: with protocol = "path", no subscriptions go with'),
        ({"recovery": "push", "publish": 1, "cache_lifetime": 0.01}, "cache_lifetime: 0.01 s is less than a round"),
    ],
)
def test_the_papers_simulator_has_the_doubts_of_a_node(given, told):
    [note] = Parameters.of(given).notes()
    assert note.startswith(told)


SMALL = {"dispatchers": 8, "available": 4, "patterns": 2, "subscribers": 0.5, "rate": 4.0}
SMALL |= {"settled": 0.2, "first": 0.3, "last": 0.8, "duration": 1.0}


@pytest.mark.parametrize(
    ("chosen", "idle"),
    [
        ({}, {"event_bits": 1e6, "number_bits": 1e6, "memory": "none"}),
        ({"recovery": "push"}, {"lost_patience": 0.01, "cache_bytes": 0, "cache_eviction": "random"}),
        ({"recovery": "combined"}, {"gossip_forward": 0.1, "gossip_subscribers": 0.1}),
        ({"rate": 0}, {"protocol": "informed", "flush": "path", "subscription_timer": 1, "repair": 1}),
        ({"strategy": "event", "publish": 5}, {"pattern_bits": 1e6, "control_bits": 1e6}),
        ({"core": 0.5, "patterns": 4}, {"churn": 50}),
        ({"core": 0.5, "subscribers": 0}, {"churn": 50, "patterns": 1}),
        ({"rate": 0, "protocol": "timed", "memory": "none"}, {"last": 0.5, "entries": "kept"}),
        ({"subscribers": 0}, {"available": 9, "settled": 0.1, "core": 0.5, "bandwidth": 1e3}),
        ({"subscribers": 0, "publish": 5}, {"loss": 0.5, "event_bits": 1e6}),
        ({"strategy": "event"}, {"available": 9, "settled": 0.1, "bandwidth": 1e3}),
        ({"recovery": "combined", "publish": 5, "rate": 0}, {"gossip_forward": 0.1, "lost_patience": 0.01}),
    ],
)
def test_parameters_of_the_overlay_that_have_no_effect_are_noted(chosen, idle):
    usual, changed = (Parameters.of(SMALL | chosen | more) for more in ({}, idle))
    assert idle.keys() <= {note.partition(": has no effect")[0] for note in changed.notes()}
    one, other = (Run(given, write(given)).result(0.0) | {"cpu": 0, "parameters": 0} for given in (usual, changed))
    assert one == other


def test_the_overlay_counts_all_of_each_reconfiguration_or_says_so():
    with pytest.raises(OverlayError, match="first: found 3.06; a multiple of 0.1"):
        Parameters(first=3.06)
    assert "rounds to no reconfiguration" in "".join(Parameters(rate=0.1).notes())
    assert "replaced at 8.66667 s, but the run ends at 8 s" in "".join(Parameters(repair=2.0).notes())


@pytest.mark.parametrize("more", [[], ["control_bits=1000"], ["pattern_bits=10"]])
def test_the_overlay_says_that_sizes_do_not_change_the_weights(capsys, more):
    overlay_run.run(
        [*(f"{key}={value}" for key, value in SMALL.items()), "protocol=notified", *more], False, None, None
    )
    assert ("Table II's weights" in capsys.readouterr().out) == bool(more)


def test_the_overlay_counts_from_first_on_and_says_so(capsys):
    overlay_run.run([f"{key}={value}" for key, value in (SMALL | {"rate": 0}).items()], False, None, None)
    assert "from 0.3 s on" in capsys.readouterr().out
    for duration in (8.0, 8.04):
        with pytest.raises(OverlayError, match="first: found 8 with duration 8"):
            Parameters(first=8.0, last=duration, duration=duration)


def test_a_small_cache_is_one_of_fewer_than_ten_events_in_the_overlay_too():
    assert doubts.SMALL_CACHE <= 10 * event.ENTRY
    [note] = Parameters.of({"recovery": "push", "publish": 1, "cache_bytes": 1500}).notes()
    assert "fewer than ten events" in note
