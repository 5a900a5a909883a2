"""The checks of this extension's settings. Each extends the function of node/schema/config.py that has its name.

`values` is a complete configuration by key.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from roamcast.node.schema import config
from roamcast.node.schema.config import MIN_BACKFILL, base_of, enabled_features, is_active
from roamcast.node.schema.config_warnings import ConfigWarning
from roamcast.node.schema.key import Finding


def value_errors(values: Mapping[str, Any]) -> Iterator[Finding]:
    if values["advertisements"] == "on" and values["backfill_window"] < MIN_BACKFILL:
        found = f'{values["backfill_window"]:g} with node.advertisements = "on"'
        yield (
            "backfill_window",
            found,
            f"at least {MIN_BACKFILL:g}, because a new publisher's first events need backfill",
        )


def conflicts(values: Mapping[str, Any]) -> Iterator[Finding]:
    is_wrapped = base_of("strategy", values["strategy"]) == "wrapped"
    if values["advertisements"] == "on" and is_wrapped and values["hierarchical"]:
        yield "hierarchical", 'true with node.advertisements = "on"', "use only one of the two"
    if "exchanges" in enabled_features(values) and not values["retransmission"]:
        yield "retransmission", "false with a choice that exchanges links on purpose", "an exchange needs true"


def unused_keys(values: Mapping[str, Any]) -> Iterator[tuple[tuple[str, ...], str]]:
    present = enabled_features(values)
    if "leases" in present and "covered" not in present:
        yield ("variant",), 'node.forwarding = "covering" or "merging"'
    if not is_active("location_tables", values):
        yield ("location_margin",), "location tables" if values["location_tables"] else "node.location_tables = true"
    if values["forwarding"] == "flooding":
        yield ("hierarchical", "backfill_window", "hop_delay_min"), "subscriptions that are forwarded"


def warnings(values: Mapping[str, Any]) -> Iterator[ConfigWarning]:
    """Extends `config_warnings.check`."""
    yield from _recovery(values)
    yield from _exchanges(values)
    if values["flush"] == "piggyback" and values["advertisements"] == "on":
        yield "flush", 'with advertisements = "on", a new link gets its subscriptions only after FLUSH: it is broadcast'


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
    if values["order"] != "none" and "exchanges" not in enabled_features(values):
        yield "order", "has no effect without node.make_before_break or node.optimize"
    if values["exchange_wait"] < values["rto_initial"]:
        yield (
            "exchange_wait",
            f"{values['exchange_wait']:g} s is less than rto_initial = {values['rto_initial']:g} s, so an exchange "
            "falls back after one lost frame, or before its LOCK has gone round",
        )
