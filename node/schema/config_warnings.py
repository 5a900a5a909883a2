"""Valid settings of a node that are hardly meant, whatever the run. A scenario and a field node get the same notes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from roamcast.node.schema import config, secret

Doubt = tuple[str, str]  # the key, and what follows from its value
FEWEST_TRIES = 3  # of a message before its link is given up, as in node/link/channel.py


def check(values: Mapping[str, Any], roaming: bool) -> Iterator[Doubt]:
    """`values`: a complete configuration by key. `roaming`: whether there may be roaming clients."""
    idle = {key for keys, _ in config.unused_keys(values) for key in keys}
    for kind in (_links, _recovery, _exchanges):
        yield from ((key, told) for key, told in kind(values) if key not in idle)
    if roaming and (age := values["client_age"]) < (wait := values["handoff_wait"]):
        told = f"but a new broker waits handoff_wait = {wait:g} s for old ones, so events are dropped meanwhile"
        yield "client_age", f"{age:g} s, {told}"
    if values["flush"] == "piggyback" and values["reconcile"] == "path":
        yield "flush", 'with reconcile = "path", no subscriptions go with the FLUSH that answers REC: it is broadcast'
    if values["flush"] == "piggyback" and values["advertisements"] == "on" and "flush" not in idle:
        yield "flush", 'with advertisements = "on", a new link gets its subscriptions only after FLUSH: it is broadcast'
    if weak := secret.warning(values["secret"]):
        yield "secret", weak


def keeps_order(values: Mapping[str, Any]) -> bool:
    """Whether `order` matters to nodes with this configuration. The colored tree has rules for it too, but no key
    starts an exchange there."""
    return "exchanges" in config.enabled_features(values)


def _links(values: Mapping[str, Any]) -> Iterator[Doubt]:
    if values["ack_delay"] >= values["rto_max"]:
        yield (
            "ack_delay",
            f"{values['ack_delay']:g} s, but anything not acknowledged within rto_max = {values['rto_max']:g} s is "
            "retransmitted: everything is sent twice, or the link is given up",
        )
    if values["channel_give_up"] < (least := round(FEWEST_TRIES * values["rto_min"], 9)):
        yield (
            "channel_give_up",
            f"{values['channel_give_up']:g} s, but a link also needs {FEWEST_TRIES} unanswered tries to close, which "
            f"take {least:g} s or more with rto_min = {values['rto_min']:g} s",
        )


def _recovery(values: Mapping[str, Any]) -> Iterator[Doubt]:
    interval, is_pushed = values["gossip_interval"], values["recovery"] == "push"
    kept = {"cache_lifetime": "events are gone"}
    if not is_pushed:
        kept["lost_patience"] = "lost events are given up"
    elif values["lost_patience"] != config.defaults()["lost_patience"]:
        yield (
            "lost_patience",
            'with recovery = "push", it ends no requests and only limits the wait for each answer; a host asks for as '
            "long as gossip names the event, so use cache_lifetime",
        )
    for key, then in kept.items():
        if values[key] < interval:
            yield (
                key,
                f"{values[key]:g} s is less than a round (gossip_interval = {interval:g} s), so most {then} before "
                "anybody asks for them",
            )


def _exchanges(values: Mapping[str, Any]) -> Iterator[Doubt]:
    if values["order"] != "none" and not keeps_order(values):
        yield "order", "has no effect without node.make_before_break or node.optimize"
    if values["exchange_wait"] < values["rto_initial"]:
        yield (
            "exchange_wait",
            f"{values['exchange_wait']:g} s is less than rto_initial = {values['rto_initial']:g} s, so an exchange "
            "falls back after one lost frame, or before its LOCK has gone round",
        )
