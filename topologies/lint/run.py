"""Notes on the run and on what runs at its hosts."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from roamcast.topologies.errors import show
from roamcast.topologies.lint.words import named
from roamcast.topologies.scenario import Scenario
from roamcast.topologies.schema.faults import Corruption
from roamcast.topologies.schema.workload import Publish, Subscribe

DAY = 86_400.0  # s; a longer run was more likely meant in ms
LONG = 120.0  # s; a longer deadline or grace was more likely meant in ms
SHELLS = ("sh", "bash", "dash", "zsh", "ash", "busybox")


def _run(scenario: Scenario) -> Iterator[str]:
    run = scenario.run
    low, high = run.window
    if run.is_short:
        yield (
            f"run.grace: an event is expected only if its subscriber subscribed {run.grace:g} s before it, and no "
            f"event after {run.last_measured:g} s is measured, so nothing is expected in a run of {run.duration:g} "
            "s; use a longer run.duration"
        )
    if high > run.duration - run.deadline + 1e-9:
        yield (
            f"run.window: events after {run.duration - run.deadline:g} s are not measured, although the window ends "
            f"at {high:g} s: the run ends before their deadline of {run.deadline:g} s; use a longer run.duration"
        )
    measurable = run.duration - run.deadline
    if not run.is_short and high < measurable - 1e-9 and high - low < (measurable - run.warm_up) / 2:
        yield (
            f"run.window: [{low:g}, {high:g}] of a run of {run.duration:g} s, so less than half of the usable time "
            "is measured; leave it out to measure from warm_up on until a deadline before the end"
        )
    elif scenario.spelled_out and (low > run.warm_up or high < measurable - 1e-9):  # then --set does not move it
        yield (
            f"run.window: only [{low:g}, {high:g}] is measured, whatever run.duration, warm_up and deadline are; "
            f"use [{run.warm_up:g}, {measurable:g}] to measure all of the usable time"
        )
    if low < run.warm_up:
        yield (
            f"run.window: it begins at {low:g} s, before warm_up = {run.warm_up:g} is "
            "over, so part of the warm-up is measured"
        )
    if run.duration > DAY:
        yield f"run.duration: {run.duration:g} s, which is {run.duration / 3600:.3g} h; expected s"
    for key in ("deadline", "grace"):
        if (given := getattr(run, key)) >= LONG:
            yield f"run.{key}: {given:g} s, which is {given / 60:.3g} min; expected s, not ms"
    if run.warm_up > run.duration / 2:
        yield (
            f"run.warm_up: {run.warm_up:g} s of a run of {run.duration:g} s, so less "
            "than half of it is measured; expected s"
        )
    if run.world != "sim":
        for key, limit in (
            *((key, run.duration) for key in ("medium", "positions", "nodes", "host", "stall")),
            ("dropped", 1.0),
        ):
            if (given := getattr(run.fidelity, key)) >= limit:
                yield f"run.fidelity.{key}: {given:g}, a limit that no run exceeds, so it never invalidates a run"
            elif key != "dropped" and given >= run.deadline:
                yield (
                    f"run.fidelity.{key}: {given:g} s, as long as run.deadline = {run.deadline:g}: a run would be "
                    "valid although all its events were late because of the machine; expected s"
                )
    if run.world != "sim" and (lost := run.fidelity.records_lost) % 1:
        yield f"run.fidelity.records_lost: {lost:g} allows {int(lost)} records; expected a count, not a share"
    if run.journal and scenario.workload.roam:
        yield (
            f"run.journal: none is kept for roaming clients ({named(scenario, scenario.workload.roam)}); only "
            "brokers have one"
        )


def _hosts(scenario: Scenario) -> Iterator[str]:
    hosts, count = scenario.hosts, len(scenario.names)
    naming = scenario.naming
    if hosts.numbers is not None and not naming.muddled:
        yield "hosts.numbers: has no effect if no name is or contains another host's number; leave it out"
    if count == 1:
        yield "hosts: with one host, nothing is sent by radio; use two or more"
    if naming.muddled:
        what = "are numbers" if naming.twofold else "contain numbers"
        yield (
            f"hosts: names {what} that are not their hosts' ids: {naming.confusion()}; records, captures, "
            "a study's tables and the files of the run directory use ids"
        )
    for key, own in hosts.each.items():
        only_programs = own.model_fields_set <= {"command", "node"}
        if only_programs and own.command in (None, hosts.command) and own.node in (None, hosts.node):
            yield f"hosts.{key}: has no effect on {scenario.naming.who(int(key))}; leave it out"
        if own.interface is not None:
            yield f"hosts.{key}.interface: a run receives and sends frames on {own.interface} of this machine"
    for command in hosts.commands(count):
        yield from (f"hosts.command: {note}" for note in _command(command))
    without = [host for host in range(count) if not hosts.runs_node(host)]
    idle_ = [host for host in without if hosts.command_of(host) is None and hosts.interface_of(host) is None]
    if idle_:
        yield (
            f"hosts: {named(scenario, idle_)} {'runs' if len(idle_) == 1 else 'run'} "
            "no node and no command, so nothing happens there"
        )
    if without and _plans(scenario):
        yield (
            f"workload: has no effect at {named(scenario, without)} without our node; only your own programs "
            "subscribe and publish there"
        )


def _command(command: tuple[str, ...]) -> Iterator[str]:
    """Words that seem to be written for a shell. A shell reads only the one word after its -c."""
    shell = next((k for k, word in enumerate(command) if Path(word).name in SHELLS), len(command))
    script = next((k + 1 for k in range(shell + 1, len(command) - 1) if re.fullmatch("-[a-z]*c[a-z]*", command[k])), 0)
    if len(command) == 1 and re.search(r"\s", command[0]):
        yield f'{show(command[0])} is the name of a single program, spaces included; write ["program", "argument"]'
    elif any(re.search(r"[$|<>&*~`]", word) for word in (command[:script] if script else command)):
        yield (
            f"{show(list(command))}: no shell reads it, so $, ~, *, | and so on are not expanded; use "
            '["sh", "-c", ".."] to run one'
        )
    elif script and command[script + 1 :] and not re.search(r"\$\{?[0-9@*]", command[script]):
        yield f"the shell runs only {show(command[script])}, without the words after it; put them all into one text"


def _plans(scenario: Scenario) -> bool:
    """Whether part of the workload applies to all hosts."""
    workload = scenario.workload
    rows: tuple[Subscribe | Publish, ...] = (*workload.subscribe, *workload.publish)
    return workload.kinds > 0 or any(row.hosts is None for row in rows)


def _own_network(scenario: Scenario) -> Iterator[str]:
    if scenario.mininet is None:
        return
    if scenario.mininet.attached:
        yield "mininet.attached: the script's stations replace the scenario's hosts, [mobility] and [radio]"
    if scenario.topology:
        yield "mininet.topology: the script sets up the radios, so [radio] and the self-check do not apply"
    given = scenario.radio.model_fields_set & {"base_rate", "data_rate"}
    if scenario.mininet.script and given and not scenario.spelled_out:
        yield "radio: nodes still assume its rates when they choose between unicasts and a broadcast"
    if scenario.faults:
        yield "faults: with [mininet] or --cli, a fault stops a host's programs but leaves its radio on"


def _doubled(scenario: Scenario) -> Iterator[str]:
    """Tables that stand twice, as after pasting. Other lists refuse that, or have a note of their own."""
    for key, rows in (("workload.publish", scenario.workload.publish), ("faults", scenario.faults)):
        first: dict[str, int] = {}
        for k, row in enumerate(rows):
            if isinstance(row, Publish | Corruption) and (before := first.setdefault(row.model_dump_json(), k)) != k:
                yield f"{key}[{k}]: the same as {key}[{before}], and both are carried out; remove it if it is a copy"


KINDS = (_run, _hosts, _own_network, _doubled)
