"""Warnings about valid settings that are probably unintended, for scenarios and field nodes alike."""

from collections.abc import Iterator, Mapping
from typing import Any

from roamcast.node.schema import config, secret

type ConfigWarning = tuple[str, str]  # key, message
MIN_BITS_PER_BEACON = 20_000  # that the radio can send in one beacon interval
USUAL_BITS_PER_BEACON = 500_000
MIN_TRIES = 3  # of a message before its link is given up, as in node/core/link/reliable/channel.py


def check(values: Mapping[str, Any], roaming: bool) -> Iterator[ConfigWarning]:
    """Yield the warnings for a complete configuration. `roaming`: whether there may be roaming clients."""
    unused = {key for keys, _ in config.unused_keys(values) for key in keys}
    for rule in (_links, _recovery, _exchanges):
        yield from ((key, message) for key, message in rule(values) if key not in unused)
    if roaming and (age := values["client_age"]) < (wait := values["handoff_wait"]):
        message = f"but a new broker waits handoff_wait = {wait:g} s for old ones, so events are dropped meanwhile"
        yield "client_age", f"{age:g} s, {message}"
    if values["flush"] == "piggyback" and config.base_of("reconcile", values["reconcile"]) == "path":
        yield "flush", 'with reconcile = "path", no subscriptions go with the FLUSH that answers REC: it is broadcast'
    if values["flush"] == "piggyback" and values["advertisements"] == "on" and "flush" not in unused:
        yield "flush", 'with advertisements = "on", a new link gets its subscriptions only after FLUSH: it is broadcast'
    if weak := secret.warning(values["secret"]):
        yield "secret", weak


def _links(values: Mapping[str, Any]) -> Iterator[ConfigWarning]:
    rate = min(values["base_rate"], values["data_rate"])
    if rate * values["time_scale"] * values["hello_interval"] < MIN_BITS_PER_BEACON:
        yield (
            "time_scale",
            f"{values['time_scale']:g}, but at {rate:g} bit/s beacons and retries would fill the "
            f"channel; use about {USUAL_BITS_PER_BEACON / values['hello_interval'] / rate:.0f}",
        )
    if values["ack_delay"] >= values["rto_max"]:
        yield (
            "ack_delay",
            f"{values['ack_delay']:g} s, but anything not acknowledged within rto_max = {values['rto_max']:g} s is "
            "retransmitted: everything is sent twice, or the link is given up",
        )
    if values["channel_give_up"] < (minimum := round(MIN_TRIES * values["rto_min"], 9)):
        yield (
            "channel_give_up",
            f"{values['channel_give_up']:g} s, but a link also needs {MIN_TRIES} unanswered tries to close, which "
            f"take {minimum:g} s or more with rto_min = {values['rto_min']:g} s",
        )


def _recovery(values: Mapping[str, Any]) -> Iterator[ConfigWarning]:
    interval = values["gossip_interval"]
    is_pushed = values["recovery"] == "push"
    lifetimes = {"cache_lifetime": "events are gone"}
    if not is_pushed:
        lifetimes["lost_patience"] = "lost events are given up"
    elif values["lost_patience"] != config.defaults()["lost_patience"]:
        yield (
            "lost_patience",
            'with recovery = "push", it ends no requests and only limits the wait for each answer; a host asks for as '
            "long as gossip names the event, so use cache_lifetime",
        )
    for key, effect in lifetimes.items():
        if values[key] < interval:
            yield (
                key,
                f"{values[key]:g} s is less than a round (gossip_interval = {interval:g} s), so most {effect} before "
                "anybody asks for them",
            )


def _exchanges(values: Mapping[str, Any]) -> Iterator[ConfigWarning]:
    if values["order"] != "none" and "exchanges" not in config.enabled_features(values):
        yield "order", "has no effect without node.make_before_break or node.optimize"
    if values["exchange_wait"] < values["rto_initial"]:
        yield (
            "exchange_wait",
            f"{values['exchange_wait']:g} s is less than rto_initial = {values['rto_initial']:g} s, so an exchange "
            "falls back after one lost frame, or before its LOCK has gone round",
        )
