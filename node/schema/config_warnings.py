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
    for key, message in (*_links(values), *config.of_extensions("warnings", values)):
        if key not in unused:
            yield key, message
    if roaming and (age := values["client_age"]) < (wait := values["handoff_wait"]):
        message = f"but a new broker waits handoff_wait = {wait:g} s for old ones, so events are dropped meanwhile"
        yield "client_age", f"{age:g} s, {message}"
    if values["flush"] == "piggyback" and config.base_of("reconcile", values["reconcile"]) == "path":
        yield "flush", 'with reconcile = "path", no subscriptions go with the FLUSH that answers REC: it is broadcast'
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
