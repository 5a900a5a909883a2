"""Keys that are given but have no effect: of a part that is not chosen, or that the world does not use."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NamedTuple

from roamcast.mobility import TraceError
from roamcast.node.schema import config
from roamcast.topologies.schema.radio import LogDistanceRadio
from roamcast.topologies.validation.stabilization import brokers

if TYPE_CHECKING:
    from roamcast.topologies.scenario import Scenario


class Idle(NamedTuple):
    """Keys of a table that have no effect if `when` holds; `without` names what is missing."""

    table: str
    keys: tuple[str, ...]
    when: Callable[[Scenario], bool]
    without: str


_OF_DEVICES = ("roam_margin", "roam_dwell")  # a program that roams brings its own
_ROAMING = ("max_devices", "client_buffer", "client_age", "handoff_wait", *_OF_DEVICES)
_LIMITS = ("medium", "positions", "nodes", "host", "stall", "dropped", "records_lost")


def _has_programs(scenario: Scenario) -> bool:
    """Whether anything but our nodes takes part, which may be a roaming client."""
    hosts = scenario.hosts
    return bool(scenario.mininet or hosts.command or any(own.command or own.interface for own in hosts.each.values()))


def _only_broadcasts(scenario: Scenario) -> bool:
    """With a group key, neighbors challenge each other by unicast."""
    node = scenario.node
    return node.tree == "none" and not node.secret and scenario.run.world != "mininet" and not _has_programs(scenario)


def _unicast_margin(scenario: Scenario) -> float:
    """dB by which unicasts may be weaker than broadcasts."""
    return radio.sensitivity - radio.data_sensitivity if isinstance(radio := scenario.radio, LogDistanceRadio) else 0.0


def _has_no_node(scenario: Scenario) -> bool:
    return not any(map(scenario.hosts.runs_node, range(len(scenario.names))))


def _has_contacts(scenario: Scenario) -> bool:
    with suppress(TraceError):  # it was there when the scenario was checked; who starts the run will be told
        return (trace := scenario.trace()) is not None and trace.links is not None
    return False


def _overrides_command(scenario: Scenario) -> bool:
    return sum(bool(own.command or own.interface) for own in scenario.hosts.each.values()) == len(scenario.names)


def _covers_nothing(scenario: Scenario) -> bool:
    """Leases renew covering filters by other rules, and a corruption makes up filters."""
    own = scenario.workload.subscribe or _has_programs(scenario)
    corrupted = any(fault.action == "corrupt" for fault in scenario.faults)
    return scenario.node.forwarding == "covering" and scenario.node.strategy != "leased" and not (own or corrupted)


def _links_all(scenario: Scenario) -> bool:
    return 0 < len(scenario.radio.links) == len(scenario.names) * (len(scenario.names) - 1)


IDLE = (
    Idle("node", ("forwarding",), _covers_nothing, "filters that cover others, which the generator's never do"),
    Idle("radio", ("loss",), _links_all, "a direction that radio.links leaves out"),
    Idle("node", _ROAMING, lambda s: not s.workload.roam and not _has_programs(s), "hosts that roam (workload.roam)"),
    Idle(
        "node",
        _OF_DEVICES,
        lambda s: not s.workload.roam and _has_programs(s),
        "hosts in workload.roam; give a RoamingClient its own config",
    ),
    Idle(
        "node",
        _OF_DEVICES,
        lambda s: bool(s.workload.roam) and len(brokers(s)) == 1,
        "a second broker to move to",
    ),
    Idle(
        "workload",
        ("publish_interval", "publish_jitter", "payload", "start", "until", "hosts", "event"),
        lambda s: not s.workload.kinds,
        "the generator, which explicit events switch off unless workload.kinds is given",
    ),
    Idle(
        "workload",
        ("publish_jitter", "payload", "until", "event"),
        lambda s: bool(s.workload.kinds) and not s.workload.publish_interval,
        "events of the generator (workload.publish_interval = 0)",
    ),
    Idle("radio", ("coherence",), lambda s: getattr(s.radio, "shadowing", 1) == 0, "shadowing (radio.shadowing = 0)"),
    Idle(
        "radio",
        ("retries", "queue", "carrier_sense"),
        lambda s: s.run.world == "mininet",
        "our own medium: wmediumd has its own settings",
    ),
    Idle("run.fidelity", ("medium",), lambda s: s.run.world == "mininet", "our own medium: wmediumd is not timed"),
    Idle(
        "radio",
        ("data_rate",),
        lambda s: s.run.world == "mininet",
        "our own medium, except that nodes assume it when they choose between unicasts and a broadcast",
    ),
    Idle("radio", ("data_rate", "retries"), _only_broadcasts, "unicasts, which a flood does not send"),
    Idle(
        "radio",
        ("data_sensitivity",),
        lambda s: _only_broadcasts(s) and _unicast_margin(s) < 0,
        "unicasts, which a flood does not send",
    ),
    Idle(
        "radio",
        ("data_sensitivity",),
        lambda s: _only_broadcasts(s) and _unicast_margin(s) > 0,
        "unicasts, which a flood does not send, except that it widens the range in which frames disturb each other",
    ),
    Idle("radio", ("range",), _has_contacts, "positions, which a contact trace lacks"),
    Idle("hosts", ("command",), _overrides_command, "a host that has no command or interface of its own"),
    Idle("netns", ("self_check",), lambda s: bool(s.mininet and s.mininet.script), "a network that [radio] describes"),
    Idle("run", ("journal",), _has_no_node, "hosts that run our node"),
    Idle("netns", ("neighbors", "self_check"), lambda s: s.run.world == "sim", "namespaces (run.world)"),
    Idle("run", ("capture_most",), lambda s: not s.run.capture, "captures (run.capture = false)"),
    Idle("run.fidelity", _LIMITS, lambda s: s.run.world == "sim", "real time: the simulator is never late"),
)


def notes(scenario: Scenario) -> Iterator[str]:
    """Keys that somebody gave but that change nothing; one sentence per reason."""
    for given, without in _given(scenario):
        yield f"{', '.join(given)}: {'has' if len(given) == 1 else 'have'} no effect without {without}"


def keys(scenario: Scenario) -> Iterator[str]:
    """Those keys, such as node.flush."""
    for given, _ in _given(scenario):
        yield from given


def _given(scenario: Scenario) -> Iterator[tuple[list[str], str]]:
    for table, names, without in _idle(scenario):
        section: Any = scenario
        for name in table.split("."):
            section = getattr(section, name)
        fields = type(section).model_fields
        typed = () if scenario.spelled_out else section.model_fields_set  # a default, but somebody expects an effect
        given = [key for key in names if key in typed or key in fields and getattr(section, key) != fields[key].default]
        if given:
            yield [f"{table}.{key}" for key in given], without


def _idle(scenario: Scenario) -> Iterator[tuple[str, tuple[str, ...], str]]:
    """(table, keys, what they would need)."""
    if _has_no_node(scenario):  # the rates are filled in from the radio's
        yield "node", tuple(key for key in config.keys() if not key.endswith("_rate")), "hosts that run our node"
    else:
        yield from (("node", names, without) for names, without in config.idle(scenario.node.model_dump()))
    for row in IDLE:
        if row.when(scenario):
            yield row.table, row.keys, row.without
